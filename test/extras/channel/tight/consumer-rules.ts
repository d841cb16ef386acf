import { hasErrorCode } from 'waku-light/errors'
import { toNeedKey } from '../../../../src/extras/channel/topics.ts'
import { collect } from '../../../helpers/collect.ts'
import { HOUR, SECOND, TOPIC } from '../simulated-world.ts'
import { type Room, toText } from './room.ts'
import type { Account, Visit } from './user.ts'

/** docs/channels/bots.md promises a new consumer the messages of this time. */
const WINDOW_MS = 6 * HOUR

/** A consumer in one storage, and what its guide promises it. */
export class Consumer {
  readonly account: Account
  readonly #room: Room
  readonly #name: string
  readonly #since: Date | undefined
  readonly #handled = new Set<string>()
  /** Set once the storage knows the consumer. */
  #start: { readonly atMs: number; readonly stored: ReadonlySet<string> } | undefined
  /** The sum of what its errors say. */
  #missed = 0
  /** The handler does not return before this time. */
  busyUntilMs = 0

  constructor(room: Room, account: Account, name: string, since: Date | undefined) {
    this.#room = room
    this.account = account
    this.#name = name
    this.#since = since
  }

  /** Consumes until the channel ends. */
  run(visit: Visit): void {
    visit.tab
      .run(() => this.#consume(visit))
      .catch((error) => this.#room.problem('call', `consume: ${String(error)}`))
  }

  /** Notes what the storage holds when it first knows the consumer, and whether too much waits. */
  async watch(): Promise<void> {
    const room = this.#room
    const { archive } = this.account
    if (this.#start === undefined) {
      const mark = toNeedKey({ contentTopic: TOPIC, pubsubTopic: undefined }, this.#name)
      if ((await archive.getMark(mark)) !== undefined) {
        const stored = new Set((await collect(archive.walk())).map(toText))
        this.#start = { atMs: room.time.nowMs, stored }
        if (stored.size < this.account.received.size) {
          room.reached.add('a consumer that starts after pruning')
        }
      }
    } else if (this.#lacking().length > room.limits.maxNeeded) {
      room.reached.add('maxNeeded')
    }
  }

  /** Whether it has all that it is owed, except for as many as its errors say. */
  get isServed(): boolean {
    return this.#start !== undefined && this.#lacking().length <= this.#missed
  }

  check(): void {
    const room = this.#room
    const lacking = this.#lacking()
    if (this.#start === undefined) {
      room.problem('consumer', `${this.#name} has never started`)
    } else if (!this.isServed) {
      room.problem(
        'consumer',
        `${this.#name} was told of ${this.#missed} missed messages, and lacks ${lacking.length}: ${lacking.join()}`
      )
    }
    for (const { text, lastMs } of room.posts) {
      if (lastMs < (this.#since?.getTime() ?? 0) && this.#handled.has(text)) {
        room.problem('consumer', `${this.#name} gets ${text} from before its since`)
      }
    }
  }

  #lacking(): string[] {
    const { atMs = Infinity, stored } = this.#start ?? {}
    return this.#room.posts
      .filter(
        ({ text, firstMs }) =>
          !this.#handled.has(text) &&
          !this.#room.ledger.mayBeGone(text, this.account) &&
          firstMs >= (this.#since?.getTime() ?? 0) &&
          (firstMs > atMs - WINDOW_MS || stored?.has(text))
      )
      .map(({ text }) => text)
  }

  async #consume(visit: Visit): Promise<void> {
    const room = this.#room
    const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))
    const handle = async ({ data }: { readonly data: string }): Promise<void> => {
      if (this.busyUntilMs > room.time.nowMs) {
        await sleep(this.busyUntilMs - room.time.nowMs)
      }
      room.note(`${this.#name} handles ${data}`)
      this.#handled.add(data)
    }
    while (!visit.isClosed && !this.account.isDeleted) {
      try {
        return await visit.channel.consume(this.#name, handle, { since: this.#since })
      } catch (error) {
        room.note(`${this.#name} gets ${String(error)}`)
        if (hasErrorCode(error, 'ERR_LIMIT_EXCEEDED')) {
          room.reached.add('maxNeeded, with an error')
          this.#missed += Number(/missed (\d+)/.exec(error.message)?.[1] ?? 0)
        } else if (!hasErrorCode(error, 'ERR_STORAGE_FULL') && !this.account.isDeleted) {
          throw error
        }
        await sleep(SECOND)
      }
    }
  }
}
