import type { ArchiveKey, Coverage, CoverageUpdate } from '../archive/archive.ts'
import { cutCoverage } from '../archive/input.ts'
import { toHex } from '../lib/bytes.ts'
import { Listeners } from '../lib/listeners.ts'
import { earlier, later } from '../lib/ranges.ts'
import { fromMilliseconds } from '../lib/time.ts'
import type { StoredMessage } from '../message/message.ts'
import type { ResumeComponents } from './options.ts'
import { toScopeName } from './scope.ts'

/** How far our clock may be ahead without a loss: a wrong time zone and a bit. Older history is never read. */
const MAX_CLOCK_ERROR = 3_900_000_000_000n
/** Store nodes accept timestamps that are 20 s off. */
const MAX_DRIFT = 20_000_000_000n
/** Above this number, the older half of the keys is forgotten. */
const MAX_KEYS = 20_000

/** Delivers each new message of one topic once. Keeps the keys of messages, and none of their content. */
export class Inbox {
  readonly listeners = new Listeners<StoredMessage>()
  readonly keys = new Map<string, ArchiveKey & { readonly isDelivered: boolean }>()
  coverage: Coverage | undefined
  /** Store nodes' messages from before this time are of no interest, or may have been delivered and forgotten. */
  floor: bigint
  /** Set once the store nodes have shown what they had at the start. Whatever turns up later is new, even if our clock is wrong. */
  knowsHistory = false
  readonly #clock: () => number
  readonly #openedAt: bigint
  /** The earliest timestamp that a message can have if it was sent after that history. */
  #newFrom = 0n

  constructor(clock: () => number) {
    this.#clock = clock
    this.#openedAt = this.#now
    this.floor = this.#openedAt - MAX_CLOCK_ERROR
  }

  /** Takes a message that a node has pushed. It is new whatever its timestamp says. */
  addPushed(message: StoredMessage): void {
    if (message.ephemeral) {
      this.listeners.emit(message) // It cannot come from a store as well.
    } else if (!this.keys.get(toHex(message.messageHash))?.isDelivered) {
      this.#add(message, true)
    }
  }

  /** Takes a message of a store node. Returns false if it was known. */
  addStored(message: StoredMessage): boolean {
    const { messageHash, timestamp = 0n } = message
    if (!this.knowsHistory) {
      this.#newFrom = later(this.#newFrom, timestamp - 2n * MAX_DRIFT)
    }
    if (timestamp < this.floor || this.keys.has(toHex(messageHash))) {
      return false
    }
    const isNewByClock = timestamp >= this.#openedAt && timestamp < this.#now + MAX_DRIFT
    this.#add(message, isNewByClock || (this.knowsHistory && timestamp >= this.#newFrom))
    return true
  }

  /** Changes the coverage, and lets it begin where new messages begin, so that a gap after that time is filled. */
  cover(update: CoverageUpdate): void {
    const coverage = update(this.coverage)
    const start = this.knowsHistory ? earlier(this.#newFrom, this.#openedAt) : this.#openedAt
    const end = coverage?.compared.at(-1)?.to
    this.coverage =
      coverage && end !== undefined
        ? cutCoverage(
            { ...coverage, since: earlier(coverage.since, start) },
            earlier(this.floor, end - 1n)
          )
        : coverage
  }

  get #now(): bigint {
    return fromMilliseconds(this.#clock())
  }

  #add(message: StoredMessage, isDelivered: boolean): void {
    const { messageHash, contentTopic, pubsubTopic, timestamp = 0n } = message
    const key = { messageHash: messageHash.slice(), contentTopic, pubsubTopic, timestamp }
    this.keys.set(toHex(messageHash), { ...key, isDelivered })
    if (this.keys.size > MAX_KEYS) {
      const sorted = [...this.keys].sort(([, a], [, b]) => Number(a.timestamp - b.timestamp))
      for (const [hash, old] of sorted.slice(0, MAX_KEYS / 2)) {
        this.keys.delete(hash)
        this.floor = later(this.floor, old.timestamp + 1n)
      }
    }
    if (isDelivered) {
      this.listeners.emit(message)
    }
  }
}

/** Lets a follower treat inboxes, by the names of their scopes, as its archive. */
export function toArchive(inboxes: ReadonlyMap<string, Inbox>): ResumeComponents['archive'] {
  return {
    async putMany(messages, { coverage = {} } = {}) {
      const added = messages.filter((message) =>
        inboxes.get(toScopeName([message.contentTopic], message.pubsubTopic))?.addStored(message)
      )
      for (const [name, update] of Object.entries(coverage)) {
        inboxes.get(name)?.cover(update)
      }
      return added
    },
    async has(hashes) {
      const all = [...inboxes.values()]
      return hashes.map(toHex).map((hash) => all.some(({ keys }) => keys.has(hash)))
    },
    async *walkKeys({ contentTopics = [], pubsubTopic, timeStart = 0n } = {}) {
      const keys = inboxes.get(toScopeName(contentTopics, pubsubTopic))?.keys.values() ?? []
      yield* [...keys].filter(({ timestamp }) => timestamp >= (timeStart as bigint))
    },
    getCoverage: async (name) => inboxes.get(name)?.coverage
  }
}
