import { Pauses, retry } from '../../base/lib/async/backoff.ts'
import { isOffline, onOnline } from '../../base/lib/listeners.ts'
import { addRange, cutRanges, later, type TimeRange } from '../../base/lib/ranges.ts'
import { fromMilliseconds, NANOSECONDS_PER_MS } from '../../base/lib/time.ts'
import { judge, REFUSAL_RETRY_MS } from '../../base/lib/verdict.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import type { FilterSubscription } from '../filter/options.ts'
import type { ListedKey } from './comparing.ts'
import type { Context } from './context.ts'
import { markLate, type Scope } from './scope.ts'
import type { ResumeState } from './state.ts'
import { toPeerError } from './store-nodes.ts'

/** After this time without a comparison, messages are read in full instead of compared by hash. */
const CATCH_UP_MS = 300_000
/** A pushed message that is dated further ahead is only stored if a store node has it. Otherwise it would stay the newest one. */
const MAX_AHEAD_MS = 600_000
/** Store nodes accept timestamps that are 20 s off, and a push takes some time. */
const MAX_DRIFT_MS = 30_000
/** How long a push may take after a store node has listed its message. */
const PUSH_DELAY_MS = 2_000
/** How long a subscription can be dead before a ping shows it. */
const UNNOTICED_MS = 120_000

/** Receives the live messages of a scope, and knows whether they can be relied on. */
export class FollowedTopic {
  readonly scope: Scope
  /** Counts the times at which we may have missed pushes. */
  interruptions = 0
  /** True until the first attempt to subscribe has ended. */
  isSubscribing = false
  readonly #context: Context
  readonly #compareNow: () => void
  /** Between attempts to subscribe. */
  readonly #pauses: Pauses
  #subscription: FilterSubscription | undefined
  /** The nodes that have accepted the subscription; none if a topic lacks a node. */
  #peerIds: readonly string[] = []
  /** A store had a message that these nodes did not push, and they have pushed nothing since. */
  #isDeaf = false
  #pushes = 0
  #newestPushed = 0n
  /** The timestamp of the last push that was not believed. */
  #misdated: bigint | undefined
  /** When the subscription last showed that it works, by the network's clock. */
  #aliveAt: bigint | undefined
  /** Times without a subscription that no store node has been asked about. */
  #outages: readonly TimeRange[] = []
  /** The last comparison that succeeded. */
  #checked: { atMs: number; monotonicMs: number; interruptions: number } | undefined
  #isReachable = false
  /** Store nodes have stopped answering, and nothing was pushed since. */
  #isCutOff = false
  #error: Error | undefined

  constructor(context: Context, scope: Scope, compareNow: () => void) {
    this.#context = context
    this.scope = scope
    this.#compareNow = compareNow
    this.#pauses = new Pauses(context.settings)
  }

  get isLive(): boolean {
    return this.#peerIds.length > 0 && !this.#isDeaf
  }

  /** True if pushes may have been missed since the last comparison began. */
  get wasAbsent(): boolean {
    return this.#checked?.interruptions !== this.interruptions
  }

  /** True if the last comparison is long ago. Asks both clocks, because the monotonic one stops while the computer sleeps. */
  get isBehind(): boolean {
    const { clock, monotonicNow } = this.#context.settings
    const { atMs = -Infinity, monotonicMs = -Infinity } = this.#checked ?? {}
    return (
      this.scope.newest === undefined ||
      Math.max(clock() - atMs, monotonicNow() - monotonicMs) > CATCH_UP_MS
    )
  }

  get state(): ResumeState {
    const { store, skew } = this.#context
    const hasNoStore = store === undefined || this.#error !== undefined
    const outages = hasNoStore ? cutRanges(this.#outages, this.scope.tail.from) : []
    const otherwise = this.#isReachable && !isOffline() ? 'polling' : 'offline'
    return {
      status: this.isLive && (hasNoStore || this.#isReachable) ? 'live' : otherwise,
      checkedUntil: this.scope.compared.at(-1)?.to,
      clockSkewMs: skew.ms,
      checkedAtMs: this.#checked?.atMs,
      gaps: outages.reduce(addRange, this.scope.gaps),
      error: this.#error
    }
  }

  /**
   * Reports a comparison of the newest messages.
   *
   * @param interruptions - their number when it began
   */
  reportChecked(listed: readonly ListedKey[], interruptions: number, signal: AbortSignal): void {
    const { clock, monotonicNow, sleep } = this.#context.settings
    const own = listed.filter((key) => this.scope.matches(key))
    if (own.some(({ timestamp }) => timestamp === this.#misdated)) {
      this.#newestPushed = later(this.#newestPushed, this.#misdated ?? 0n)
    }
    const isMissed = own.some((key) => key.wasMissing && key.timestamp > this.#newestPushed)
    if (isMissed && this.isLive && !this.wasAbsent && this.scope.untried.length === 0) {
      const pushes = this.#pushes
      sleep(PUSH_DELAY_MS, signal).then(
        () => pushes === this.#pushes && !this.wasAbsent && this.#setDeaf(true),
        () => {}
      )
    }
    this.#checked = { atMs: clock(), monotonicMs: monotonicNow(), interruptions }
    this.#outages = this.wasAbsent ? this.#outages : []
    this.#isReachable = true
    this.#isCutOff = false
    if (judge(this.#error) === 'login') {
      this.retryForbidden() // We have been admitted.
    }
    this.#setError(undefined)
    // The next comparison lists the later ones again.
    this.#subscription?.reportStored(
      own.filter(({ timestamp }) => timestamp < this.scope.recent.from)
    )
  }

  /** Subscribes at once if the nodes have forbidden that so far. A live topic stays at its nodes. */
  retryForbidden(): void {
    if (!this.isLive) {
      this.#pauses.wake()
      this.#subscription?.retryForbidden()
    }
  }

  /** Reports that a comparison has failed, or that no node is connected. */
  reportUnreachable(error: Error | undefined = this.#error): void {
    this.interruptions += Number(!this.isLive)
    this.#isCutOff ||= this.#isReachable
    this.#isReachable = false
    this.#setError(error)
  }

  /** Subscribes, and stores pushed messages until the signal is aborted. Resolves once it has subscribed, or if it can only poll. */
  async listen(signal: AbortSignal): Promise<void> {
    const { filter, settings } = this.#context
    this.#checked = undefined
    this.#isReachable = false
    this.#noteOutage(signal).catch(() => {}) // Now, because no node may ever answer.
    if (filter === undefined || !this.scope.contentTopics?.length || settings.privacy) {
      return
    }
    const subscription = await this.#subscribe(filter, signal)
    const update = (): void => {
      const { peerIds, missingTopics } = subscription.state
      this.#setPeers(missingTopics.length === 0 ? peerIds : [], signal)
    }
    this.#subscription = subscription
    const removeListener = subscription.onStateChange(update)
    const close = (): void => {
      removeListener()
      this.#subscription = undefined
      this.#peerIds = []
      subscription.close().catch(() => {}) // Not awaited, because a node may not answer.
    }
    if (signal.aborted) {
      return close()
    }
    signal.addEventListener('abort', close)
    update()
  }

  async #subscribe(
    filter: NonNullable<Context['filter']>,
    signal: AbortSignal
  ): Promise<FilterSubscription> {
    const { store, node, isFatal } = this.#context
    const { contentTopics = [], pubsubTopic } = this.scope
    const pauses = this.#pauses
    onOnline(() => pauses.wake(), signal)
    const removeListener = node?.onConnectionChange?.(({ connected }) => connected && pauses.wake())
    const receive = (message: StoredMessage): void => this.#receive(message, signal)
    const subscribe = async (): Promise<FilterSubscription> =>
      await filter.subscribe({ contentTopics, pubsubTopic }, receive, { signal })
    this.isSubscribing = true
    try {
      return await retry(pauses, subscribe, signal, (error) => {
        this.isSubscribing = false
        const reason = isFatal(error) ? toPeerError(error, signal) : (error as Error)
        this.#setError(store === undefined ? reason : this.#error)
        return judge(error) === 'login' ? REFUSAL_RETRY_MS : undefined
      })
    } finally {
      this.isSubscribing = false
      removeListener?.()
    }
  }

  #receive(message: StoredMessage, signal: AbortSignal): void {
    const { archive, store, skew, time, settings } = this.#context
    const { timestamp = 0n } = message
    const delayMs = settings.clock() - Number(timestamp / NANOSECONDS_PER_MS)
    // The skew may be false, so a timestamp that fits the local clock is plausible too.
    const aheadMs = Math.abs(delayMs) > MAX_DRIFT_MS ? (skew.ms ?? 0) - delayMs : 0
    // Anybody can publish an old message again. Only one that is newer than all that the store nodes had tells the time.
    const isNew = timestamp > time.newest && !this.wasAbsent && this.scope.untried.length === 0
    this.#pushes++
    if (this.#peerIds.length > 0) {
      this.#aliveAt = this.#now() // Otherwise it still marks the start of an outage.
    }
    this.#setDeaf(false)
    if (this.#isCutOff) {
      this.#isCutOff = false
      this.#interrupt() // The subscription has survived an outage.
    }
    if (message.ephemeral) {
      settings.onEphemeral?.(message)
    } else if (
      settings.onMisdated ? Math.abs(aheadMs) > MAX_DRIFT_MS : store && aheadMs > MAX_AHEAD_MS
    ) {
      // The timestamp may be forged. If our clock is wrong instead, the next comparison finds the message.
      if (isNew) {
        archive.has([message.messageHash]).then(
          ([isKnown]) => isKnown || skew.add(message, delayMs),
          () => {}
        )
      }
      this.#misdated = timestamp
      settings.onMisdated?.(message)
    } else {
      this.#newestPushed = later(this.#newestPushed, timestamp)
      archive.putMany([markLate(message, this.scope.compared)], { signal }).then(
        (added) => {
          added.forEach((one) => isNew && skew.add(one, delayMs))
          if (store === undefined) {
            this.#setError(undefined)
          }
        },
        (error: Error) => {
          if (!signal.aborted && this.#error === undefined) {
            this.#setError(error)
            this.#compareNow() // It finds the message again, and clears the error, once the archive works.
          }
        }
      )
    }
  }

  #setPeers(peerIds: readonly string[], signal: AbortSignal): void {
    const before = this.#peerIds
    this.#peerIds = peerIds
    if (peerIds.some((peerId) => !before.includes(peerId))) {
      this.#setDeaf(false)
    }
    if (before.length === 0 && peerIds.length > 0) {
      this.#noteOutage(signal).catch(() => {}) // The archive's failure shows at the next write.
      this.#aliveAt = this.#now()
      this.#error = this.#context.store && this.#error
      this.#interrupt()
    } else if (before.some((peerId) => !peerIds.includes(peerId))) {
      this.#aliveAt = later(this.#aliveAt ?? 0n, this.#now() - fromMilliseconds(UNNOTICED_MS))
      this.#interrupt()
    }
  }

  /** Notes the time without a subscription until now. Outages are not saved, so after a reload it begins at the oldest archived message. */
  async #noteOutage(signal: AbortSignal): Promise<void> {
    const to = this.#now()
    let from = this.#aliveAt
    if (from === undefined) {
      const criteria = this.scope.toCriteria(undefined, to)
      for await (const { timestamp } of this.#context.archive.walkKeys(criteria, { signal })) {
        from = this.wasAbsent ? timestamp + 1n : to
        break
      }
    }
    this.#outages = addRange(this.#outages, { from: from ?? to, to })
    this.#context.onChange(this.scope)
  }

  #setDeaf(isDeaf: boolean): void {
    if (isDeaf !== this.#isDeaf) {
      this.#isDeaf = isDeaf
      this.#interrupt()
    }
  }

  #interrupt(): void {
    this.interruptions++
    this.#context.onChange(this.scope)
    this.#compareNow()
  }

  #setError(error: Error | undefined): void {
    this.#error = error
    this.#context.onChange(this.scope)
  }

  #now(): bigint {
    const { settings, skew } = this.#context
    return fromMilliseconds(settings.clock() - (skew.ms ?? 0))
  }
}
