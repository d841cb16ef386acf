import type { WakuMessage } from 'waku-light/message'
import type { Random } from '../../fuzz/random.ts'
import type { Network } from './simulated-network.ts'

/** No version of the app can read a text that starts with this. */
export const JUNK = 'junk'

/** Publishes copies of what others wrote, and junk. It has no key and no node of its own. */
export class Stranger {
  readonly #network: Network
  readonly #random: Random
  readonly #contentTopic: string
  #count = 0

  constructor(network: Network, random: Random, contentTopic: string) {
    this.#network = network
    this.#random = random
    this.#contentTopic = contentTopic
  }

  /** Does one thing, and says what. */
  async act(): Promise<string> {
    const name = this.#random.pick(Object.keys(this.#deeds))
    await this.#deeds[name]?.()
    return name
  }

  readonly #deeds: Record<string, () => unknown> = {
    'replays old messages unchanged': async () => {
      for (const message of this.#network.published.slice(0, 4)) {
        this.#network.replay(message)
        await new Promise((resolve) => setTimeout(resolve, 1_500))
      }
    },
    'copies a message with another timestamp': () => {
      const message = this.#pickIdentified()
      if (message !== undefined) {
        this.#publish(message, this.#random.pick([0, -18_000, 18_000, 3_600_000]))
      }
    },
    'forges the id of a message': () => {
      const { meta, payload } = this.#pickIdentified() ?? {}
      if (meta !== undefined && payload !== undefined) {
        this.#publish(
          { payload: Uint8Array.of(...meta.subarray(0, 20), ...payload), version: 1 },
          0
        )
      }
    },
    'sends junk': async () => {
      const aheadMs = this.#random.pick([0, -19_000, 19_000, 86_400_000])
      for (let left = 1 + this.#random.int(20); left > 0; left--) {
        this.#publish({ payload: new TextEncoder().encode(`${JUNK}-${++this.#count}`) }, aheadMs)
        await new Promise((resolve) => setTimeout(resolve, 300))
      }
    }
  }

  /** Without `meta`, a copy with another timestamp is simply a new message. */
  #pickIdentified(): WakuMessage | undefined {
    return this.#random.pick(this.#network.published.filter(({ meta }) => meta?.length))
  }

  #publish(fields: Pick<WakuMessage, 'payload' | 'meta' | 'version'>, aheadMs: number): void {
    const timestamp = BigInt(this.#network.time.nowMs + aheadMs) * 1_000_000n
    this.#network.publish({ ...fields, contentTopic: this.#contentTopic, timestamp })
  }
}
