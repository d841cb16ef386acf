import { Pauses, retry } from '../../../base/lib/async/backoff.ts'
import { wallNow } from '../../../base/lib/async/clock.ts'
import { Semaphore } from '../../../base/lib/async/concurrency.ts'
import {
  Deadline,
  delay,
  until,
  withDeadline,
  withSignals
} from '../../../base/lib/async/deadline.ts'
import { judge } from '../../../base/lib/verdict.ts'
import { FirstNodeError } from '../../../base/peers/first-node-error.ts'
import { LimitExceededError, type PeerFailure } from '../../../errors.ts'
import { DOWN_MS } from '../../../store/merge/lag.ts'
import { MAX_NEEDED_MESSAGES } from '../../archive/retention.ts'
import type { FollowerState } from '../../resume/follower.ts'
import type { ChannelContext } from '../context.ts'
import { loadScope } from '../session/needs.ts'
import { NEEDS } from '../topics.ts'
import type { Feed } from '../view/feed.ts'
import type { PageOverlay } from '../view/page-overlay.ts'
import { RELATED_EACH, type View } from '../view/view.ts'
import { Patience } from './patience.ts'

/** Limit of requests per `loadOlder` call that add nothing, in case the messages that arrive cannot be decoded. */
const MAX_EMPTY_REQUESTS = 5
const MAX_REQUEST_MESSAGES = 1_000
/** The search for the messages of the initial page ends after this many undecodable ones, as `store.page` does. */
const MAX_SKIPPED = 1_000
const LOAD_TIMEOUT_MS = 30_000
const MAX_BACKOFF_MS = 10_000

type Loaded = 'more' | 'end' | 'offline'
type Request = (signal: AbortSignal) => Promise<unknown>

/** Gets the past of a channel from the nodes: a page of it, or all. */
export class History<T> {
  readonly #context: ChannelContext<T>
  readonly #view: View<T>
  readonly #feed: Feed<T>
  readonly #overlay: PageOverlay<T>
  readonly #loads = new Semaphore(1, Infinity)
  /** How many of the newest messages retention spares for this channel. */
  #spared = 0

  constructor(context: ChannelContext<T>, view: View<T>, feed: Feed<T>, overlay: PageOverlay<T>) {
    this.#context = context
    this.#view = view
    this.#feed = feed
    this.#overlay = overlay
  }

  /** Set if the channel should have the whole history, and that is too large. */
  get error(): Error | undefined {
    const { history, maxMessages, maxListBytes } = this.#context.settings
    if (history === undefined || (this.#view.since === 0n && !this.#feed.hasOverflowed)) {
      return undefined
    }
    const limit = Math.max(maxMessages, MAX_NEEDED_MESSAGES)
    return new LimitExceededError(
      `the oldest messages are missing because the history exceeds ${limit} messages (maxMessages), ${maxListBytes} bytes (maxListBytes) or the storage limit (maxBytes)`,
      this.#feed.hasOverflowed || this.#view.list.size >= limit ? limit : maxListBytes
    )
  }

  /** Lets the leading tab follow the topic and spare its messages, and loads those of this browser. */
  async open(): Promise<void> {
    const { history, pageSize } = this.#context.settings
    this.#spare(history === 'all' ? Infinity : pageSize)
    this.#feed.onChange(() => this.#spareList(pageSize, RELATED_EACH * pageSize))
    await this.#overlay.open()
    const loading = history === 'all' ? this.#keepWhole() : this.#fillPage()
    Promise.all([loading, this.#replaceInitialPage()]).catch(() => {}) // The channel is closed.
  }

  async loadOlder(wanted: number): Promise<Loaded> {
    const { settings, signal } = this.#context
    return await this.#loads.run(async () => {
      const view = this.#view
      const count = wanted + this.#overlay.countOlder()
      const load = (): Promise<Loaded> => this.#load(view.list.size + count)
      const result = await (settings.history && view.since === 0n
        ? load()
        : view.extend(count, load))
      view.endPage(result === 'end')
      return result
    }, signal)
  }

  /**
   * Resolves when the view has what the nodes have now.
   *
   * @param patienceMs - how long requests may fail without any progress
   * @param hasTimeout - whether the app has set `timeoutMs`, which gives a slow node more time
   */
  async sync(signal: AbortSignal, patienceMs: number, hasTimeout: boolean): Promise<void> {
    const { tabs, topic, connection, settings } = this.#context
    let requests = 0
    const sync: Request = (ended) => {
      // The app may have logged in just now, and only this tab may know the credentials.
      const origin = requests++ > 0 ? { isRepeat: true } : { tab: connection.connector.others.id }
      return tabs.call({ name: 'sync', topic, ...origin }, ended)
    }
    const result = await this.#repeat(sync, signal, patienceMs, (error) => judge(error) === 'login')
    await this.#loadLacking(signal, patienceMs)
    const confirm: Request = (ended) => {
      // Most of `timeoutMs`, so that a dead node does not use it up.
      const waitMs = hasTimeout ? 0.9 * Deadline.timeLeftMs(signal) : DOWN_MS
      return tabs.call({ name: 'confirm', topic, waitMs }, ended)
    }
    const isWhole = settings.history === 'all' && this.error === undefined
    const failure = isWhole ? await this.#repeat(confirm, signal, patienceMs) : undefined
    await withSignals([signal], async () => {
      await this.#overlay.noteSynced(result !== false)
      await this.#feed.recount.finish(signal)
      await this.#view.indexed
      await this.#view.erased?.()
    })
    const { error } = this
    if (error !== undefined) {
      throw error
    }
    if (failure !== undefined) {
      throw new FirstNodeError(
        '',
        failure as PeerFailure,
        'catch this error to use what has arrived'
      )
    }
  }

  get #state(): FollowerState | undefined {
    return this.#context.tabs.state.topics[this.#context.key]
  }

  /** Whether older messages are wanted: for the whole history, for a first page that the first fill has left short, or to replace the initial page. */
  get #isLacking(): boolean {
    const { settings, decoder, now } = this.#context
    const { history, pageSize, maxAgeMs } = settings
    const { completeSince, readSince = 0n, skippedUntil = 0n } = this.#state ?? {}
    const { since, list, relatedRoom, relatedCount } = this.#view
    // In a quiet room, the first fill ends after one page of the node's, which may be all reactions. That is no reason to read on
    // through messages that are mostly undecodable, or too old to keep.
    const isShort =
      relatedCount > decoder.undecodable.size &&
      Number(readSince) / 1e6 > Math.max(0, now() - maxAgeMs)
    const hasRoom = (isShort || skippedUntil > 0n) && since === 0n && list.size < pageSize
    const isShown =
      decoder.undecodable.size < MAX_SKIPPED &&
      this.#overlay.posts.some(({ copy }) => copy.timestamp < readSince)
    return history ? completeSince !== 0n : (hasRoom || isShown) && relatedRoom > 0
  }

  #spare(count: number): void {
    const { topics, topic, signal } = this.#context
    this.#spared = count
    topics.add({ ...topic, newest: Math.min(count, Number.MAX_SAFE_INTEGER) }, signal)
  }

  /** Spares a list of some length, with the related messages in between. */
  #spareList(wanted: number, maxRelated = Infinity): void {
    const count = wanted + Math.min(this.#view.relatedCount, maxRelated)
    if (count > this.#spared) {
      this.#spare(2 * count) // Leaves room for copies, and for the next pages.
    }
  }

  async #load(wanted: number): Promise<Loaded> {
    const { tabs, topic, signal } = this.#context
    const view = this.#view
    this.#spareList(wanted)
    // Messages may be missing before `readSince`, and are fetched first.
    await view.read(this.#state?.readSince)
    for (
      let empty = 0;
      view.list.size < wanted && view.relatedRoom > 0 && empty < MAX_EMPTY_REQUESTS;
    ) {
      const { size } = view.list
      const count = Math.min((wanted - size) * 4 ** empty, MAX_REQUEST_MESSAGES)
      const hasMore = await withDeadline(
        'loadOlder',
        { signal },
        LOAD_TIMEOUT_MS,
        ({ signal: ended }) => tabs.call({ name: 'loadOlder', topic, count }, ended)
      ).catch(() => signal.throwIfAborted())
      await this.#feed.update()
      await view.read(hasMore === true ? this.#state?.readSince : 0n)
      this.#spareList(wanted)
      if (hasMore !== true && !(hasMore === false && (await this.#isStartPruned()))) {
        const result = hasMore === false ? 'end' : 'offline'
        return view.since === 0n ? result : 'more'
      }
      empty += Number(view.list.size <= size)
    }
    return 'more'
  }

  /** Retention may remove the oldest messages after they were fetched, and before the view has read them. */
  async #isStartPruned(): Promise<boolean> {
    const { stores, topic } = this.#context
    const { readSince = 0n } = await loadScope(stores.archive, topic)
    return readSince > 0n
  }

  /** Goes on after the first fill if the page is larger, or if too many messages were undecodable. */
  async #fillPage(): Promise<void> {
    const { signal } = this.#context
    await until(
      this.#feed.changes,
      () => this.#state?.checkedAtMs !== undefined && this.#isLacking,
      signal
    )
    await this.#feed.update()
    await this.#loadLacking(signal, Infinity)
  }

  /** Usually the first fill replaces the whole page. If not, the nodes are asked again, because their last answer may be older than it. */
  async #replaceInitialPage(): Promise<void> {
    const { tabs, topic, signal } = this.#context
    const overlay = this.#overlay
    let failedAtMs: number | undefined
    while (!overlay.isEmpty) {
      // The leading tab keeps asking at its own pace, so each attempt waits until a node has answered it.
      const hasAnswer = (): boolean => (this.#state?.checkedAtMs ?? failedAtMs) !== failedAtMs
      await until(this.#feed.changes, hasAnswer, signal)
      try {
        await this.#feed.update()
        if (!overlay.isEmpty) {
          const result = await tabs.call({ name: 'sync', topic, isRepeat: true }, signal)
          await this.#feed.update()
          await this.#loadLacking(signal, Infinity)
          await overlay.noteSynced(result !== false)
        }
        return
      } catch {
        signal.throwIfAborted()
        failedAtMs = this.#state?.checkedAtMs
      }
    }
  }

  /** Loads the whole history, and again whenever a part of it is missing. */
  async #keepWhole(): Promise<never> {
    const { stores, tabs, topic, key, signal } = this.#context
    for (;;) {
      // Saved, because retention may run before the channel is opened the next time.
      await stores.archive
        .setMark(NEEDS + key, { ...topic, newest: Infinity, movedAtMs: wallNow() }, { signal })
        .catch(stores.report)
      tabs.emit({ type: 'needs' })
      await this.#loadLacking(signal, Infinity)
      await delay(MAX_BACKOFF_MS, signal)
      await until(this.#feed.changes, () => this.error === undefined && this.#isLacking, signal)
    }
  }

  async #loadLacking(signal: AbortSignal, patienceMs: number): Promise<void> {
    const { tabs, topic, settings } = this.#context
    const count = settings.history ? MAX_REQUEST_MESSAGES : settings.pageSize
    const call = { name: 'loadOlder', topic, count } as const
    const load: Request = (ended) =>
      this.#loads.run(
        async (turn) => this.#isLacking && (await tabs.call(call, turn.signal)),
        ended
      )
    for (let hasMore: unknown = true; hasMore === true && this.error === undefined;) {
      hasMore = await this.#repeat(load, signal, patienceMs)
    }
  }

  /** Repeats a request until it succeeds, and waits until the view has its messages. */
  async #repeat(
    request: Request,
    signal: AbortSignal,
    patienceMs: number,
    isFinal?: (error: unknown) => boolean
  ): Promise<unknown> {
    const patience = new Patience(patienceMs, this.#state)
    const remove = this.#context.tabs.onChange(() => patience.note(this.#state))
    const attempt = async (): Promise<unknown> => {
      const result = await patience.run(request, signal)
      await this.#feed.update()
      return result
    }
    return await retry(new Pauses({ maxBackoffMs: MAX_BACKOFF_MS }), attempt, signal, (error) => {
      if (patience.isOver || isFinal?.(error)) {
        throw error
      }
    }).finally(remove)
  }
}
