import { toHex } from '../../base/lib/bytes.ts'
import { Listeners } from '../../base/lib/listeners.ts'
import { addRange, earlier, later, subtractRanges, type TimeRange } from '../../base/lib/ranges.ts'
import { fromMilliseconds, MAX_ARRIVAL, NANOSECONDS_PER_MS } from '../../base/lib/time.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import type { ArchiveKey, Coverage, CoverageUpdate } from '../archive/archive.ts'
import { cutCoverage } from '../archive/input.ts'
import type { ResumeComponents } from './options.ts'
import { toScopeName } from './scope.ts'

/** How far our clock may be ahead without a loss: a wrong time zone and a bit. Older history is never read. */
const MAX_CLOCK_ERROR = 3_900_000_000_000n
/** A pushed message that is dated further back or ahead counts as misdated until a store node has it. */
const MAX_AGE_MS = 30_000
const MAX_AHEAD_MS = 2_000
/** Above this number, half of the keys are forgotten. */
export const MAX_KEYS = 20_000

type Key = ArchiveKey & { readonly isDelivered: boolean }

/**
 * Delivers each new message of one topic once. Keeps the keys of messages, and none of their content.
 *
 * To tell old messages from new ones without trusting the clock, it first learns the newest messages of the last 65 minutes from the
 * store nodes. So the clock may be an hour ahead, or behind by any amount. Until they have answered, the clock decides. An old message
 * still counts as new if it reaches them later, and is dated at most 40 s before the newest one that they had.
 */
export class Inbox {
  readonly listeners = new Listeners<StoredMessage>()
  /** Of messages whose timestamps are plausible. */
  readonly keys = new Map<string, Key>()
  /** Hashes of the burst that a store node had at the start. Its messages were never read. */
  burst: ReadonlySet<string> = new Set()
  readonly openedAt: bigint
  coverage: Coverage | undefined
  /** Store nodes' messages from before this time are of no interest, or may have been delivered and forgotten. */
  floor: bigint
  /** Ranges that the floor has passed before they were compared. Messages that were missed in them are never delivered. */
  lost: readonly TimeRange[] = []
  /** Set once the store nodes have shown what they had at the start. Whatever turns up later is new, even if our clock is wrong. */
  knowsHistory = false
  /** How far the clock is ahead. */
  skewMs = 0
  /** Kept apart, because anybody can push any timestamp: they must neither raise the floor nor displace other keys. */
  readonly #misdated = new Map<string, Key>()
  readonly #clock: () => number
  readonly #onLoss: (() => void) | undefined
  /** The earliest timestamp that a message can have if it was sent after that history. */
  #newFrom = 0n

  /** @param onLoss - called when {@link Inbox.lost} may have grown */
  constructor(clock: () => number, onLoss?: () => void) {
    this.#clock = clock
    this.#onLoss = onLoss
    this.openedAt = this.#now
    this.floor = this.openedAt - MAX_CLOCK_ERROR
  }

  has(hash: string): boolean {
    return this.keys.has(hash) || this.#misdated.has(hash) || this.burst.has(hash)
  }

  /** Takes a message that a node has pushed. It is new whatever its timestamp says. */
  addPushed(message: StoredMessage): void {
    const hash = toHex(message.messageHash)
    if (message.ephemeral) {
      this.listeners.emit(message) // It cannot come from a store as well.
    } else if (!this.keys.get(hash)?.isDelivered && !this.#misdated.has(hash)) {
      const key = toKey(message, true)
      const ageMs = this.#ageMs(key)
      if (this.keys.has(hash) || (ageMs <= MAX_AGE_MS && ageMs >= -MAX_AHEAD_MS)) {
        this.#remember(hash, key)
      } else {
        this.#misdated.set(hash, key)
        forgetHalf(this.#misdated, (a, b) => Math.abs(this.#ageMs(b)) - Math.abs(this.#ageMs(a)))
      }
      this.listeners.emit(message)
    }
  }

  /** Notes that a store node has a message, which makes its timestamp plausible. */
  confirm(hash: string): void {
    const key = this.#misdated.get(hash)
    if (key !== undefined) {
      this.#misdated.delete(hash)
      this.#remember(hash, key)
    }
  }

  /** Takes a message of a store node. Returns false if it was known. */
  addStored(message: StoredMessage): boolean {
    const { timestamp = 0n } = message
    const hash = toHex(message.messageHash)
    if (!this.knowsHistory) {
      this.#newFrom = later(this.#newFrom, timestamp - 2n * MAX_ARRIVAL)
    }
    if (timestamp < this.floor || this.has(hash)) {
      return false
    }
    const isNewByClock = timestamp >= this.openedAt && timestamp < this.#now + MAX_ARRIVAL
    const isNew = isNewByClock || (this.knowsHistory && timestamp >= this.#newFrom)
    this.#remember(hash, toKey(message, isNew))
    if (isNew) {
      this.listeners.emit(message)
    }
    return true
  }

  /** Changes the coverage, and lets it begin where new messages begin, so that a gap after that time is filled. */
  cover(update: CoverageUpdate): void {
    const coverage = update(this.coverage)
    const end = coverage?.compared.at(-1)?.to
    this.coverage =
      coverage && end !== undefined
        ? cutCoverage(
            { ...coverage, since: earlier(coverage.since, this.#start) },
            earlier(this.floor, end - 1n)
          )
        : coverage
  }

  /** Where new messages begin. */
  get #start(): bigint {
    return this.knowsHistory ? earlier(this.#newFrom, this.openedAt) : this.openedAt
  }

  get #now(): bigint {
    return fromMilliseconds(this.#clock())
  }

  #ageMs({ timestamp }: Key): number {
    return this.#clock() - this.skewMs - Number(timestamp / NANOSECONDS_PER_MS)
  }

  #remember(hash: string, key: Key): void {
    this.keys.set(hash, key)
    // Store nodes accept timestamps that are 20 s ahead. Those go first, and must not raise the floor above current messages.
    const isAhead = (one: Key): boolean => this.#ageMs(one) < -MAX_AHEAD_MS
    const last = forgetHalf(
      this.keys,
      (a, b) => Number(isAhead(b)) - Number(isAhead(a)) || Number(a.timestamp - b.timestamp)
    )
    if (last !== undefined && !isAhead(last)) {
      const passed = { from: later(this.floor, this.#start), to: last.timestamp + 1n }
      this.floor = later(this.floor, passed.to)
      this.lost = subtractRanges([passed], this.coverage?.compared ?? []).reduce(
        addRange,
        this.lost
      )
      this.#onLoss?.()
    }
  }
}

function toKey(message: StoredMessage, isDelivered: boolean): Key {
  const { messageHash, contentTopic, pubsubTopic, timestamp = 0n } = message
  return { messageHash: messageHash.slice(), contentTopic, pubsubTopic, timestamp, isDelivered }
}

/** If there are too many keys, removes the half that sorts first, and returns the last of these. */
function forgetHalf(keys: Map<string, Key>, compare: (a: Key, b: Key) => number): Key | undefined {
  if (keys.size <= MAX_KEYS) {
    return undefined
  }
  const half = [...keys].sort(([, a], [, b]) => compare(a, b)).slice(0, MAX_KEYS / 2)
  half.forEach(([hash]) => keys.delete(hash))
  return half.at(-1)?.[1]
}

/** Lets a follower treat inboxes, by the names of their scopes, as its archive. No message may belong to two of them. */
export function toArchive(inboxes: ReadonlyMap<string, Inbox>): ResumeComponents['archive'] {
  const inboxOf = ({ contentTopic, pubsubTopic }: StoredMessage): Inbox | undefined =>
    inboxes.get(toScopeName([contentTopic], pubsubTopic)) ??
    inboxes.get(toScopeName([contentTopic]))
  return {
    async putMany(messages, { confirmed, coverage = {} } = {}) {
      if (confirmed === undefined) {
        return [...messages] // They were pushed, and their inbox has taken them.
      }
      for (const { messageHash } of confirmed) {
        const hash = toHex(messageHash)
        inboxes.forEach((inbox) => inbox.confirm(hash))
      }
      const added = messages.filter((message) => inboxOf(message)?.addStored(message))
      for (const [name, update] of Object.entries(coverage)) {
        inboxes.get(name)?.cover(update)
      }
      return added
    },
    async has(hashes) {
      const all = [...inboxes.values()]
      return hashes.map(toHex).map((hash) => all.some((inbox) => inbox.has(hash)))
    },
    async *walkKeys({ contentTopics, pubsubTopic, timeStart = 0n } = {}) {
      const keys = inboxes.get(toScopeName(contentTopics, pubsubTopic))?.keys.values() ?? []
      yield* [...keys].filter(({ timestamp }) => timestamp >= (timeStart as bigint))
    },
    getCoverage: async (name) => inboxes.get(name)?.coverage
  }
}
