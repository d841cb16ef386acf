import { isDenied } from '../../lib/verdict.ts'
import type { TabGroup } from '../tabs/tab-group.ts'
import type { LeaderState, TabMethods } from '../tabs/tab-messages.ts'
import { fromKey, type Topic, toKey } from '../topics.ts'
import { toAccess } from './refusals.ts'

/** A tab of an earlier release cannot be asked for a node. After its `synced`, it takes over by itself if our `connect` fails. */
export const EARLIER_TAKEOVER_MS = 2_000

/** Earlier releases do not say whether their node is connected. Without a node, they have no status for any topic. */
export function isLeaderConnected({ isConnected, topics }: LeaderState): boolean {
  return isConnected ?? Object.values(topics).some((topic) => topic && topic.status !== 'offline')
}

/** Stands in for a leading tab of an earlier release, which calls `connect` again only after `synced`, and asks no other tab. */
export class EarlierLeader {
  /** This tab's last attempt to do better. Results in true if it has taken the lead. Never rejects. */
  takingOver: Promise<boolean> | undefined
  readonly #tabs: TabGroup
  readonly #own: TabMethods
  readonly #ended: AbortSignal
  /** The topics of the calls of `synced` since that attempt, and the last failure of the leader's `connect` before them. */
  readonly #asked = new Map<string, Topic>()
  #failureId: string | undefined
  #mayHaveDisplaced = false

  constructor(tabs: TabGroup, own: TabMethods, ended: AbortSignal) {
    this.#tabs = tabs
    this.#own = own
    this.#ended = ended
    tabs.onChange(() => this.#check())
  }

  noteSynced(topic: Topic): void {
    this.#asked.set(toKey(topic), topic)
    this.#failureId = this.#tabs.state.connectFailureId
    this.takingOver = undefined
  }

  /** Notes that this tab has registered a peer id which it does not use. */
  noteRetired(): void {
    this.#mayHaveDisplaced = true
    this.#check()
  }

  #check(): void {
    const tabs = this.#tabs
    const { isRenewing, connectFailureId, topics } = tabs.state
    if (isRenewing !== undefined || !tabs.canTakeOver) {
      return
    }
    const denied = Object.keys(topics)
      .filter((key) => isDenied(topics[key]?.error))
      .map(fromKey)
    if (this.#asked.size > 0 && connectFailureId && connectFailureId !== this.#failureId) {
      this.takingOver = this.#takeOver([...this.#asked.values(), ...denied]).catch(() => false)
      this.#asked.clear()
    } else if (this.#mayHaveDisplaced && denied[0] !== undefined) {
      this.#mayHaveDisplaced = false
      tabs.call({ name: 'sync', topic: denied[0] }, this.#ended).catch(() => {}) // Its status has the error.
    }
  }

  /** One admitted topic is enough, since others may stay forbidden. A node with the leader's peer id gets its pushes anyway. */
  async #takeOver(topics: readonly Topic[]): Promise<boolean> {
    const own = this.#own
    const queries = topics.map((topic) => toAccess('query', topic))
    const isAdmitted = async (): Promise<boolean> =>
      (await own.read(queries)).errors.includes(undefined)
    const isBetter =
      ((await own.spare()) !== undefined && (await isAdmitted())) ||
      (await own.connect()).peerId === this.#tabs.state.peerId ||
      (await isAdmitted())
    if (isBetter) {
      await own.lead({ allowances: [], renewals: 0, syncedAgoMs: 0, callIds: [] })
    }
    return isBetter
  }
}
