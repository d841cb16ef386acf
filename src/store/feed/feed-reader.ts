import { backoffMs } from '../../base/lib/async/backoff.ts'
import { monotonicNow } from '../../base/lib/async/clock.ts'
import { Deadline, delay } from '../../base/lib/async/deadline.ts'
import { causeOf, isUnsupported } from '../../base/lib/verdict.ts'
import { onConnect, PEERS_OF_CLIENTS } from '../../base/peers/client-peers.ts'
import { STORE_DEFAULTS } from '../defaults.ts'
import { isFinal } from '../follow/follow.ts'
import type { StoreProgress } from '../model/page.ts'
import type { StoreClient } from '../store-client.ts'
import { collectDropped } from '../walk/dropped.ts'
import { FeedList, type ListPage, type Unconfirmed } from './feed-list.ts'
import { type FeedSettings, followList } from './follow-list.ts'
import type { FeedState } from './types.ts'
import { watchOffline } from './watch-offline.ts'

const NO_MESSAGES = /* @__PURE__ */ Object.freeze([])

/** The pauses before a page is asked for again, if `sources` has only dropped a node. That one may be gone for good. */
const PARTIAL_PAGE = { minBackoffMs: 60_000, maxBackoffMs: 3_600_000 }

/** Reads the pages of a feed and follows them, between `start` and `stop`. */
export class FeedReader<T> {
  state: FeedState<T>
  readonly #settings: FeedSettings<T>
  readonly #onChange: () => void
  #list: FeedList<T> | undefined
  /** True while the list is too far behind, and waits to be replaced by the newest page. */
  #isBehind: boolean
  /** Aborted by `stop` and by a final error. */
  #running: Deadline | undefined
  /** The value of `#running` for which unconfirmed pages are being asked for. */
  #confirming: Deadline | undefined
  #older: PromiseWithResolvers<void> | undefined
  #errors: Partial<Record<'final' | 'page' | 'follow', Error | undefined>> = {}
  #offline: Error | undefined

  constructor(settings: FeedSettings<T>, list: FeedList<T> | undefined, onChange: () => void) {
    this.#settings = settings
    this.#list = list
    this.#isBehind = list?.messages.length === 0 // An empty page does not show which topics it is of.
    this.#onChange = onChange
    this.state = this.#toState()
  }

  start(store: StoreClient): Deadline {
    if (this.#running === undefined) {
      const running = (this.#running = new Deadline())
      this.#read(store, running).catch((error: unknown) => this.#fail(error, running))
      watchOffline(PEERS_OF_CLIENTS.get(store), this.#setOffline, running.signal)
    }
    return this.#running
  }

  /** Earlier errors are out of date once the network has gone or come back. */
  readonly #setOffline = (error: Error | undefined): void => {
    this.#offline = error
    this.#errors = { final: this.#errors.final }
    this.#update()
  }

  stop(): void {
    this.#running?.abort()
    this.#running = undefined
    this.#offline = undefined
    this.#errors = { final: this.#errors.final }
    this.#endOlder()
  }

  async loadOlder(store: StoreClient): Promise<void> {
    if (this.#older === undefined && this.state.hasOlder && this.state.status === 'ready') {
      const running = this.start(store)
      this.#older = Promise.withResolvers()
      this.#readOlder(store, running).catch((error: unknown) => this.#fail(error, running))
    }
    const loading = this.#older?.promise
    this.#update()
    await loading
  }

  async #read(store: StoreClient, running: Deadline): Promise<never> {
    const onChange = (error?: Error): void => {
      this.#errors = { page: this.#errors.page, follow: error }
      this.#update()
    }
    for (let isBack = true; ; isBack = false) {
      if (this.#list === undefined || this.#isBehind) {
        const page = await this.#readPage(store, undefined, running)
        running.throwIfAborted()
        this.#list = new FeedList(page)
        this.#list.settle()
        this.#isBehind = isBack = false
        onChange()
      }
      this.#confirm(store, running).catch((error: unknown) => this.#fail(error, running))
      const init = { ...this.#settings, store, list: this.#list, isBack, running, onChange }
      this.#isBehind = await followList(init)
    }
  }

  async #readOlder(store: StoreClient, running: Deadline): Promise<void> {
    for (let list = this.#list; list !== undefined; list = this.#list) {
      const askedAtMs = monotonicNow()
      const page = await this.#readPage(store, list.start, running)
      running.throwIfAborted()
      // Otherwise the newest page has replaced the list in the meantime.
      if (list === this.#list) {
        list.addOlder(page, askedAtMs)
        this.#confirm(store, running).catch((error: unknown) => this.#fail(error, running))
        return this.#endOlder()
      }
    }
  }

  /** Asks for the unconfirmed pages again until a missing node answers. Only `follow` reports an outage in the meantime. */
  async #confirm(store: StoreClient, running: Deadline): Promise<void> {
    if (this.#confirming === running) {
      return
    }
    this.#confirming = running
    for (let failures = 0; this.#list?.unconfirmed; failures++) {
      const dueAtMs = monotonicNow() + backoffMs(PARTIAL_PAGE, failures)
      // The long pause is taken in steps, since an older page can add a greater doubt meanwhile.
      let isEarly: boolean
      do {
        isEarly = await pause(store, failures, running)
      } while (!isEarly && this.#list.unconfirmed?.isOnlyPartial && monotonicNow() < dueAtMs)
      for (let list = this.#list; list.unconfirmed; list = this.#list) {
        const { unconfirmed } = list
        const page = await this.#askPage(store, unconfirmed.before, running).catch(
          (error: unknown) => throwIfFinal(error, running)
        )
        running.throwIfAborted()
        if (page === undefined || !confirms(page, unconfirmed)) {
          break
        }
        list.confirm(page)
        this.#update()
      }
    }
    this.#confirming = undefined
  }

  /** Retries as `follow` does. */
  async #readPage(
    store: StoreClient,
    before: string | undefined,
    running: Deadline
  ): Promise<ListPage<T>> {
    for (let failures = 0; ; failures++) {
      try {
        const page = await this.#askPage(store, before, running)
        this.#errors = { follow: this.#errors.follow }
        return page
      } catch (error) {
        throwIfFinal(error, running)
        this.#errors = { follow: this.#errors.follow, page: error as Error }
        this.#update()
      }
      await pause(store, failures, running)
    }
  }

  async #askPage(
    store: StoreClient,
    before: string | undefined,
    { signal }: Deadline
  ): Promise<ListPage<T>> {
    const { criteria, codec, pageSize: size } = this.#settings
    const dropped: string[] = []
    const strategy = this.#settings.strategy && collectDropped(this.#settings.strategy, dropped)
    // If no node has failed, an unverifiable page would stay so: the node is old, or lacks a shard.
    let hasFailure = false
    const onProgress = ({ type, detail }: StoreProgress): void => {
      hasFailure ||= type === 'store:peer-failed' && !isUnsupported(detail.error)
    }
    const page = await store.page(criteria, { codec, size, strategy, before, signal, onProgress })
    const isUnverifiable = hasFailure && page.completeness === 'unverifiable'
    return isUnverifiable || dropped.length > 0
      ? { ...page, unconfirmed: { before, dropped, isOnlyPartial: !isUnverifiable } }
      : page
  }

  #fail(error: unknown, running: Deadline): void {
    if (!running.aborted) {
      running.abort()
      this.#errors = { final: causeOf(error) as Error }
      this.#endOlder()
    }
  }

  #endOlder(): void {
    this.#older?.resolve()
    this.#older = undefined
    this.#update()
  }

  #update(): void {
    const state = this.#toState()
    if (Object.entries(state).some(([key, value]) => value !== Reflect.get(this.state, key))) {
      this.state = state
      this.#onChange()
    }
  }

  #toState(): FeedState<T> {
    const { messages = NO_MESSAGES, hasOlder = false, decodeError } = this.#list ?? {}
    const { final, page, follow } = this.#errors
    return Object.freeze({
      messages,
      status: final ? 'failed' : this.#list ? 'ready' : 'loading',
      hasOlder,
      isLoadingOlder: this.#older !== undefined,
      error:
        final ??
        page ??
        follow ??
        this.#offline ??
        (messages.length === 0 ? decodeError : undefined)
    })
  }
}

/** A source that is gone for good must not keep out the messages of one that is back. */
function confirms<T>(page: ListPage<T>, { dropped = [] }: Unconfirmed): boolean {
  const stillDropped = page.unconfirmed?.dropped ?? []
  const isAnyBack = dropped.length === 0 || dropped.some((id) => !stillDropped.includes(id))
  return page.unconfirmed === undefined || (page.completeness === 'complete' && isAnyBack)
}

function throwIfFinal(error: unknown, running: Deadline): undefined {
  if (running.aborted || isFinal(error)) {
    throw error
  }
}

/** Waits before another attempt, but only until a further node is connected. Returns true if the wait was cut short. */
async function pause(store: StoreClient, failures: number, running: Deadline): Promise<boolean> {
  const { intervalMs: minBackoffMs, maxBackoffMs } = STORE_DEFAULTS
  const peers = PEERS_OF_CLIENTS.get(store)
  const waiting = new Deadline([running, peers?.closing])
  const stopWatching = onConnect(peers, () => waiting.abort())
  await delay(backoffMs({ minBackoffMs, maxBackoffMs }, failures), waiting).catch(() => {})
  stopWatching()
  waiting.close()
  return waiting.aborted
}
