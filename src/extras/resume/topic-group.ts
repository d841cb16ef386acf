import { Pauses } from '../../base/lib/async/backoff.ts'
import { Semaphore } from '../../base/lib/async/concurrency.ts'
import { onOnline } from '../../base/lib/listeners.ts'
import type { PeerFailure } from '../../errors.ts'
import { compareTails, type ListedKey, toBatches } from './comparing.ts'
import { type StoreContext, toBackground } from './context.ts'
import { compareOwed, compareUnsettled, repeatUnverified, settle, verify } from './cross-check.ts'
import type { FollowedTopic } from './followed-topic.ts'
import { catchUp, fillGaps, needsFilling, readOlder } from './reading.ts'
import type { Scope } from './scope.ts'
import { type NodeRequest, StoreNodes, toPeerError } from './store-nodes.ts'

/** Time before the work on older messages is retried after a node has failed. */
const RETRY_MS = 60_000
/** Time between two searches for late messages. */
const SETTLE_MS = 1_800_000
const MAX_SETTLE_RETRIES = 10
/** logos-delivery syncs its store every five minutes. */
const REPEAT_MS = 300_000

/** Decides when the store nodes are asked about some topics of one shard, which share their requests. */
export class TopicGroup {
  readonly topics = new Set<FollowedTopic>()
  readonly #context: StoreContext
  readonly #background: StoreContext
  readonly #latest: Pauses
  readonly #older: Pauses
  // Calls do the same work as the loops, and take turns with them so that nothing is read twice.
  readonly #updating = new Semaphore(1, Infinity)
  readonly #filling = new Semaphore(1, Infinity)
  readonly #verifying = new Semaphore(1, Infinity)
  /** The calls of `readOlder` for which filling gaps has to give up its turn. */
  #olderReads = 0
  /** Rotates the nodes, so that a message that one of them lacks is found soon. */
  #turn = 0

  /** @param onForbidden - called when a node forbids one of the topics */
  constructor(context: Omit<StoreContext, 'nodes'>, onForbidden?: () => void) {
    const sample = (): Scope | undefined => [...this.topics][0]?.scope
    this.#context = {
      ...context,
      nodes: new StoreNodes(context.node, context.settings, { sample, onForbidden })
    }
    this.#background = toBackground(this.#context)
    this.#latest = new Pauses(context.settings)
    this.#older = new Pauses(context.settings)
  }

  /** Starts {@link TopicGroup.verify} for nobody to wait for. If it fails, the loop for older messages tries again. */
  verifyLater(signal: AbortSignal): void {
    this.verify(signal, this.#background).catch(() => {})
  }

  /** Compares the newest messages now. */
  wake(): void {
    this.#latest.wake()
  }

  /**
   * Keeps the topics complete until the signal is aborted.
   *
   * @param gather - waits before a comparison for topics that are about to join it
   */
  async follow(signal: AbortSignal, gather?: () => Promise<void>): Promise<void> {
    const { node, nodes } = this.#context
    onOnline(() => this.wake(), signal)
    const removeListener = node?.onConnectionChange?.(({ connected, peerId }) => {
      if (connected) {
        nodes.refusals.delete(peerId)
        this.wake()
      } else if (node.connectedPeers?.length === 0) {
        this.topics.forEach((topic) => topic.reportUnreachable())
      }
    })
    try {
      await Promise.all([this.#followLatest(signal, gather), this.#followOlder(signal)])
    } finally {
      removeListener?.()
    }
  }

  /** Reads everything that was missed. */
  async runOnce(signal: AbortSignal): Promise<void> {
    const { nodes } = this.#context
    nodes.refusals.clear()
    const scopes = [...this.topics].map(({ scope }) => scope)
    await this.#catchUp(scopes, signal)
    await this.#fillGaps(scopes, signal)
    nodes.lastChance = new Map()
    try {
      await this.verify(signal)
      await settle(this.#context, scopes, 'last', signal).catch((error) =>
        toPeerError(error, signal)
      )
    } finally {
      nodes.lastChance = undefined
    }
  }

  /** Fetches what any reachable node has now. Returns whether all nodes have answered. */
  async sync(scopes: readonly Scope[], signal: AbortSignal): Promise<boolean> {
    const { refusals } = this.#context.nodes
    const wasRefused = refusals.size > 0 // The app may have logged in since.
    refusals.clear()
    await this.#update(signal, (topic) => topic.isBehind || wasRefused || !!topic.state.error)
    await this.#load(scopes, signal)
    await this.#fillGaps(scopes, signal)
    const [, haveAllAnswered] = await Promise.all([
      this.verify(signal),
      compareUnsettled(this.#context, scopes, signal)
    ])
    return haveAllAnswered
  }

  /** Fetches what the first two listed nodes still owe. Returns the failure of the first one. */
  confirm(scope: Scope, patienceMs: number, signal: AbortSignal): Promise<PeerFailure | undefined> {
    const context = this.#context
    return context.nodes.askListed((one) => compareOwed(context, scope, one), patienceMs, signal)
  }

  /** Reads the newest page of the scopes that were never read, or waits while the loop does. Returns those scopes. */
  async readFirst(scopes: readonly Scope[], signal: AbortSignal): Promise<readonly Scope[]> {
    await this.#load(scopes, signal)
    const unread = scopes.filter(({ coverage, isEmpty }) => coverage === undefined && !isEmpty)
    if (unread.length > 0) {
      await this.#update(signal, ({ scope }) => unread.includes(scope) && !scope.newest)
    }
    return unread
  }

  /** Reads a number of older messages for each scope, from one node. */
  async readOlder(counts: ReadonlyMap<Scope, number>, signal: AbortSignal): Promise<void> {
    const scopes = [...counts.keys()]
    await this.#load(scopes, signal)
    const read = (inner: AbortSignal): Promise<void> =>
      this.#askAny((request) => readOlder(this.#context, counts, request), inner)
    if (!scopes.some(needsFilling)) {
      return await read(signal)
    }
    this.#olderReads++
    await this.#filling.run((turn) => read(turn.signal), signal).finally(() => this.#olderReads--)
  }

  /** Resolves when every node has been asked about what was read from one. */
  async verify(signal: AbortSignal, context = this.#context): Promise<void> {
    const scopes = [...this.topics].map(({ scope }) => scope)
    // A walk that runs at the same time may add ranges. The limit keeps a long one from holding the caller up.
    for (let round = 0; round < 3 && scopes.some(({ untried }) => untried.length > 0); round++) {
      await this.#verifying.run((turn) => verify(context, scopes, 'first', turn.signal), signal)
    }
  }

  async #followLatest(signal: AbortSignal, gather?: () => Promise<void>): Promise<never> {
    const { intervalMs, pollIntervalMs } = this.#context.settings
    for (let failures = 0; ;) {
      await gather?.()
      const { waking } = this.#latest
      let pauseMs: number
      try {
        await this.#update(signal, () => true)
        failures = 0
        pauseMs = [...this.topics].every(({ isLive }) => isLive) ? intervalMs : pollIntervalMs
        this.verifyLater(signal)
      } catch (error) {
        this.#tolerate(error, signal)
        pauseMs = this.#latest.backoffMs(failures++)
        this.topics.forEach((topic) => topic.reportUnreachable(error as Error))
      }
      if (await this.#latest.wait(pauseMs, waking, signal)) {
        this.#older.wake() // A node that has failed may be back.
      }
    }
  }

  /** Fills gaps, asks nodes again that have failed, and settles ranges in which no message can still arrive late. */
  async #followOlder(signal: AbortSignal): Promise<never> {
    const context = this.#background
    const { monotonicNow } = context.settings
    const tolerate = (error: unknown): false => this.#tolerate(error, signal)
    const settled = new WeakSet<Scope>()
    let { waking } = this.#older
    let settleAtMs = -Infinity
    let repeatAtMs = monotonicNow() + REPEAT_MS
    for (let retries = 0; ;) {
      const isWoken = await this.#older.wait(RETRY_MS, waking, signal)
      waking = this.#older.waking
      const scopes = [...this.topics].filter(({ isBehind }) => !isBehind).map(({ scope }) => scope)
      for (const scope of scopes.filter(({ needsRecount }) => needsRecount && !isWoken)) {
        scope.needsRecount = false
        scope.reachedLimit = undefined
      }
      // A long backlog is settled at once, because retention remembers each of its messages until then.
      scopes.forEach((scope) => scope.backlog && needsFilling(scope) && settled.delete(scope))
      await this.#fillGaps(scopes, signal).catch(tolerate)
      await this.verify(signal, context).catch(tolerate)
      await verify(context, scopes, 'again', signal).catch(tolerate)
      if (monotonicNow() >= repeatAtMs) {
        await repeatUnverified(context, scopes, signal).then(() => {
          repeatAtMs = monotonicNow() + REPEAT_MS
        }, tolerate)
      }
      const isDue = monotonicNow() >= settleAtMs
      const due = scopes.filter((scope) => isDue || !settled.has(scope))
      if (due.length > 0) {
        const attempt = retries < MAX_SETTLE_RETRIES ? 'again' : 'last'
        if ((await settle(context, due, attempt, signal).catch(tolerate)) || attempt === 'last') {
          due.forEach((scope) => settled.add(scope))
          settleAtMs = isDue ? monotonicNow() + SETTLE_MS : settleAtMs
          retries = 0
        } else {
          retries += Number(!isWoken)
        }
      }
    }
  }

  /** Gets the newest messages of some topics from one node. */
  async #update(signal: AbortSignal, isWanted: (topic: FollowedTopic) => boolean): Promise<void> {
    const context = this.#context
    const check = async (
      topics: readonly FollowedTopic[],
      ask: () => Promise<readonly ListedKey[]>
    ): Promise<void> => {
      const began = topics.map((topic) => [topic, topic.interruptions] as const)
      const listed = await ask()
      signal.throwIfAborted()
      context.skew.confirm(listed)
      context.node?.servicePeers.newestStored?.note(listed)
      for (const [topic, interruptions] of began) {
        topic.reportChecked(listed, interruptions, signal)
      }
    }
    const update = async (inner: AbortSignal): Promise<void> => {
      const topics = [...this.topics].filter(isWanted)
      const behind = topics.filter(({ isBehind }) => isBehind)
      const current = topics.filter((topic) => !behind.includes(topic))
      if (behind.length > 0) {
        const scopes = behind.map(({ scope }) => scope)
        await check(behind, () => this.#catchUp(scopes, inner).then(() => []))
        this.#older.wake()
      }
      for (const tails of toBatches(current.map(({ scope }) => scope.recent))) {
        const batch = current.filter((topic) => tails.some(({ scope }) => scope === topic.scope))
        const absent = batch.filter(({ wasAbsent }) => wasAbsent).map(({ scope }) => scope.tail)
        const asking = absent.length > 0 ? context : this.#background
        await check(batch, () =>
          this.#askAny((request) => compareTails(asking, tails, absent, request), inner)
        )
      }
    }
    await this.#updating.run((turn) => update(turn.signal), signal)
  }

  async #catchUp(scopes: readonly Scope[], signal: AbortSignal): Promise<void> {
    await this.#load(scopes, signal)
    for (const scope of scopes) {
      scope.comparedBefore = scope.compared
    }
    await this.#askAny((request) => catchUp(this.#context, scopes, request), signal)
  }

  async #fillGaps(scopes: readonly Scope[], signal: AbortSignal): Promise<void> {
    const mustYield = (): boolean => this.#olderReads > 0
    for (let isFirst = true; scopes.some(needsFilling); isFirst = false) {
      const fill = (request: NodeRequest): Promise<void> =>
        fillGaps(this.#context, scopes, request, isFirst, mustYield)
      await this.#filling.run((turn) => this.#askAny(fill, turn.signal), signal)
    }
  }

  async #load(scopes: readonly Scope[], signal: AbortSignal): Promise<void> {
    await Promise.all(scopes.map((scope) => this.#context.updater.load(scope, signal)))
  }

  #askAny<T>(ask: (request: NodeRequest) => Promise<T>, signal: AbortSignal): Promise<T> {
    return this.#context.nodes.askAny(this.#turn++, ask, signal)
  }

  /** Throws the error unless trying again can help. */
  #tolerate(error: unknown, signal: AbortSignal): false {
    signal.throwIfAborted()
    if (this.#context.isFatal(error)) {
      throw error
    }
    return false
  }
}
