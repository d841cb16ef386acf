import { type Changing, Deadline, until } from '../../../base/lib/async/deadline.ts'
import { isDenied } from '../../../base/lib/verdict.ts'
import type { Access, TabMethods } from '../tabs/tab-messages.ts'
import type { Topic } from '../topics.ts'
import { isReady, type Nodes } from './nodes.ts'
import { type Cause, type Refusal, type Refusals, toAccess } from './refusals.ts'
import type { RefusedPush, RefusedPushes } from './refused-pushes.ts'
import type { Outcome, Schedule } from './schedule.ts'
import { tryReading } from './trials.ts'

/** What the service nodes have said to some requests. Those without an answer are in neither list. */
interface Answers {
  readonly admitted: Access[]
  readonly denied: Access[]
}

export interface AttemptInit extends Changing {
  readonly nodes: Nodes
  readonly refusals: Refusals
  readonly schedule: Schedule
  readonly pushes: RefusedPushes
  /** The open topics of all tabs. */
  readonly topics: () => readonly Topic[]
  /** Ends the pauses of topics for which the node in use may be admitted now. */
  readonly resume: (topic: Topic) => void
  /** The leading tab, with its latest node. */
  readonly own: TabMethods
  /** The same with the node in use. */
  readonly inUse: TabMethods
  /** The topics for which the app has just called `synced`. */
  readonly asked: readonly Topic[]
  readonly signal: AbortSignal
  /** Aborted when the session ends. */
  readonly ended: AbortSignal
}

/**
 * One search of the leading tab for a node that is admitted. Tabs take turns, because a server may keep only the peer id that was
 * registered last.
 */
export class Attempt {
  /** Another tab that should lead. */
  successor: TabMethods | undefined
  readonly #init: AttemptInit
  /** The nodes that `connect` has returned in this attempt, and what they were refused. */
  readonly #fresh = new Map<TabMethods, Access[]>()
  #hasHelped = false

  constructor(init: AttemptInit) {
    this.#init = init
  }

  get isOver(): boolean {
    const { refusals, nodes } = this.#init
    const isFine = refusals.standing.length === 0 && nodes.current !== undefined
    return isFine || this.successor !== undefined
  }

  /** The app may have registered the node in use, or a `connect` may have displaced it. A waiting message goes ahead of this. */
  async checkNodeInUse(): Promise<void> {
    const { refusals, pushes, inUse } = this.#init
    const picked = this.#pickRefused()
    const accesses = [...picked, ...this.#listWorking().slice(0, 1)]
    const checking = this.#tryNodeInUse(accesses).then((answers) => {
      if (answers.admitted.some((access) => picked.includes(access))) {
        this.#move(inUse, answers)
      }
      answers.admitted.forEach((access) => refusals.admit(access))
    })
    await this.#unless(() => pushes.waiting.size > 0, checking)
  }

  /** Tries the nodes that the tabs have already. */
  async trySpares(tabs: readonly TabMethods[]): Promise<void> {
    for (const tab of tabs) {
      const spare = this.isOver ? undefined : await this.#tolerate(tab.spare())
      if (spare !== undefined && spare.peerId !== this.#init.nodes.current?.peerId) {
        await this.#tolerate(this.#judge(tab, this.#pickRefused(), false))
      }
    }
  }

  /** Lets the tabs call `connect`, until a node is admitted. */
  async tryConnecting(tabs: Iterable<TabMethods>, isRetry: boolean): Promise<Outcome> {
    const { nodes, refusals, own, inUse } = this.#init
    // A retry leaves some tabs out, so what is refused meanwhile still gets an attempt of its own.
    let causes = isRetry ? new Set<Cause>() : undefined
    let hasThrown = false
    let picked: Access[] = []
    this.#hasHelped = false
    for (const tab of tabs) {
      const node = await this.#tolerate(tab.connect())
      causes ??= refusals.takeCauses()
      hasThrown ||= node === undefined
      if (node !== undefined) {
        // Permissions and subscriptions belong to the peer id. So another tab's twin does no better, and its trials would end ours.
        const isOwnSpare = tab === own && nodes.spare !== undefined
        const candidate = node.peerId === nodes.current?.peerId && !isOwnSpare ? inUse : tab
        this.#fresh.set(candidate, [])
        picked = picked.some((one) => refusals.isStanding(one)) ? picked : this.#pickRefused()
        await this.#tolerate(this.#judge(candidate, picked, true))
      }
      if (this.isOver) {
        break
      }
    }
    // The topic that was picked may be forbidden while others are not. So each of those gets one try.
    const untried = refusals.reads.filter(this.#isUntried).map(({ access }) => access)
    const rest = new Set([...picked, ...untried])
    for (const [candidate, denied] of this.#fresh) {
      const reads = [...rest].filter((access) => !denied.includes(access))
      if (reads.length > 0 && !this.#hasHelped) {
        await this.#tolerate(this.#judge(candidate, reads, false))
      }
    }
    causes ??= new Set()
    return { causes, hasThrown, hasReturned: this.#fresh.size > 0, hasHelped: this.#hasHelped }
  }

  /**
   * Tries a node with the waiting messages and then with some reads, and moves to it if it does better than the one in use.
   *
   * @param hasNextTab - whether a message that this node is refused too goes on to the `connect` of another tab
   */
  async #judge(node: TabMethods, reads: readonly Access[], hasNextTab: boolean): Promise<void> {
    const { nodes, refusals, schedule, pushes, asked, signal } = this.#init
    // A request also waits for a slow first connection. The next attempt would only replace the node with an equally slow one.
    const request = [...this.#listWorking(), ...reads].slice(0, 1)
    const isReady = (await node.read([])).isReady || (await node.read(request)).isReady
    const { admitted, denied }: Answers = { admitted: [], denied: this.#fresh.get(node) ?? [] }
    const record = (answers: Answers): void => {
      admitted.push(
        ...answers.admitted.filter((one) => one.action === 'push' || reads.includes(one))
      )
      denied.push(...answers.denied)
      refusals.isLockedOut &&= answers.admitted.length === 0
      refusals.confirm(this.#fresh.has(node) ? answers.denied : [])
    }
    const trials = new Map<RefusedPush, Promise<void>>()
    const sendWaiting = (): void => {
      for (const push of [...pushes.waiting].filter((one) => isReady && !trials.has(one))) {
        trials.set(
          push,
          push.tryAt(node).then((errors) => record(toAnswers([push.access], errors)))
        )
      }
    }
    // A rate limit can hold reads up for longer than a message waits.
    const isHeldUp = ({ isWritten, access }: RefusedPush): boolean => {
      const isOwed = schedule.isDue && refusals.get(access)?.causes.has('message') === true
      return isWritten && denied.includes(access) && (hasNextTab || isOwed)
    }
    const isDecided = (): boolean => admitted.length > 0 || [...pushes.waiting].some(isHeldUp)
    const stopSending = this.#init.onChange(sendWaiting)
    let isBetter = isReady && nodes.current === undefined
    try {
      sendWaiting()
      await Promise.all(trials.values())
      if (reads.length > 0 && !isDecided()) {
        const accesses = [...reads, ...this.#listWorking().slice(0, this.#fresh.has(node) ? 1 : 0)]
        record(
          toAnswers(accesses, (await this.#unless(isDecided, this.#read(node, accesses)))?.errors)
        )
        await Promise.all(trials.values())
      }
      const isAsked = admitted.some((one) => one.action !== 'push' && isAmong(one, asked))
      isBetter ||= isAsked || (admitted.length > 0 && !(await this.#wouldLoseRooms(node, admitted)))
    } finally {
      stopSending()
      await Promise.all(trials.values())
    }
    signal.throwIfAborted()
    if (isBetter) {
      this.#move(node, { admitted, denied })
    }
    admitted.forEach((access) => (isBetter || access.action === 'push') && refusals.admit(access))
  }

  /** A subscription of the node in use may get the denial of a request from before `connect`, so that one is asked twice. */
  async #read(node: TabMethods, accesses: readonly Access[]): ReturnType<TabMethods['read']> {
    const result = await node.read(accesses)
    const { denied } = toAnswers(accesses, result.errors)
    const again = denied.filter(({ action }) => action === 'subscribe' && node === this.#init.inUse)
    const second = again.length > 0 ? (await node.read(again)).errors : []
    const errors = accesses.map((access, index) =>
      again.includes(access) ? second[again.indexOf(access)] : result.errors[index]
    )
    return { ...result, errors }
  }

  /** Puts a node into use. The follower finds out about the topics that were not tried. */
  #move(node: TabMethods, { denied }: Answers): void {
    const { nodes, refusals, resume, own, inUse } = this.#init
    const hopeful = refusals.reads.filter(({ access }) => !denied.includes(access))
    const accesses = hopeful.map(({ access }) => access)
    this.#hasHelped = true
    refusals.suspend(hopeful)
    refusals.confirm(this.#fresh.has(node) ? accesses : [])
    if (node === inUse) {
      accesses.forEach(resume)
      // A subscription that still waits for a service node that is down asks the others again only if another one joins it.
      this.#tryNodeInUse(accesses.filter(({ action }) => action === 'subscribe')).catch(() => {})
    } else if (node === own) {
      nodes.useLatest()
    } else {
      this.successor = node
    }
  }

  /** Tabs may be logged in as different users, who share some rooms. They must not take each other's other rooms away in turn. */
  async #wouldLoseRooms(node: TabMethods, [won]: readonly Access[]): Promise<boolean> {
    const action = won?.action === 'subscribe' ? 'subscribe' : 'query'
    const { refusals, own, inUse } = this.#init
    // If this tab's own node wins a room that has never worked, its user may have changed too.
    const isSameUser =
      node === own && won !== undefined && (won.action === 'push' || refusals.get(won)?.hasWorked)
    const rooms =
      node === inUse ? [] : this.#listWorking(action).slice(0, isSameUser ? 1 : Infinity)
    if (rooms.length > 1 && (await this.#tryNodeInUse(rooms.slice(0, 1))).denied.length > 0) {
      return false // The session of the node in use has ended.
    }
    const { denied } = toAnswers(rooms, (await node.read(rooms)).errors)
    return (await this.#tryNodeInUse(denied)).admitted.length > 0
  }

  /** Returns no answers if there is no connection, or if the node is replaced meanwhile. */
  async #tryNodeInUse(accesses: readonly Access[]): Promise<Answers> {
    const { nodes, refusals, ended } = this.#init
    const node = nodes.current
    const result = node && isReady(node) ? await tryReading(node, accesses, ended, true) : undefined
    const errors = result && node === nodes.current ? result.errors : []
    for (const [index, access] of accesses.entries()) {
      // One node's denial ends the trial of a subscription, which another node may accept.
      if (isDenied(errors[index]) && access.action === 'query' && refusals.isOver(access)) {
        refusals.note(access, errors[index] as Error)
      }
    }
    return toAnswers(accesses, errors)
  }

  /** Returns the refused read that is most likely to work again, and the same among those that the app has asked for. */
  #pickRefused(): Access[] {
    const { refusals, asked } = this.#init
    const reads = refusals.reads.sort(
      (a, b) =>
        Number(this.#isUntried(b)) - Number(this.#isUntried(a)) ||
        Number(b.hasWorked) - Number(a.hasWorked) ||
        a.confirmedAtMs - b.confirmedAtMs ||
        Number(b.access.action === 'query') - Number(a.access.action === 'query')
    )
    const awaited = reads.find(({ access }) => isAmong(access, asked))
    return reads
      .filter((refusal, index) => index === 0 || refusal === awaited)
      .map(({ access }) => access)
  }

  /** Returns the reads that the node in use is not refused now. Those that may still be come last. */
  #listWorking(action: Access['action'] = 'query'): Access[] {
    const { topics, asked, refusals } = this.#init
    const rank = (access: Access): number => (refusals.get(access) ? 1 : 0)
    return (topics().length > 0 ? topics() : asked)
      .map((topic) => toAccess(action, topic))
      .filter((access) => !refusals.isStanding(access))
      .sort((a, b) => rank(a) - rank(b))
  }

  readonly #isUntried = ({ confirmedAtMs }: Refusal): boolean =>
    confirmedAtMs <= this.#init.refusals.changedAtMs

  /** Waits for a step, but only until a condition holds. */
  async #unless<T>(condition: () => boolean, step: Promise<T>): Promise<T | undefined> {
    const waiting = new Deadline([this.#init.signal])
    const holding = until(this.#init, condition, waiting).then(() => undefined)
    return await Promise.race([step, holding]).finally(() => waiting.abort())
  }

  /** Goes on if `connect` fails in a tab, or the tab has gone. */
  async #tolerate<T>(step: Promise<T>): Promise<T | undefined> {
    const result = await step.catch(() => undefined)
    this.#init.signal.throwIfAborted()
    return result
  }
}

function toAnswers(
  accesses: readonly Access[],
  errors: readonly (Error | undefined)[] = []
): Answers {
  return {
    admitted: accesses.filter((_, index) => index < errors.length && errors[index] === undefined),
    denied: accesses.filter((_, index) => isDenied(errors[index]))
  }
}

function isAmong({ contentTopic }: Topic, topics: readonly Topic[]): boolean {
  return topics.some((topic) => topic.contentTopic === contentTopic)
}
