import { after, monotonicNow, wallNow } from '../../../base/lib/async/clock.ts'
import { Deadline, delay } from '../../../base/lib/async/deadline.ts'
import { createRequestId } from '../../../base/lib/bytes.ts'
import { ConnectionError } from '../../../errors.ts'
import { toError } from './tab-errors.ts'
import type { TabGroup } from './tab-group.ts'
import type { TabMessage, TabMethods } from './tab-messages.ts'

/** A tab that does not answer in this time has gone, or is frozen. The timers of a hidden tab fire once a second. */
const ROLL_CALL_MS = 1_500
/** The same for a tab that has answered during this attempt, and may be busy with it. */
const BUSY_MS = 5_000

interface OtherTab {
  hasSpare: boolean
  heardAtMs: number
  /** When it got the first roll call that it has not answered. */
  calledAtMs: number
}

/** The attempt for which the leading tab asks. */
export interface Asking {
  readonly startedAtMs: number
  readonly signal: AbortSignal
}

export interface OtherTabsInit {
  readonly tabs: TabGroup
  /** What this tab does for the leading one. */
  readonly own: TabMethods
  readonly hasSpare: () => boolean
  /** Called when another tab has a new node. */
  readonly onNode: () => void
}

/** Lets the leading tab ask each of the others for a node. */
export class OtherTabs {
  /** Identifies this tab. */
  readonly id: string = createRequestId()
  readonly #init: OtherTabsInit
  readonly #all = new Map<string, OtherTab>()
  #leader: string | undefined

  constructor(init: OtherTabsInit) {
    this.#init = init
    init.tabs.messages.add((message) => this.#receive(message))
  }

  /** Returns the ids of the other tabs. Some of them may have gone. */
  list(mustHaveSpare: boolean): string[] {
    return [...this.#all].filter(([, { hasSpare }]) => hasSpare || !mustHaveSpare).map(([id]) => id)
  }

  /** Tells the leading tab about this one. */
  announce(hasNewNode: boolean): void {
    const { tabs, hasSpare } = this.#init
    if (!tabs.isLeading) {
      tabs.emit({ type: 'tab', tab: this.id, hasSpare: hasSpare(), hasNewNode })
    }
  }

  /** Asks all tabs to show that they are there, so that one wait is enough for all that have gone. */
  callRoll(): void {
    for (const tab of this.#all.values()) {
      tab.calledAtMs = Math.min(tab.calledAtMs, monotonicNow())
    }
    this.#init.tabs.emit({ type: 'roll-call' })
  }

  /** Returns the methods of another tab for one attempt. They reject if it stops answering. */
  reach(tab: string, attempt: Asking): TabMethods {
    const toMethod =
      (method: keyof TabMethods) =>
      (argument?: unknown): Promise<never> =>
        this.#ask(tab, method, argument, attempt) as Promise<never>
    return {
      spare: toMethod('spare'),
      connect: toMethod('connect'),
      read: toMethod('read'),
      push: toMethod('push'),
      lead: toMethod('lead')
    }
  }

  async #ask(
    tab: string,
    method: keyof TabMethods,
    argument: unknown,
    { signal, startedAtMs }: Asking
  ): Promise<unknown> {
    const { tabs } = this.#init
    const id = createRequestId()
    const { promise, resolve, reject } = Promise.withResolvers<unknown>()
    const remove = tabs.messages.add((message) => {
      if (message.type === 'result' && message.id === id) {
        resolve(message.error === undefined ? message.value : Promise.reject(message.error))
      }
    })
    const waiting = new Deadline([signal])
    try {
      return await waiting.run(() => {
        this.#watch(tab, startedAtMs, waiting).catch(reject)
        tabs.emit({
          type: 'request',
          leader: tabs.leader,
          tab,
          id,
          method,
          argument,
          sentAtMs: wallNow()
        })
        return promise
      })
    } finally {
      waiting.abort()
      remove()
    }
  }

  /** Rejects when a tab has stopped answering. */
  async #watch(id: string, startedAtMs: number, waiting: Deadline): Promise<never> {
    for (let tab = this.#all.get(id); tab !== undefined; tab = this.#all.get(id)) {
      this.callRoll()
      const { calledAtMs, heardAtMs } = tab
      const limitMs = heardAtMs >= startedAtMs ? BUSY_MS : ROLL_CALL_MS
      await delay(calledAtMs + limitMs - monotonicNow(), waiting)
      if (this.#all.get(id) === tab) {
        this.#all.delete(id)
      }
    }
    throw new ConnectionError('another tab stopped responding')
  }

  #receive(message: TabMessage): void {
    const { tabs, onNode } = this.#init
    if (tabs.leader !== this.#leader) {
      this.#leader = tabs.leader
      this.#all.clear()
      this.announce(false)
    }
    if (message.type === 'tab' && tabs.isLeading) {
      const { tab, hasSpare, hasNewNode } = message
      this.#all.set(tab, { hasSpare, heardAtMs: monotonicNow(), calledAtMs: Infinity })
      if (hasNewNode) {
        onNode()
      }
    } else if (message.type === 'roll-call' && !tabs.isLeading) {
      after(0, () => this.announce(false)) // A frozen tab still handles messages, but no timers.
    } else if (message.type === 'request' && message.tab === this.id) {
      const { id } = message
      this.#serve(message).then(
        (value) => tabs.emit({ type: 'result', id, value }),
        (error: unknown) => tabs.emit({ type: 'result', id, error: toError(error) })
      )
    }
  }

  async #serve({
    leader,
    method,
    argument,
    sentAtMs
  }: TabMessage & { type: 'request' }): Promise<unknown> {
    const { tabs, own } = this.#init
    const isStale = leader !== tabs.leader || wallNow() - sentAtMs > 2 * BUSY_MS // This tab was frozen.
    if (isStale || !tabs.canTakeOver) {
      throw new ConnectionError('the tab that received this request can no longer handle it')
    }
    return await own[method](argument as never)
  }
}
