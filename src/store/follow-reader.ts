import { hasErrorCode } from '../errors.ts'
import { toHex } from '../lib/bytes.ts'
import { monotonicNowWithSleep } from '../lib/clock.ts'
import { withDeadline } from '../lib/deadline.ts'
import { earlier } from '../lib/ranges.ts'
import type { StoredMessage } from '../message/message.ts'
import type { Criteria } from './criteria.ts'
import { STORE_DEFAULTS } from './defaults.ts'
import { reportExpiry } from './expiry.ts'
import { type MissingInit, MissingMessages } from './follow-missing.ts'
import type { LookupOptions, WalkOptions } from './options.ts'
import type { MessagePage, StoreProgress } from './page.ts'
import type { Completeness } from './protocol-version.ts'
import type { SourcesPage } from './strategies/sources.ts'

/** After this long without an answer, we have been away: most messages are new, and some may have expired. */
const AWAY_MS = 60_000
/** How long to wait for a list that only saves a request. Older nodes cannot step in for it, as they can for a download. */
const PATIENCE_MS = 5_000

/** The calls of a client, with the options that the app has given to `follow`. */
export interface FollowStore {
  download(criteria: Criteria, options: WalkOptions): AsyncIterable<MessagePage>
  /** Its messages have a hash and nothing else. */
  list(criteria: Criteria, options: WalkOptions): AsyncIterable<MessagePage>
  lookUp(hashes: readonly Uint8Array[], options: LookupOptions): AsyncIterable<StoredMessage>
  listsHashes(protocol: string): boolean
}

export interface ReaderInit extends MissingInit {
  readonly store: FollowStore
  /** The time of the last message that the app had before. */
  readonly last: bigint | undefined
  readonly isWanted: (message: StoredMessage) => boolean
  readonly options: { signal: AbortSignal; onProgress: (event: StoreProgress) => void }
  /** Waits before the next attempt, or throws. */
  readonly recover: (error: unknown) => Promise<unknown>
  /** Another node has answered, which may have other messages. */
  readonly onNewNode: () => void
}

/** A time range to read. */
export interface Reading {
  readonly from: bigint
  /** Exclusive. */
  readonly until?: bigint | undefined
  /** Called as more and more of the range has been read. */
  readonly onReached?: ((time: bigint | undefined) => void) | undefined
  /** Delivers other messages between two pages, since going over known ones can take seconds. */
  readonly between?: (() => Delivery<unknown>) | undefined
}

export type Delivery<Result = void> = AsyncGenerator<StoredMessage, Result>

/**
 * Delivers the messages of a time range that the window lacks. What comes after the newest known message is downloaded by time. Up to that
 * message, hashes are compared, and only late messages are fetched. Where that fails, all of the range is downloaded.
 */
export class FollowReader {
  readonly #init: ReaderInit
  readonly #missing: MissingMessages
  /** The nodes whose hashes are compared; undefined stands for the best one. Empty if the last node to answer cannot list hashes. */
  #listers: readonly (string | undefined)[] = []
  readonly #nodes = new Set<string>()
  #answeredAtMs = -Infinity
  /** The time after which messages were last checked for expiry. */
  #doubted: bigint | undefined

  constructor(init: ReaderInit) {
    this.#init = init
    this.#missing = new MissingMessages(init)
  }

  get canList(): boolean {
    return this.#listers.length > 0
  }

  /** @throws if no node answers the first download. Later failures are recovered from, since starting anew might never get further */
  async *read(reading: Reading): Delivery<Completeness> {
    const { from, until } = reading
    const { window } = this.#init
    const isAway = monotonicNowWithSleep() > this.#answeredAtMs + AWAY_MS
    const fitsOnePage = !isAway && window.countFrom(from) < STORE_DEFAULTS.pageLimit
    try {
      let completeness: Completeness = 'more'
      if (fitsOnePage && until === undefined && this.#listers.includes(undefined)) {
        completeness = yield* this.#compareAll(from)
      }
      if (completeness === 'more') {
        completeness = yield* this.#readInParts(reading, isAway)
      }
      reading.onReached?.(window.newest)
      this.#answeredAtMs = monotonicNowWithSleep()
      return completeness
    } catch (error) {
      this.#answeredAtMs = -Infinity
      throw error
    }
  }

  /** Lists known and new messages at once, so that a poll without news takes one request. Returns `more` if that does not work out. */
  async *#compareAll(from: bigint): Delivery<Completeness> {
    const { store, window, options } = this.#init
    const { newest } = window
    if (newest === undefined || newest < from) {
      return 'more'
    }
    const page = await withDeadline('list', options, PATIENCE_MS, async ({ signal }) => {
      for await (const first of store.list(this.#toCriteria({ from }), { ...options, signal })) {
        return first
      }
      return undefined
    }).catch(() => undefined)
    if (page === undefined || page.completeness === 'more') {
      return 'more'
    }
    const isKnown = page.messages.map((one) => window.has(toHex(one.messageHash)))
    const hasLate = isKnown.indexOf(false) < isKnown.lastIndexOf(true)
    // A range is cheaper for a node than a look-up, but a look-up gets late and new messages at once.
    const download = (): Delivery => this.#downloadAll({ from: newest + 1n }, false)
    const lookUp = (): Delivery => this.#lookUp(page, undefined)
    if (!(yield* this.#fetch(page, hasLate ? [lookUp, download] : [download, lookUp]))) {
      yield* this.#downloadAll({ from }, false)
    }
    return page.completeness
  }

  /** Downloads the new part, and compares the known part after the first page, when it is clear which nodes answer. */
  async *#readInParts(reading: Reading, isAway: boolean): Delivery<Completeness> {
    const { from, until, onReached } = reading
    const { window, last } = this.#init
    const { newest } = window
    let split = from
    if (this.canList && newest !== undefined && newest >= from) {
      // After an absence, the newest message is downloaded again, to see whether it is still there.
      const next = isAway ? newest : newest + 1n
      split = until === undefined ? next : earlier(next, until - 1n)
    }
    let isFirst = true
    let completeness: Completeness = 'more'
    for await (const page of this.#download({ from: split, until }, false)) {
      completeness = page.completeness
      if (isFirst && isAway) {
        await this.#checkExpiry(newest ?? last, page, { from: split, until })
      }
      yield* this.#takePage(page, reading)
      if (isFirst && split > from) {
        // While more new messages are waiting, a query for news would download them too.
        const between = completeness === 'more' ? undefined : reading.between
        yield* this.#compare({ from, until: split, between })
      }
      isFirst = false
      onReached?.(page.messages.at(-1)?.timestamp)
    }
    return completeness
  }

  async *#compare(reading: Reading): Delivery {
    let isCompared = this.canList
    for (const peerId of this.#listers) {
      isCompared &&= yield* this.#compareAt(peerId, reading)
    }
    if (!isCompared) {
      yield* this.#downloadAll(reading, true)
    }
  }

  /** Returns false if messages may still be missing. */
  async *#compareAt(peerId: string | undefined, reading: Reading): Delivery<boolean> {
    const { store, options } = this.#init
    try {
      for await (const page of store.list(this.#toCriteria(reading), { ...options, peerId })) {
        if (!(yield* this.#fetch(page, [() => this.#lookUp(page, peerId)]))) {
          return false
        }
        if (page.completeness === 'more' && reading.between) {
          yield* reading.between()
        }
      }
      return true
    } catch {
      return false
    }
  }

  /** Gets the missing messages of a list: from the filter, and then in one way after the other. Returns true if it got all. */
  async *#fetch(list: MessagePage, ways: readonly (() => Delivery)[]): Delivery<boolean> {
    this.#noteNode(list.peerId)
    for (const message of this.#missing.findPushed(list)) {
      yield* this.#take(message)
    }
    for (const way of ways) {
      if (this.#missing.hashesIn(list).length > 0) {
        yield* way()
      }
    }
    return this.#missing.conclude(list)
  }

  async *#lookUp(list: MessagePage, peerId: string | undefined): Delivery {
    const { store, options } = this.#init
    const found = this.#missing.lookUp(list, (all) => store.lookUp(all, { ...options, peerId }))
    for await (const message of found) {
      yield* this.#take(message)
    }
  }

  async *#downloadAll(reading: Reading, hasBegun: boolean): Delivery {
    for await (const page of this.#download(reading, hasBegun)) {
      yield* this.#takePage(page, reading)
    }
  }

  /** Once a reading has begun, a download that fails continues from where it stopped. */
  async *#download(reading: Reading, hasBegun: boolean): AsyncGenerator<MessagePage> {
    const { store, options, recover } = this.#init
    for (let position: string | undefined; ; ) {
      try {
        for await (const page of store.download(this.#toCriteria(reading), {
          ...options,
          position
        })) {
          hasBegun = true
          this.#noteListers(page)
          yield page
        }
        return
      } catch (error) {
        if (!hasBegun || !hasErrorCode(error, 'ERR_INCOMPLETE_HISTORY')) {
          throw error
        }
        await recover(error)
        position = error.position
      }
    }
  }

  async *#takePage(page: MessagePage, { between }: Reading): Delivery {
    const { window } = this.#init
    const { newest } = window
    for (const message of page.messages) {
      yield* this.#take(message)
    }
    if (page.completeness === 'more' && window.newest === newest && between) {
      yield* between()
    }
  }

  *#take(message: StoredMessage): Generator<StoredMessage> {
    const { window, isWanted, options } = this.#init
    options.signal.throwIfAborted()
    if (window.add(message) && isWanted(message)) {
      yield message
    }
  }

  /** A strategy that merges several nodes names them, and each of them has to be compared. */
  #noteListers({ protocol, peerId, sources }: MessagePage & Partial<SourcesPage>): void {
    const merged = sources?.filter(({ state }) => state !== 'dropped').map((one) => one.peerId)
    this.#listers = this.#init.store.listsHashes(protocol) ? (merged ?? [undefined]) : []
    for (const one of merged ?? [peerId]) {
      this.#noteNode(one)
    }
  }

  #noteNode(peerId: string): void {
    const { size } = this.#nodes
    if (this.#nodes.add(peerId).size > size && this.#answeredAtMs > -Infinity) {
      this.#init.onNewNode()
    }
  }

  /** @param page - the first one of the reading */
  async #checkExpiry(last: bigint | undefined, page: MessagePage, range: Reading): Promise<void> {
    const { store, criteria, options } = this.#init
    if (
      last !== undefined &&
      last !== this.#doubted &&
      last >= range.from &&
      !page.messages.some(({ timestamp = 0n }) => timestamp <= last)
    ) {
      this.#doubted = last
      const back = { ...options, direction: 'backward', pageLimit: 1 } as const
      await reportExpiry(
        last,
        (timeEnd) => store.download({ ...criteria, timeStart: undefined, timeEnd }, back),
        options
      )
    }
  }

  #toCriteria({ from, until }: Reading): Criteria {
    const { criteria } = this.#init
    // The first page of a history starts before 1970, and older nodes ignore such a bound.
    return { ...criteria, timeStart: from > 0n ? from : criteria.timeStart, timeEnd: until }
  }
}
