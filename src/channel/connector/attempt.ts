import { isDenied } from '../../lib/verdict.ts'
import type { Access, TabMethods } from '../tabs/tab-messages.ts'
import type { Topic } from '../topics.ts'
import { isReady, type Nodes } from './nodes.ts'
import { type Failure, type Refusal, type Refusals, toAccess } from './refusals.ts'
import type { RefusedPush, RefusedPushes } from './refused-pushes.ts'
import { tryReading } from './trials.ts'

/** How many of the topics that are not refused are tried, to see whether a node can be used for them. */
const SAMPLE_SIZE = 10

export interface AttemptInit {
  readonly nodes: Nodes
  readonly refusals: Refusals
  readonly pushes: RefusedPushes
  /** The open topics of all tabs. */
  readonly topics: () => readonly Topic[]
  /** Ends the pauses of a topic for which the node in use is now admitted. */
  readonly resume: (topic: Topic) => void
  /** The leading tab. */
  readonly own: TabMethods
  /** The topics for which the app has just called `synced`. */
  readonly asked: readonly Topic[]
  readonly signal: AbortSignal
}

/**
 * One search of the leading tab for a node that is admitted. Tabs take turns, because a server may keep only the peer id that was
 * registered last.
 */
export class Attempt {
  /** Another tab that should lead. */
  successor: TabMethods | undefined
  /** Whether a node was admitted for something that had been refused. */
  hasHelped = false
  readonly #init: AttemptInit
  /** Whether a new node was admitted for anything, which shows that `connect` has done its job. */
  #isLoginWorking = false
  /** Whether a tab has given no node, or a node has got no answer. */
  #isIncomplete = false
  /** The refusals that the last new node could not be tried against, because no message was waiting. */
  #untried: readonly Refusal[] = []
  /** The last tab whose new node is a twin: it has the peer id of the one in use. */
  #twin: TabMethods | undefined

  constructor(init: AttemptInit) {
    this.#init = init
  }

  /** Finds out what the node in use is refused by now. The app may have registered it, or a `connect` may have displaced it. */
  async checkNodeInUse(): Promise<void> {
    const { refusals, resume } = this.#init
    const accesses = [...toReads(refusals.standing), ...this.#sampleWorking()]
    for (const [index, error] of (await this.#tryNodeInUse(accesses)).entries()) {
      const access = accesses[index] as Access
      // One node's denial ends the trial of a subscription, which another node may accept.
      if (error !== undefined && isDenied(error) && access.action === 'query') {
        refusals.note(access, error)
      } else if (error === undefined && refusals.isStanding(access)) {
        refusals.admit(access)
        resume(access)
        this.hasHelped = true
      }
    }
  }

  /** Tries the nodes that the tabs have already. */
  async trySpares(tabs: readonly TabMethods[], wanted: readonly Refusal[]): Promise<void> {
    for (const tab of tabs) {
      const standing = wanted.filter(({ access }) => this.#init.refusals.isStanding(access))
      if (this.#isOver(standing)) {
        return
      }
      await this.#tolerate(async () => {
        const spare = await tab.spare()
        if (spare !== undefined && !this.#isTwin(spare)) {
          await this.#judge(tab, toReads(standing), [], false)
        }
      })
    }
  }

  /** Lets the tabs call `connect`, until a node is admitted. */
  async tryConnecting(tabs: Iterable<TabMethods>): Promise<void> {
    const { refusals, own } = this.#init
    const isForAll = refusals.takeReconnection()
    let tried: readonly Refusal[] | undefined
    let hasNode = false
    this.#untried = []
    for (const tab of tabs) {
      if (this.#isOver(refusals.standing.filter(({ attempts }) => isForAll || attempts > 0))) {
        break
      }
      await this.#tolerate(async () => {
        const node = await tab.connect().finally(() => {
          tried ??= refusals.standing
        })
        hasNode = true
        const isTwin = this.#isTwin(node)
        this.#twin = isTwin ? tab : this.#twin
        const control = this.#sampleWorking().slice(0, 1)
        await this.#judge(tab, toReads(refusals.standing), control, isTwin)
        for (const refusal of refusals.standing) {
          refusal.isConfirmed ||= !this.#untried.includes(refusal)
        }
      })
    }
    const left = refusals.standing.filter((refusal) => tried?.includes(refusal))
    refusals.charge(left, hasNode ? this.#failure : 'no-node')
    refusals.suspend(this.#untried.filter(({ isNew, isConfirmed }) => !isNew && !isConfirmed))
    // Service nodes prefer the newest connection of a peer id.
    this.successor ??= this.#twin === own ? undefined : this.#twin
  }

  get #failure(): Failure {
    if (!this.#isLoginWorking) {
      return 'all-refused'
    }
    return this.#isIncomplete || this.successor !== undefined ? 'unclear' : 'forbidden'
  }

  /**
   * Tries the latest node of a tab, and moves to it if it does better than the one in use.
   *
   * @param control - requests that should pass. They also wait for the node's first connection
   */
  async #judge(
    tab: TabMethods,
    reads: readonly Access[],
    control: readonly Access[],
    isTwin: boolean
  ): Promise<void> {
    const { nodes, refusals, pushes, asked, own } = this.#init
    const { errors, isReady } = await tab.read([...reads, ...control])
    const admitted = reads.filter((_, index) => errors[index] === undefined)
    // Messages can wait for a move within this tab, but ephemeral ones would not survive one to another.
    const mayPush = isReady && (admitted.length === 0 || tab !== own)
    const pushed = await this.#tryPushes(tab, mayPush ? [...pushes.waiting] : [])
    this.#isLoginWorking ||= errors.includes(undefined)
    this.#isIncomplete ||= errors.some((error) => error !== undefined && !isDenied(error))

    const isAsked = admitted.some((one) => asked.some((topic) => isSameTopic(topic, one)))
    const helps = nodes.current === undefined ? isReady : admitted.length + pushed.length > 0
    if (helps && (isTwin || isAsked || !(await this.#wouldLoseRooms(tab)))) {
      admitted.forEach((access) => refusals.admit(access))
      refusals.suspend(this.#untried)
      this.#move(tab, admitted)
    }
    pushed.forEach(({ access }) => refusals.admit(access))
  }

  /** Returns the messages for which the node was admitted. */
  async #tryPushes(tab: TabMethods, waiting: readonly RefusedPush[]): Promise<RefusedPush[]> {
    const verdicts = await Promise.all(waiting.map((push) => push.tryAt(tab)))
    this.#isIncomplete ||= verdicts.includes(undefined)
    this.#untried = this.#init.refusals.standing.filter(
      ({ access }) =>
        access.action === 'push' && !waiting.some((push) => isSameTopic(push.access, access))
    )
    return waiting.filter((_, index) => verdicts[index])
  }

  #move(tab: TabMethods, admitted: readonly Access[]): void {
    const { nodes, refusals, resume, own, signal } = this.#init
    signal.throwIfAborted()
    refusals.takeReconnection()
    this.hasHelped = true
    if (tab !== own) {
      this.successor = tab
    } else if (nodes.spare !== undefined) {
      nodes.useLatest()
    } else {
      admitted.forEach(resume) // `connect` has registered the node in use.
    }
  }

  /** Tabs may be logged in as different users. They must not take each other's rooms away in turn. */
  async #wouldLoseRooms(tab: TabMethods): Promise<boolean> {
    const sample = this.#sampleWorking()
    const { errors } = await tab.read(sample)
    const lost = sample.filter((_, index) => isDenied(errors[index]))
    return (await this.#tryNodeInUse(lost)).includes(undefined)
  }

  /** Returns no results if there is no connection. */
  async #tryNodeInUse(accesses: readonly Access[]): Promise<readonly (Error | undefined)[]> {
    const { nodes, signal } = this.#init
    const node = nodes.current
    return node && isReady(node) ? (await tryReading(node, accesses, signal, true)).errors : []
  }

  #sampleWorking(): Access[] {
    const { topics, asked, refusals } = this.#init
    return (topics().length > 0 ? topics() : asked)
      .map((topic) => toAccess('query', topic))
      .filter((access) => !refusals.isStanding(access))
      .slice(0, SAMPLE_SIZE)
  }

  #isTwin({ peerId }: { readonly peerId: string }): boolean {
    return peerId === this.#init.nodes.current?.peerId
  }

  #isOver(standing: readonly Refusal[]): boolean {
    const isFine = standing.length === 0 && this.#init.nodes.current !== undefined
    return isFine || this.successor !== undefined
  }

  /** Goes on if `connect` fails in a tab, or the tab has gone. */
  async #tolerate(step: () => Promise<void>): Promise<void> {
    await step().catch(() => {
      this.#isIncomplete = true
    })
    this.#init.signal.throwIfAborted()
  }
}

function toReads(refusals: readonly Refusal[]): Access[] {
  return refusals.map(({ access }) => access).filter(({ action }) => action !== 'push')
}

function isSameTopic(a: Topic, b: Topic): boolean {
  return a.contentTopic === b.contentTopic
}
