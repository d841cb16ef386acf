import type { Channel } from 'waku-light/channel'
import { hasErrorCode } from 'waku-light/errors'
import type { Random } from '../../fuzz/random.ts'

/** A consumer that falls behind, and the ledger of what it has handled. */
export class Bot {
  /** The id of each text. */
  readonly handled = new Map<string, string>()
  isSlow = true
  readonly #random: Random
  readonly #problem: (text: string) => void
  /** Each call of `consume` may repeat the last message of an earlier one. */
  #spareRepeats = -1

  constructor(random: Random, problem: (text: string) => void) {
    this.#random = random
    this.#problem = problem
  }

  /** Consumes until the channel is closed. Call it as code of the channel's tab. */
  async run(channel: Channel<string>): Promise<void> {
    await this.#dawdle(0.3, 120_000)
    for (;;) {
      try {
        this.#spareRepeats++
        return await channel.consume('bot', async ({ id, data }) => {
          await this.#dawdle(0.1, 30_000)
          this.#note(id, data)
        })
      } catch (error) {
        if (hasErrorCode(error, 'ERR_CLOSED')) {
          return
        }
        if (!hasErrorCode(error, 'ERR_STORAGE_FULL')) {
          this.#problem(`consume: ${String(error)}`)
        }
        await new Promise((resolve) => setTimeout(resolve, 5_000))
      }
    }
  }

  #note(id: string, data: string): void {
    if (this.handled.has(data) && this.#spareRepeats-- <= 0) {
      this.#problem(`the consumer gets ${data} twice`)
    }
    this.handled.set(data, id)
  }

  async #dawdle(chance: number, maxMs: number): Promise<void> {
    if (this.isSlow && this.#random.chance(chance)) {
      await new Promise((resolve) => setTimeout(resolve, this.#random.int(maxMs)))
    }
  }
}
