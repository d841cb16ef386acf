import { ConnectionError, TimeoutError } from '../../errors.ts'
import { after, monotonicNow } from '../../lib/clock.ts'
import { type Changing, Deadline, delay, until } from '../../lib/deadline.ts'
import type { Asking, OtherTabs } from '../tabs/other-tabs.ts'
import type { Call, Handover, TabMethods } from '../tabs/tab-messages.ts'
import { type Topic, toKey } from '../topics.ts'
import { Attempt, type AttemptInit } from './attempt.ts'
import { pingSubscriptions } from './clients.ts'
import { CONNECT_TIMEOUT_MS, STALLED_MS } from './nodes.ts'

/** How long an attempt waits for other refusals and calls of `synced` that can share it. */
const GATHER_MS = 100
/** A tab may hear that another one leads this long before it loses the lock. */
const HANDOVER_MS = 5_000
/** After `synced`, how long an attempt goes on waiting for a `connect` that began before the login. */
const AFTER_LOGIN_MS = 1_000

type Connecting = ReturnType<TabMethods['connect']>
type SyncCall = Call & { readonly name: 'sync' }

interface Round extends Asking {
  /** Set if a login has ended the wait for a `connect`. The next attempt then starts with the first tab. */
  isOutdated: boolean
}

export interface RenewingInit extends Changing, Omit<AttemptInit, 'own' | 'asked' | 'signal'> {
  readonly others: OtherTabs
  readonly notify: () => void
}

/** The connector's state `renewing`: what makes an attempt due, and in which order it asks the tabs. */
export class Renewing {
  /** Whether some tab has got a node since the last attempt. It may be admitted, and may have displaced the one in use. */
  hasNewNode = false
  /** Set while the `connect` of another tab is overdue. */
  stall: Error | undefined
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
    const { nodes, refusals } = this.#init
    if (!this.#callIds.has(id)) {
      this.#callIds.add(id)
      this.#lastSync = call
      this.#asked.set(toKey(call.topic), call.topic)
      this.#allow(call.topic)
    }
    return () => {
      this.#callIds.delete(id)
      if (nodes.current !== undefined && refusals.dueAtMs === Infinity) {
        this.#asked.delete(toKey(call.topic))
      }
    }
  }

  /** Goes on where the last leading tab has stopped. Without an argument, starts anew. */
  reset(handover: Partial<Handover> = {}): void {
    this.#init.refusals.restore(handover)
    this.#callIds = new Set(handover.callIds)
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
    const round: Round = { signal, startedAtMs: monotonicNow(), isOutdated: false }
    const mayConnect = nodes.current === undefined || refusals.dueInMs <= 0
    if (mayConnect) {
      others.callRoll()
      await delay(GATHER_MS, signal)
    }
    const isThorough = mayConnect || this.hasNewNode
    this.hasNewNode = false
    const asked = [...this.#asked.values()]
    const own = { ...thisTab, connect: () => this.#connectHere(thisTab, round, asked.length > 0) }
    const attempt = new Attempt({ ...this.#init, own, asked, signal })
    if (isThorough) {
      await attempt.checkNodeInUse()
    }
    await attempt.trySpares([own, ...this.#reachOthers(true, round)], refusals.takeNew(isThorough))
    if (mayConnect) {
      this.#asked.clear()
      await attempt.tryConnecting(this.#takeTurns(own, round))
      this.#asked.forEach((topic) => this.#allow(topic)) // A login in the meantime has earned an attempt of its own.
    }
    if (attempt.hasHelped) {
      refusals.noteRenewal()
    }
    if (isThorough && attempt.successor === undefined && others.list(false).length > 0) {
      pingSubscriptions(nodes.current)
    }
    if (attempt.successor !== undefined) {
      await this.#handOver(attempt.successor, signal)
    } else if (nodes.spare !== undefined && nodes.spare.peerId === nodes.current?.peerId) {
      nodes.useLatest() // Service nodes prefer the newest connection of a peer id.
    }
  }

  #allow(topic: Topic): void {
    this.#init.pushes.repeat()
    this.#init.refusals.noteSynced(topic)
  }

  /** The leading tab comes first, so that the lead stays where it is. Without a node, its `connect` has just failed. */
  *#takeTurns(own: TabMethods, round: Round): Generator<TabMethods> {
    const { current, stall } = this.#init.nodes
    const others = this.#reachOthers(false, round)
    const all = stall === undefined ? [own, ...others] : [...others, own]
    for (const tab of current === undefined ? others : all) {
      if (!round.isOutdated) {
        yield tab
      }
    }
  }

  /** The tab that has called `synced` comes first. */
  #reachOthers(mustHaveSpare: boolean, round: Round): TabMethods[] {
    const { others } = this.#init
    const rank = (id: string): number => (id === this.#lastSync?.tab ? 0 : 1)
    return others
      .list(mustHaveSpare)
      .sort((a, b) => rank(a) - rank(b))
      .map((id) => others.reach(id, round))
      .map((tab) => ({ ...tab, connect: () => this.#connectThere(tab, round) }))
  }

  /** An app may call `synced` more often than its `connect` returns. So a call that follows one is not replaced soon. */
  async #connectHere(tab: TabMethods, round: Round, isAsked: boolean): Connecting {
    try {
      return await this.#connect(tab, round, isAsked ? STALLED_MS : 0)
    } finally {
      if (round.isOutdated) {
        this.#init.nodes.noteStall()
      }
    }
  }

  async #connectThere(tab: TabMethods, round: Round): Connecting {
    const cancel = after(STALLED_MS, () => {
      this.stall = new ConnectionError('the channel is still waiting for connect() in another tab')
      this.#init.notify()
    })
    try {
      return await this.#connect(tab, round, 0)
    } finally {
      cancel()
      this.stall = undefined
    }
  }

  /** @param minMs - how long to wait even if the app calls `synced` meanwhile */
  async #connect(tab: TabMethods, round: Round, minMs: number): Connecting {
    const { refusals } = this.#init
    const { syncedAtMs } = refusals
    const waiting = Deadline.start('connect', { signal: round.signal }, CONNECT_TIMEOUT_MS)
    const endAfterLogin = async (): Promise<void> => {
      await delay(minMs, waiting)
      await until(this.#init, () => refusals.syncedAtMs !== syncedAtMs, waiting)
      await delay(AFTER_LOGIN_MS, waiting)
      round.isOutdated = true
      waiting.abort(new TimeoutError('connect', AFTER_LOGIN_MS))
    }
    endAfterLogin().catch(() => {}) // The wait is over.
    return await waiting.run(() => tab.connect()).finally(() => waiting.abort())
  }

  /** Resolves only if the other tab has not taken the lead. */
  async #handOver(successor: TabMethods, signal: AbortSignal): Promise<void> {
    const { refusals } = this.#init
    const handover = {
      ...refusals.save(),
      callIds: [...this.#callIds]
    }
    await successor.lead(handover).then(
      () => delay(HANDOVER_MS, signal),
      () => signal.throwIfAborted()
    )
    this.hasNewNode = true // What that tab's node was admitted for is still refused here.
  }
}
