import {
  hasErrorCode,
  InvalidArgumentError,
  NoUsablePeerError,
  type PeerFailure
} from '../errors.ts'
import type { FilterSubscription } from '../filter/options.ts'
import { Pauses } from '../lib/backoff.ts'
import { assertInteger } from '../lib/checks.ts'
import { delay, withDeadline, withSignals } from '../lib/deadline.ts'
import { isOffline, onOnline } from '../lib/listeners.ts'
import { requestLock } from '../lib/locks.ts'
import type { TimeRange } from '../lib/ranges.ts'
import { fromMilliseconds, NANOSECONDS_PER_MS } from '../lib/time.ts'
import type { StoredMessage } from '../message/message.ts'
import type { CallOptions } from '../options.ts'
import { STORE_QUERY_3_PROTOCOL } from '../wire/store-query-3.ts'
import { ClockSkew } from './clock-skew.ts'
import {
  type ResumeComponents,
  type ResumeOptions,
  type ResumeSettings,
  toSettings
} from './options.ts'
import { type ResumeState, SharedState } from './state.ts'
import { ArchiveUpdater, type NodeRequest, toPeerError } from './updater.ts'

/** After this time without a comparison, messages are read in full instead of compared by hash. */
const CATCH_UP_MS = 300_000
/** Time between two runs of {@link ArchiveUpdater.settle}. */
const SETTLE_MS = 1_800_000
/** Time before settling, or filling a gap, is retried after a node has failed. */
const RETRY_MS = 60_000
const MAX_SETTLE_RETRIES = 10
const BACKOFF = { minBackoffMs: 1_000, maxBackoffMs: 60_000 }
/** A pushed message that is dated further ahead is only stored if a store node has it. Otherwise it would stay the newest one. */
const MAX_AHEAD_MS = 600_000
/** Longest history that is read on the first start, because `Infinity` is not a time. */
const MAX_WINDOW_MS = 1e13

/** Keeps an archive complete: live messages, and everything that was missed. */
export interface Resume {
  /** The current state. Immutable: each change creates a new object. */
  readonly state: ResumeState
  /** Calls a listener when {@link Resume.state} has changed; returns a function that removes it. */
  onStateChange(listener: (state: ResumeState) => void): () => void
  /**
   * Reads everything that was missed, once.
   *
   * @throws {@link NoUsablePeerError} if no store node answers; messages that were read before are stored
   * @throws {@link StorageError}, {@link StorageFullError}, {@link ClosedError}, {@link TimeoutError} or the signal's reason
   */
  run(options?: CallOptions): Promise<void>
  /**
   * Reads everything that was missed, then stores new messages until the signal is aborted. If several tabs share the archive,
   * one of them does this while the others wait.
   *
   * @throws the signal's reason; {@link StorageError} or {@link ClosedError} if the archive is gone
   */
  follow(options?: { readonly signal?: AbortSignal }): Promise<never>
  /**
   * Reads at least `count` messages before the newest gap, or before the oldest message if there is no gap.
   *
   * @returns false if there are no older messages
   * @throws as {@link Resume.run}
   */
  loadOlder(count: number, options?: CallOptions): Promise<boolean>
  /** Returns the time ranges for which the archive has every message that a store node had when it was asked. */
  ranges(options?: { readonly signal?: AbortSignal }): Promise<readonly TimeRange[]>
}

/**
 * Creates a {@link Resume} for some topics. It does nothing until one of its methods is called, and needs no closing.
 *
 * @throws {@link InvalidArgumentError} for invalid options or missing components
 * @see WAKU-STORE-SYNC, Store Resume
 *
 * @example
 * ```ts
 * const archive = await createIndexedDbArchive('my-chat')
 * const resume = createResume(
 *   { archive, store: new StoreClient(node), node },
 *   { contentTopics: ['/chat/1/lobby/proto'], name: 'my-chat' }
 * )
 * archive.onAdd((messages) => messages.forEach(show))
 * resume.follow({ signal }).catch(console.error)
 * ```
 */
export function createResume(components: ResumeComponents, options: ResumeOptions = {}): Resume {
  return new ArchiveResume(components, toSettings(components, options))
}

class ArchiveResume implements Resume {
  readonly #components: ResumeComponents
  readonly #settings: ResumeSettings
  /** Name of the coverage, and of the lock. */
  readonly #scope: string
  readonly #updater: ArchiveUpdater | undefined
  readonly #state = new SharedState()
  /** Rotates the nodes, so that a message that one of them lacks is found soon. */
  #turn = 0
  #subscription: FilterSubscription | undefined
  readonly #clockSkew: ClockSkew

  constructor(components: ResumeComponents, settings: ResumeSettings) {
    const { archive, store } = components
    const { contentTopics, pubsubTopic, windowMs, lateArrivalMs } = settings
    this.#components = components
    this.#settings = settings
    this.#clockSkew = new ClockSkew(settings, 2 * settings.intervalMs)
    this.#scope = JSON.stringify([pubsubTopic ?? null, ...contentTopics])
    this.#updater =
      store &&
      new ArchiveUpdater({
        ...settings,
        archive,
        store,
        name: this.#scope,
        window: fromMilliseconds(Math.min(windowMs, MAX_WINDOW_MS)),
        lateArrival: fromMilliseconds(lateArrivalMs)
      })
  }

  get state(): ResumeState {
    return this.#state.current
  }

  onStateChange(listener: (state: ResumeState) => void): () => void {
    return this.#state.onChange(listener)
  }

  async run(options: CallOptions = {}): Promise<void> {
    await withDeadline('resume', options, Infinity, async (signal) => {
      const updater = await this.#load(signal)
      await this.#askAnyNode(updater, (request) => updater.catchUp(request), signal)
      await this.#fillGaps(updater, signal)
      await updater.settle(this.#peerIds(), true, signal)
      this.#setState({ error: undefined })
    })
  }

  async follow({ signal }: { readonly signal?: AbortSignal } = {}): Promise<never> {
    const { name, locks } = this.#settings
    const scope = `waku-light/resume/${name}/${this.#scope}`
    const stopped = signal ?? new AbortController().signal
    if (name !== undefined) {
      this.#state.joinTabs(scope)
    }
    try {
      return await withSignals([signal], (ended) =>
        requestLock(name === undefined ? undefined : locks, scope, { signal: ended }, async () => {
          this.#state.isFollowing = true
          return await this.#follow(stopped)
        })
      )
    } finally {
      this.#setState({ status: 'offline' })
      this.#state.leaveTabs()
    }
  }

  async loadOlder(count: number, options: CallOptions = {}): Promise<boolean> {
    assertInteger('count', count, 1)
    return await withDeadline('loadOlder', options, Infinity, async (signal) => {
      const updater = await this.#load(signal)
      const end = updater.coverage?.compared.at(-1)?.from
      try {
        const hasOlder = await this.#askAnyNode(
          updater,
          (request) => updater.loadOlder(count, request),
          signal
        )
        if (!hasOlder && end !== 0n) {
          for (const peerId of this.#peerIds()) {
            // Another node may have messages that this one lacks.
            await updater
              .ask(peerId, signal, (request) => updater.compare({ to: end }, request))
              .catch((error) => toPeerError(error, signal))
          }
        }
        return hasOlder
      } finally {
        this.#setState({})
      }
    })
  }

  async ranges(options?: { readonly signal?: AbortSignal }): Promise<readonly TimeRange[]> {
    const coverage = await this.#components.archive.getCoverage(this.#scope, options)
    return coverage?.compared ?? []
  }

  /** Reads the coverage, which other tabs may have changed. */
  async #load(signal: AbortSignal): Promise<ArchiveUpdater> {
    if (this.#updater === undefined) {
      throw new InvalidArgumentError('components.store', 'is missing')
    }
    await this.#updater.load(signal)
    return this.#updater
  }

  async #follow(outer: AbortSignal): Promise<never> {
    const ended = new AbortController()
    const signal = AbortSignal.any([outer, ended.signal])
    const latest = new Pauses({ ...this.#settings, ...BACKOFF })
    const older = new Pauses({ ...this.#settings, ...BACKOFF })
    onOnline(() => latest.wake(), signal)
    const { node } = this.#components
    const removeListener = node?.onConnectionChange?.(({ connected }) => {
      if (connected) {
        latest.wake()
      } else if (node.connectedPeers?.length === 0) {
        this.#setState({ status: 'offline' })
      }
    })
    try {
      const updater = this.#updater && (await this.#load(signal))
      this.#setState({ status: 'offline' }) // The tab that followed before may have crashed.
      await Promise.all([
        this.#followLive(latest, signal),
        updater && this.#followLatest(updater, latest, older, signal),
        updater && this.#followOlder(updater, older, signal),
        delay(Infinity, signal)
      ])
      throw signal.reason
    } finally {
      removeListener?.()
      ended.abort()
    }
  }

  /** Stores messages that are pushed. */
  async #followLive(latest: Pauses, signal: AbortSignal): Promise<void> {
    const { archive, filter } = this.#components
    const { contentTopics, pubsubTopic, privacy, clock } = this.#settings
    if (filter === undefined || contentTopics.length === 0 || privacy !== undefined) {
      return
    }
    const store = (message: StoredMessage): void => {
      const delayMs = clock() - Number((message.timestamp ?? 0n) / NANOSECONDS_PER_MS)
      if (this.#updater && delayMs + MAX_AHEAD_MS < (this.#clockSkew.ms ?? 0)) {
        // The timestamp may be forged. If our clock is wrong instead, the next comparison finds the message.
        this.#clockSkew.add(message, delayMs)
        return
      }
      archive.putMany([this.#updater?.markLate(message) ?? message], { signal }).then(
        (added) => added.forEach((one) => this.#clockSkew.add(one, delayMs)),
        () => {} // The next comparison finds it again.
      )
    }
    for (let failures = 0; ; failures++) {
      try {
        const criteria = { contentTopics, pubsubTopic }
        this.#subscription = await filter.subscribe(criteria, store, { signal })
        break
      } catch (error) {
        this.#setLive(latest, toPeerError(error, signal))
        await latest.wait(latest.backoffMs(failures), latest.waking, signal)
      }
    }
    const subscription = this.#subscription
    subscription.onStateChange(() => this.#setLive(latest))
    this.#setLive(latest)
    try {
      await delay(Infinity, signal)
    } finally {
      this.#subscription = undefined
      subscription.close().catch(() => {}) // Not awaited, because a node may not answer.
    }
  }

  /** Updates the status after the filter subscription has changed or failed. */
  #setLive(latest: Pauses, error?: Error): void {
    if (this.#updater === undefined) {
      this.#setStatus('offline', { error })
      return
    }
    if (this.state.status === 'live' && !this.#isLive) {
      // The next comparison may take a minute to fail.
      this.#setState({ status: this.state.error || isOffline() ? 'offline' : 'polling' })
    }
    latest.wake() // Finds what was published in the meantime.
  }

  get #isLive(): boolean {
    const { peerIds = [], missingTopics = [] } = this.#subscription?.state ?? {}
    return peerIds.length > 0 && missingTopics.length === 0
  }

  /** Compares the newest messages with a store node, at intervals. */
  async #followLatest(
    updater: ArchiveUpdater,
    latest: Pauses,
    older: Pauses,
    signal: AbortSignal
  ): Promise<void> {
    const { clock, monotonicNow, intervalMs, pollIntervalMs } = this.#settings
    let checkedAtMs = Number.NEGATIVE_INFINITY
    for (let failures = 0; ; ) {
      const { waking } = latest
      const isBehind = monotonicNow() - checkedAtMs > CATCH_UP_MS
      let pauseMs: number
      try {
        await this.#askAnyNode(
          updater,
          async (request) => {
            if (isBehind) {
              await updater.catchUp(request)
              this.#clockSkew.confirm([])
            } else {
              const stored = await updater.checkLatest(request)
              this.#clockSkew.confirm(stored)
              const until = updater.coverage?.compared.at(-1)?.to ?? 0n // The next comparison lists the later ones again.
              this.#subscription?.reportStored(stored.filter(({ timestamp }) => timestamp < until))
            }
          },
          signal
        )
        signal.throwIfAborted()
        checkedAtMs = monotonicNow()
        failures = 0
        pauseMs = this.#isLive ? intervalMs : pollIntervalMs
        this.#setStatus('polling', { checkedAtMs: clock(), error: undefined })
        if (isBehind) {
          older.wake()
        }
      } catch (error) {
        pauseMs = latest.backoffMs(failures++)
        this.#setStatus('offline', { error: toTemporaryError(error, signal) })
      }
      await latest.wait(pauseMs, waking, signal)
    }
  }

  /** Fills gaps, and settles ranges in which no message can still arrive late. */
  async #followOlder(updater: ArchiveUpdater, older: Pauses, signal: AbortSignal): Promise<void> {
    const { monotonicNow } = this.#settings
    let { waking } = older
    let settleAtMs = Number.NEGATIVE_INFINITY
    for (let retries = 0; ; ) {
      await older.wait(RETRY_MS, waking, signal)
      waking = older.waking
      await this.#fillGaps(updater, signal).catch((error) => toTemporaryError(error, signal))
      if (monotonicNow() < settleAtMs) {
        continue
      }
      const isLastTry = retries === MAX_SETTLE_RETRIES
      const isSettled = await updater.settle(this.#peerIds(), isLastTry, signal).catch((error) => {
        toTemporaryError(error, signal)
        return false
      })
      retries = isSettled || isLastTry ? 0 : retries + 1
      settleAtMs = monotonicNow() + (retries === 0 ? SETTLE_MS : 0)
    }
  }

  async #fillGaps(updater: ArchiveUpdater, signal: AbortSignal): Promise<void> {
    if (updater.gaps.length > 0) {
      try {
        await this.#askAnyNode(updater, (request) => updater.fillGaps(request), signal)
      } finally {
        this.#setState({}) // A part may have been filled.
      }
    }
  }

  /** The store nodes to use. Without a node component, the store client chooses. */
  #peerIds(): readonly (string | undefined)[] {
    const { node } = this.#components
    return node === undefined
      ? [undefined]
      : node.servicePeers
          .candidates([STORE_QUERY_3_PROTOCOL])
          .slice(0, this.#settings.maxNodes)
          .map(({ peerId }) => peerId)
  }

  /** Asks one node after the other until one succeeds. Starts at a different one each time, because one may lack messages. */
  async #askAnyNode<T>(
    updater: ArchiveUpdater,
    ask: (request: NodeRequest) => Promise<T>,
    signal: AbortSignal
  ): Promise<T> {
    const peerIds = this.#peerIds()
    const start = this.#turn++ % (peerIds.length || 1)
    const failures = new Map<string, PeerFailure>()
    for (const peerId of [...peerIds.slice(start), ...peerIds.slice(0, start)]) {
      try {
        return await updater.ask(peerId, signal, ask)
      } catch (error) {
        const reason = toPeerError(error, signal)
        const causes = hasErrorCode(reason, 'ERR_NO_USABLE_PEER')
          ? reason.failures
          : [{ peerId: peerId ?? '', error: reason }]
        for (const failure of causes) {
          failures.set(failure.peerId, failure) // The store client may have tried twice.
        }
      }
    }
    throw new NoUsablePeerError([...failures.values()])
  }

  /** @param otherwise - the status if no node pushes messages */
  #setStatus(otherwise: ResumeState['status'], change: Partial<ResumeState>): void {
    this.#setState({ status: this.#isLive ? 'live' : otherwise, ...change })
  }

  #setState(change: Partial<ResumeState>): void {
    const { gaps, coverage } = this.#updater ?? {}
    this.#state.set({
      ...(coverage && { gaps, checkedUntil: coverage.compared.at(-1)?.to }),
      clockSkewMs: this.#clockSkew.ms,
      ...change
    })
  }
}

/** Returns the error if trying again can help; otherwise throws it. */
function toTemporaryError(error: unknown, signal: AbortSignal): Error {
  signal.throwIfAborted()
  if (!hasErrorCode(error, 'ERR_NO_USABLE_PEER', 'ERR_STORAGE_FULL')) {
    throw error
  }
  return error
}
