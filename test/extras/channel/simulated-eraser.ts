import type { Channel } from 'waku-light/channel'
import { hasErrorCode } from 'waku-light/errors'
import type { Random } from '../../fuzz/random.ts'
import { collect } from '../../helpers/collect.ts'
import type { Browser, Tab } from './simulated-browser.ts'
import type { Network } from './simulated-network.ts'

/** Removes and cancels messages, and remembers what it was promised. */
export class Eraser {
  /** Texts that a browser may lack, even if the call has not ended. */
  readonly touched = new Set<string>()
  readonly #removed: [Browser, string][] = []
  readonly #cancelled: string[] = []
  readonly #random: Random
  readonly #problem: (text: string) => void

  constructor(random: Random, problem: (text: string) => void) {
    this.#random = random
    this.#problem = problem
  }

  /** Returns what it does. */
  act(tab: Tab, channel: Channel<string>): string {
    const unsent = channel.messages.filter(({ status = 'stored' }) => status !== 'stored')
    const message = this.#random.pick(unsent.length > 0 ? unsent : channel.messages)
    if (message === undefined) {
      return 'has nothing to remove'
    }
    const { id, data } = message
    const cancels = unsent.length > 0 && this.#random.chance(0.6)
    const run = async (): Promise<void> => {
      if (!cancels) {
        await channel.remove(id)
        this.#removed.push([tab.browser, data])
      } else if ((await channel.cancel(id)) === 'cancelled') {
        this.#cancelled.push(data)
      }
    }
    this.touched.add(data)
    tab
      .run(run)
      .catch(
        (error) =>
          hasErrorCode(error, 'ERR_CLOSED', 'ERR_STORAGE_FULL') ||
          this.#problem(`removing: ${String(error)}`)
      )
    return `${cancels ? 'cancels' : 'removes'} ${data}`
  }

  async check(browser: Browser, shown: readonly string[], network: Network): Promise<void> {
    const stored = (await collect(browser.archive.walk())).map(({ payload }) =>
      new TextDecoder().decode(payload)
    )
    for (const [owner, text] of this.#removed) {
      if (owner === browser && [...shown, ...stored].includes(text)) {
        this.#problem(`${browser.name} has ${text} after removing it`)
      }
    }
    for (const text of this.#cancelled) {
      if (network.fates.has(text) || shown.includes(text)) {
        this.#problem(`${text} is there, although it was cancelled`)
      }
    }
  }
}
