import { TimeoutError } from '../../errors.ts'
import { monotonicNow } from '../../lib/clock.ts'
import { type Changing, delay, withDeadline, withSignals } from '../../lib/deadline.ts'
import type { OtherTabs } from '../tabs/other-tabs.ts'
import type { Call, Handover, TabMethods } from '../tabs/tab-messages.ts'
import { type Topic, toKey } from '../topics.ts'
import { Attempt, type AttemptInit } from './attempt.ts'
import { EARLIER_TAKEOVER_MS } from './deprecated.ts'
import { CONNECT_TIMEOUT_MS, STALLED_MS } from './nodes.ts'

/** How long an attempt waits for other refusals and calls of `synced` that can share it. */
const GATHER_MS = 100
/** A tab may hear that another one leads this long before it loses the lock. */
const HANDOVER_MS = 5_000

type SyncCall = Call & { readonly name: 'sync' }

export interface RenewingInit extends Changing, Omit<AttemptInit, 'own' | 'asked' | 'signal'> {
  readonly others: OtherTabs
}

/** The connector's state `renewing`: what makes an attempt due, and in which order it asks the tabs. */
export class Renewing {
  /** Whether some tab has got a node since the last attempt. It may be admitted, and may have displaced the one in use. */
  hasNewNode = false
  readonly #init: RenewingInit
  /** The topics of the calls of `synced` that no attempt has followed yet. */
  readonly #asked = new Map<string, Topic>()
  /** The last call of `synced`. Its tab is the most likely to have the credentials. */
  #lastSync: SyncCall | undefined
  /** The calls of `synced` that are running. Tabs repeat them for a new leader, but each stands for one login. */
  #callIds = new Set<string>()

  constructor(init: RenewingInit) {
    this.#init = init
  }

  get isDue(): boolean {
    const { refusals } = this.#init
    return this.hasNewNode || refusals.dueInMs <= 0 || refusals.standing.some(({ isNew }) => isNew)
  }

  /** Whether the app has called `synced` since the last attempt. */
  get isAsked(): boolean {
    return this.#asked.size > 0
  }

  /** Notes a call of `synced` in any tab, which may follow a login. Returns a function to call when it has been answered. */
  noteSynced(call: SyncCall, id: string): () => void {
    const { nodes, refusals, pushes } = this.#init
    if (!this.#callIds.has(id)) {
      this.#callIds.add(id)
      this.#lastSync = call
      this.#asked.set(toKey(call.topic), call.topic)
      pushes.repeat()
      refusals.noteSynced(call.topic)
    }
    return () => {
      this.#callIds.delete(id)
      if (nodes.current !== undefined && refusals.dueAtMs === Infinity) {
        this.#asked.delete(toKey(call.topic))
      }
    }
  }

  /** Goes on where the last leading tab has stopped. Without an argument, starts anew. */
  reset({ allowances = [], syncedAgoMs = Infinity, callIds }: Partial<Handover> = {}): void {
    const { refusals } = this.#init
    refusals.restore(allowances)
    refusals.syncedAtMs = monotonicNow() - syncedAgoMs
    this.#callIds = new Set(callIds)
    this.#asked.clear()
    this.hasNewNode = false
  }

  /**
   * Makes one attempt. If no refusal has a call of `connect` left, it tries only the nodes that exist.
   *
   * @throws the signal's own reason, also when another tab has taken the lead
   */
  async run(thisTab: TabMethods, signal: AbortSignal): Promise<void> {
    const { nodes, refusals, others } = this.#init
    const mayConnect = nodes.current === undefined || refusals.dueInMs <= 0
    if (mayConnect) {
      others.callRoll()
      await delay(GATHER_MS, signal)
    }
    const isThorough = mayConnect || this.hasNewNode
    this.hasNewNode = false
    const own = this.#withTimeLimit(thisTab, signal)
    const attempt = new Attempt({ ...this.#init, own, asked: [...this.#asked.values()], signal })
    if (isThorough) {
      await attempt.checkNodeInUse()
    }
    await attempt.trySpares([own, ...this.#reachOthers(true, signal)], refusals.takeNew(isThorough))
    if (mayConnect) {
      this.#asked.clear()
      await attempt.tryConnecting(this.#order(own, this.#reachOthers(false, signal)))
    }
    if (attempt.successor !== undefined) {
      await this.#handOver(attempt.successor, signal)
    } else if (nodes.spare !== undefined && nodes.spare.peerId === nodes.current?.peerId) {
      nodes.useLatest() // Service nodes push only to the newest connection of a peer id.
    } else if (mayConnect && nodes.failure && this.#lastSync && this.#lastSync.tab === undefined) {
      await delay(EARLIER_TAKEOVER_MS, signal)
    }
  }

  /** Waits for `connect`, unless the app calls `synced` while it seems to hang. */
  async unlessStalled<T>(connecting: Promise<T>, signal: AbortSignal): Promise<T> {
    const stalledAtMs = monotonicNow() + STALLED_MS
    const stop = new AbortController()
    const remove = this.#init.onChange(() => {
      if (this.#init.refusals.syncedAtMs > stalledAtMs) {
        stop.abort(new TimeoutError('connect', STALLED_MS))
      }
    })
    connecting.catch(() => {}) // The signal may be aborted already.
    return await withSignals([signal, stop.signal], () => connecting).finally(remove)
  }

  /** The leading tab comes first, so that the lead stays where it is. Without a node, its `connect` has just failed. */
  #order(own: TabMethods, others: readonly TabMethods[]): readonly TabMethods[] {
    const { current, stall } = this.#init.nodes
    if (current === undefined) {
      return others
    }
    return stall === undefined ? [own, ...others] : [...others, own]
  }

  /** The tab that has called `synced` comes first. */
  #reachOthers(mustHaveSpare: boolean, signal: AbortSignal): TabMethods[] {
    const { others } = this.#init
    const rank = (id: string): number => (id === this.#lastSync?.tab ? 0 : 1)
    return others
      .list(mustHaveSpare)
      .sort((a, b) => rank(a) - rank(b))
      .map((id) => this.#withTimeLimit(others.reach(id, signal), signal))
  }

  #withTimeLimit(tab: TabMethods, signal: AbortSignal): TabMethods {
    const connect: TabMethods['connect'] = () =>
      withDeadline('connect', { signal }, CONNECT_TIMEOUT_MS, (deadline) =>
        this.unlessStalled(tab.connect(), deadline.signal)
      )
    return { ...tab, connect }
  }

  /** Resolves only if the other tab has not taken the lead. */
  async #handOver(successor: TabMethods, signal: AbortSignal): Promise<void> {
    const { refusals } = this.#init
    const handover = {
      allowances: refusals.save(),
      syncedAgoMs: monotonicNow() - refusals.syncedAtMs,
      callIds: [...this.#callIds]
    }
    await successor.lead(handover).then(
      () => delay(HANDOVER_MS, signal),
      () => signal.throwIfAborted()
    )
    this.hasNewNode = true // What that tab's node was admitted for is still refused here.
  }
}
