import { delay } from '../../../base/lib/async/deadline.ts'
import type { TabLocks } from '../../lib/locks.ts'
import type { Need } from '../topics.ts'

type SharedNeed = Need & { readonly maxMessageBytes?: number }

/** The topics of the channels that are open in any tab. Each channel holds a lock, which the browser releases when the tab closes. */
export class OpenTopics {
  /** The highest `maxMessageBytes` of the channels of this tab, and of those that were listed. */
  maxMessageBytes = 0
  readonly #prefix: string
  readonly #locks: TabLocks | undefined
  readonly #onChange: () => void
  readonly #own = new Set<Need>()

  /** Lists only the topics of this tab if there are no locks. Calls `onChange` once other tabs can see a change by this one. */
  constructor(scope: string, locks: TabLocks | undefined, onChange: () => void) {
    this.#prefix = `${scope}/open/`
    this.#locks = locks
    this.#onChange = onChange
  }

  /** Raises {@link OpenTopics.maxMessageBytes}. Other tabs learn it with the next topic. */
  allow(bytes = 0): void {
    this.maxMessageBytes = Math.max(this.maxMessageBytes, Math.min(bytes, Number.MAX_SAFE_INTEGER))
  }

  /** Adds a topic until the signal is aborted. */
  add(need: Need, signal: AbortSignal): void {
    const ended = delay(Infinity, signal).catch(() => {
      this.#own.delete(need)
      this.#onChange()
    })
    const shared: SharedNeed = { ...need, maxMessageBytes: this.maxMessageBytes }
    this.#own.add(need)
    this.#onChange()
    this.#locks
      ?.request(this.#prefix + JSON.stringify(shared), { mode: 'shared' }, async () => {
        this.#onChange()
        await ended
      })
      .then(this.#onChange, () => {})
  }

  /** Whether a lock stands for an open topic. */
  isLock(name = ''): boolean {
    return name.startsWith(`${this.#prefix}{`)
  }

  /** May list a topic several times. */
  async list(): Promise<Need[]> {
    const { held = [] } = (await this.#locks?.query().catch(() => undefined)) ?? {}
    const others = held
      .map(({ name = '' }) => name)
      .filter((name) => this.isLock(name))
      .map((name) => JSON.parse(name.slice(this.#prefix.length)) as SharedNeed)
    others.forEach((need) => this.allow(need.maxMessageBytes))
    return [...this.#own, ...others]
  }
}
