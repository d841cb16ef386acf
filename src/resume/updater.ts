import type {
  Archive,
  ArchivedMessage,
  ArchiveKey,
  Coverage,
  PutOptions
} from '../archive/archive.ts'
import { hasErrorCode, isWakuLightError, ProtocolViolationError, TimeoutError } from '../errors.ts'
import { toHex } from '../lib/bytes.ts'
import { addRange, cutRanges, subtractRanges, type TimeRange } from '../lib/ranges.ts'
import { fromMilliseconds } from '../lib/time.ts'
import type { StoredMessage } from '../message/message.ts'
import type { StoreCriteria } from '../store/criteria.ts'
import type { MessagePage } from '../store/page.ts'
import type { StoreClient } from '../store/store-client.ts'
import type { ResumeSettings } from './options.ts'

/** Within this time a message reaches the store nodes, unless one has an outage. */
const PROPAGATION = 60_000_000_000n
const DAY = 86_400_000_000_000n
/** Later than every timestamp. */
const MAX_TIME = 2n ** 63n
/** Hashes in one look-up; more would take several requests. */
const MAX_LOOKUP_HASHES = 99
/** Gives up on a message that a node lists but fails to deliver in this many look-ups. */
const MAX_LOOKUPS = 3
/** A node that lists more messages than this without delivering them is not honest. */
const MAX_UNDELIVERED = 1_000

/** Longest time with one node before another one is asked. */
const NODE_TIMEOUT_MS = 600_000

export interface UpdaterInit
  extends Pick<
    ResumeSettings,
    'contentTopics' | 'pubsubTopic' | 'privacy' | 'clock' | 'monotonicNow' | 'sleep'
  > {
  readonly archive: Pick<Archive, 'putMany' | 'has' | 'walkKeys' | 'getCoverage'>
  readonly store: Pick<StoreClient, 'queryPages' | 'queryHashes' | 'lookup'>
  /** Name of the {@link Coverage}. */
  readonly name: string
  /** How much history to read on the first start, in nanoseconds. */
  readonly window: bigint
  /** How late a message can reach a store node, in nanoseconds. */
  readonly lateArrival: bigint
}

/** How to ask a store node. */
export interface NodeRequest {
  /** Without it, the store client chooses a node. */
  readonly peerId?: string | undefined
  readonly signal: AbortSignal
}

/**
 * Fetches the messages that an archive lacks, and records in the same transaction which times have been compared with a store
 * node. Each record is a fact that stays true, so several tabs may write at the same time.
 */
export class ArchiveUpdater {
  readonly #init: UpdaterInit
  #coverage: Coverage | undefined
  /** Ranges that were compared before the last start or absence. The user may have read them. */
  #comparedBefore: readonly TimeRange[] = []
  /**
   * The ranges that were settled with each node, so that a node is not asked twice while another one keeps failing. Reset by `load`,
   * because messages may have been pruned and read again.
   */
  #settledBy = new Map<string | undefined, readonly TimeRange[]>()
  /** Time of the newest message that a store node has returned. Unlike the local clock, it never runs ahead. */
  #newest = 0n
  /** Added to the monotonic time, gives a lower bound for the current time. */
  #offset: bigint | undefined

  constructor(init: UpdaterInit) {
    this.#init = init
  }

  /** The coverage after the last change. */
  get coverage(): Coverage | undefined {
    return this.#coverage
  }

  /** Ranges that have not been compared with any node, oldest first. */
  get gaps(): readonly TimeRange[] {
    const { since = 0n, compared = [] } = this.#coverage ?? {}
    const end = compared.at(-1)?.from ?? 0n
    return since < end ? subtractRanges([{ from: since, to: end }], compared) : []
  }

  /** Reads the coverage again, because another tab may have changed it. */
  async load(signal: AbortSignal): Promise<void> {
    this.#coverage = await this.#init.archive.getCoverage(this.#init.name, { signal })
    this.#comparedBefore = this.#coverage?.compared ?? []
    this.#settledBy = new Map()
  }

  /** Runs a request with a timeout, because a node can invent messages endlessly. Messages read before the timeout stay stored. */
  async ask<T>(
    peerId: string | undefined,
    signal: AbortSignal,
    ask: (request: NodeRequest) => Promise<T>
  ): Promise<T> {
    const ended = new AbortController()
    const either = AbortSignal.any([signal, ended.signal])
    this.#init.sleep(NODE_TIMEOUT_MS, either).then(
      () => ended.abort(new TimeoutError('resume', NODE_TIMEOUT_MS)),
      () => {}
    )
    try {
      return await ask({ peerId, signal: either })
    } finally {
      ended.abort()
    }
  }

  /** Marks a message as late if its time is in one of the ranges. */
  markLate(
    message: StoredMessage,
    ranges: readonly TimeRange[] = this.#coverage?.compared ?? []
  ): ArchivedMessage {
    const { timestamp = 0n } = message
    const isLate = ranges.some(({ from, to }) => timestamp >= from && timestamp < to)
    return isLate ? { ...message, isLate } : message
  }

  /**
   * Reads the messages after the newest compared range, newest messages first. After a long absence it stops early, and leaves a
   * gap before the messages that it has read.
   */
  async catchUp(request: NodeRequest): Promise<void> {
    const from = this.#coverage?.compared.at(-1)?.to
    await this.#readBackward({ from }, 0, false, request)
  }

  /**
   * Reads at least `count` messages before the newest compared range.
   *
   * @returns false if there are no older ones
   */
  async loadOlder(count: number, request: NodeRequest): Promise<boolean> {
    const { compared = [] } = this.#coverage ?? {}
    const range = { from: compared.at(-2)?.to, to: compared.at(-1)?.from }
    return range.to !== 0n && (await this.#readBackward(range, count, true, request))
  }

  /**
   * Compares everything since the newest compared range with a node.
   *
   * @returns the keys of the archived messages that the node listed
   */
  async checkLatest(request: NodeRequest): Promise<readonly ArchiveKey[]> {
    const from = this.#coverage?.compared.at(-1)?.to
    if (from === undefined) {
      await this.catchUp(request)
      return []
    }
    const listed = await this.compare({ from }, request)
    // The node lists only hashes, so read their timestamps from the archive.
    const { archive, contentTopics, pubsubTopic } = this.#init
    const stored: ArchiveKey[] = []
    for await (const key of archive.walkKeys(
      { contentTopics, pubsubTopic, timeStart: from },
      request
    )) {
      if (listed.has(toHex(key.messageHash))) {
        stored.push(key)
      }
    }
    this.#observe(stored)
    await this.#record([], { from, to: this.#newest - PROPAGATION }, request)
    return stored
  }

  /** Fills the gaps from a node, oldest messages first, because nodes delete those first. */
  async fillGaps(request: NodeRequest): Promise<void> {
    for (let [gap] = this.gaps; gap !== undefined; [gap] = this.gaps) {
      let { from } = gap
      /** As in {@link #readBackward}. */
      let edge: readonly StoredMessage[] = []
      for await (const page of this.#queryPages(gap, 'forward', request)) {
        const messages = [...page.messages, ...edge]
        const isLast = page.completeness !== 'more'
        const to = isLast ? gap.to : (page.messages.at(-1)?.timestamp ?? from)
        await this.#record(messages, { from, to }, request)
        edge = messages.filter(({ timestamp = 0n }) => timestamp >= to)
        from = to
      }
    }
  }

  /**
   * Settles ranges: compares them once more, with all nodes, when they are so old that no message can still arrive late.
   *
   * @param isLastTry - do not wait any longer for nodes that fail
   * @returns false if a node has failed
   */
  async settle(
    peerIds: readonly (string | undefined)[],
    isLastTry: boolean,
    signal: AbortSignal
  ): Promise<boolean> {
    if (this.#coverage === undefined || this.#offset === undefined) {
      return true
    }
    const { compared, settled } = this.#coverage
    const until = this.#offset + this.#monotonicNow() - this.#init.lateArrival
    const due = subtractRanges(compared, [...settled, { from: until, to: MAX_TIME }])
    const settledBy = this.#settledBy
    let hasFailed = false
    for (const range of due.flatMap(split)) {
      let isAnswered = false
      let isFailed = false
      for (const peerId of peerIds) {
        const before = settledBy.get(peerId) ?? []
        try {
          for (const part of subtractRanges([range], before)) {
            await this.ask(peerId, signal, (request) => this.compare(part, request))
          }
          settledBy.set(peerId, addRange(before, range))
          isAnswered = true
        } catch (error) {
          isFailed = !isUnsupported(toPeerError(error, signal)) || isFailed
        }
      }
      hasFailed ||= isFailed
      if (isAnswered && (!isFailed || isLastTry) && settledBy === this.#settledBy) {
        await this.#update([], { signal }, (coverage) =>
          coverage === undefined
            ? undefined
            : {
                ...coverage,
                settled: cutRanges(addRange(coverage.settled, range), coverage.since)
              }
        )
      }
    }
    this.#comparedBefore = this.#coverage.compared
    return !hasFailed
  }

  /**
   * Reads messages, newest first, until there are at least `count`, and they fill a compared range.
   *
   * @param range - without `to`, it ends at the newest message
   * @param isOlder - extends the history that the archive should contain
   * @returns false if there are no older messages
   */
  async #readBackward(
    range: Partial<TimeRange>,
    count: number,
    isOlder: boolean,
    request: NodeRequest
  ): Promise<boolean> {
    let { to: end } = range
    let left = count
    /** Messages whose timestamp the next page may share. Stored again with that page, because they may have been pruned meanwhile. */
    let edge: readonly StoredMessage[] = []
    for await (const page of this.#queryPages(range, 'backward', request)) {
      const isLast = page.completeness !== 'more'
      const from = isLast ? (range.from ?? 0n) : (page.messages[0]?.timestamp ?? MAX_TIME) + 1n
      const to = end ?? this.#newest - PROPAGATION
      const messages = [...page.messages, ...edge]
      await this.#record(messages, { from, to }, request, isOlder)
      edge = messages.filter(({ timestamp = 0n }) => timestamp < from)
      left -= page.messages.filter(this.#matches).length
      if (isLast) {
        return from !== 0n
      }
      if (from < to) {
        end = from
        if (left <= 0) {
          break
        }
      }
    }
    return true
  }

  /**
   * Lists the messages of a range at a node, and fetches those that the archive lacks.
   *
   * @returns the hashes that the node has listed
   */
  async compare(range: Partial<TimeRange>, request: NodeRequest): Promise<ReadonlySet<string>> {
    if (this.#init.privacy === undefined) {
      try {
        return await this.#compareHashes(range, request)
      } catch (error) {
        if (!isUnsupported(error)) {
          throw error
        }
      }
    }
    const listed = new Set<string>()
    for await (const { messages } of this.#queryPages(range, 'forward', request)) {
      await this.#put(messages, request)
      for (const { messageHash } of messages) {
        listed.add(toHex(messageHash))
      }
    }
    return listed
  }

  async #compareHashes(
    { from, to }: Partial<TimeRange>,
    request: NodeRequest
  ): Promise<ReadonlySet<string>> {
    const { store, contentTopics, pubsubTopic } = this.#init
    const listed = new Set<string>()
    let batch: Uint8Array[] = []
    let undelivered = 0
    const fetchBatch = async (): Promise<void> => {
      undelivered += await this.#fetchMissing(batch, request)
      batch = []
    }
    const hashes = store.queryHashes(
      { contentTopics, pubsubTopic, timeStart: from, timeEnd: to },
      request
    )
    for await (const { messageHash } of hashes) {
      if (undelivered > MAX_UNDELIVERED) {
        throw new ProtocolViolationError('no-progress', 'the node invents messages')
      }
      listed.add(toHex(messageHash))
      if (batch.push(messageHash) === MAX_LOOKUP_HASHES) {
        await fetchBatch()
      }
    }
    await fetchBatch()
    return listed
  }

  /** Returns the number of messages that the node did not deliver. */
  async #fetchMissing(hashes: readonly Uint8Array[], request: NodeRequest): Promise<number> {
    const { archive, store } = this.#init
    const confirmed = hashes.map((messageHash) => ({ messageHash }))
    await archive.putMany([], { confirmed, signal: request.signal })
    const areKnown = await archive.has(hashes, request)
    const missing = new Map(
      hashes.filter((_, index) => !areKnown[index]).map((hash) => [toHex(hash), hash])
    )
    for (let lookups = 0; missing.size > 0 && lookups < MAX_LOOKUPS; lookups++) {
      const found: StoredMessage[] = []
      for await (const message of store.lookup([...missing.values()], request)) {
        missing.delete(toHex(message.messageHash))
        found.push(message)
      }
      await this.#put(found, request)
    }
    return missing.size
  }

  async *#queryPages(
    { from, to }: Partial<TimeRange>,
    direction: 'forward' | 'backward',
    request: NodeRequest
  ): AsyncGenerator<Pick<MessagePage, 'messages' | 'completeness'>> {
    const { store, contentTopics, pubsubTopic, privacy } = this.#init
    const criteria: StoreCriteria = {
      contentTopics: privacy ? [] : contentTopics,
      pubsubTopic,
      timeStart: from,
      timeEnd: to
    }
    for await (const page of store.queryPages(criteria, { direction, ...request })) {
      this.#observe(page.messages)
      yield page
    }
  }

  readonly #matches = ({ contentTopic, pubsubTopic }: StoredMessage): boolean => {
    const { contentTopics, pubsubTopic: wanted = pubsubTopic } = this.#init
    return (
      wanted === pubsubTopic && (contentTopics.length === 0 || contentTopics.includes(contentTopic))
    )
  }

  /** Raises the lower bounds for the current time. Caps timestamps at the local clock, because a future timestamp proves nothing. */
  #observe(messages: readonly Pick<StoredMessage, 'timestamp'>[]): void {
    const now = fromMilliseconds(this.#init.clock())
    for (const { timestamp = 0n } of messages) {
      const time = timestamp < now ? timestamp : now
      const offset = time - this.#monotonicNow()
      this.#newest = time > this.#newest ? time : this.#newest
      this.#offset = this.#offset === undefined || offset > this.#offset ? offset : this.#offset
    }
  }

  #monotonicNow(): bigint {
    return fromMilliseconds(this.#init.monotonicNow())
  }

  /**
   * Stores messages, and records that a range has been compared.
   *
   * @param isOlder - see {@link #readBackward}
   */
  async #record(
    messages: readonly StoredMessage[],
    range: TimeRange,
    request: NodeRequest,
    isOlder = false
  ): Promise<void> {
    await this.#update(messages, request, (coverage) => {
      if (range.from >= range.to) {
        return coverage
      }
      const first = range.to - this.#init.window
      const { since = first, compared = [], settled = [] } = coverage ?? {}
      const isExtended = (isOlder || coverage === undefined) && range.from < since
      const start = isExtended ? range.from : since
      // Cut, because messages may have been pruned since they were compared.
      return { since: start, compared: cutRanges(addRange(compared, range), start), settled }
    })
  }

  async #update(
    messages: readonly StoredMessage[],
    request: NodeRequest,
    change: (coverage: Coverage | undefined) => Coverage | undefined
  ): Promise<void> {
    let changed: Coverage | undefined
    const update = (coverage: Coverage | undefined): Coverage | undefined => {
      changed = change(coverage)
      return changed
    }
    await this.#put(messages, request, { [this.#init.name]: update })
    this.#coverage = changed
  }

  /** Stores the messages from a store node that match the topics. */
  async #put(
    messages: readonly StoredMessage[],
    { signal }: NodeRequest,
    coverage?: PutOptions['coverage']
  ): Promise<void> {
    const wanted = messages
      .filter(this.#matches)
      .map((message) => this.markLate(message, this.#comparedBefore))
    await this.#init.archive.putMany(wanted, { confirmed: wanted, coverage, signal })
  }
}

/** Splits a range into a few parts, so that a crash does not lose all progress. */
function split({ from, to }: TimeRange): TimeRange[] {
  const parts: TimeRange[] = []
  let end = to
  for (let length = DAY; end - length > from && parts.length < 4; length *= 2n) {
    parts.unshift({ from: end - length, to: end })
    end -= length
  }
  return [{ from, to: end }, ...parts]
}

/** Returns the reason why a node failed. Throws errors that asking another node would not fix. */
export function toPeerError(error: unknown, signal: AbortSignal): Error {
  signal.throwIfAborted()
  const cause = toCause(error)
  if (
    !isWakuLightError(cause) ||
    hasErrorCode(cause, 'ERR_STORAGE', 'ERR_STORAGE_FULL', 'ERR_CLOSED', 'ERR_INVALID_ARGUMENT')
  ) {
    throw cause
  }
  return cause
}

/** Returns why a history is incomplete. */
function toCause(error: unknown): unknown {
  return hasErrorCode(error, 'ERR_INCOMPLETE_HISTORY') ? error.cause : error
}

function isUnsupported(error: unknown): boolean {
  const cause = toCause(error)
  return hasErrorCode(cause, 'ERR_NO_USABLE_PEER')
    ? cause.failures.some((failure) => isUnsupported(failure.error))
    : hasErrorCode(cause, 'ERR_UNSUPPORTED')
}
