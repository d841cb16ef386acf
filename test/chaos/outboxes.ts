import { setTimeout as delay } from 'node:timers/promises'
import { toHex } from 'waku-light/message'
import {
  createOutbox,
  isFinished,
  memoryStorage,
  type Outbox,
  type OutboxEntry,
  type OutboxStorage
} from 'waku-light/outbox'
import type { Random } from '../fuzz/random.ts'
import { type ChaosClient, makeMessage, recordMessage, type World } from './clients.ts'

/** How long to wait for an outbox to finish, in milliseconds. */
const FINISH_MS = 30_000

/** Time limit for {@link Outbox.close}, in milliseconds. */
const CLOSE_MS = 3_000

/**
 * An outbox that publishes during faults. It is sometimes closed, and another one continues with
 * its storage.
 */
export class ChaosOutbox {
  readonly #world: World
  readonly #client: ChaosClient
  readonly #random: Random
  readonly #storage: OutboxStorage = memoryStorage()
  readonly #restamp: boolean
  /** By entry: every hash under which it may have been sent. */
  readonly #hashes = new Map<string, Set<string>>()
  readonly #contents = new Map<string, ReturnType<typeof makeMessage>>()
  #outbox: Outbox | undefined

  constructor(world: World, client: ChaosClient, random: Random) {
    this.#world = world
    this.#client = client
    this.#random = random
    this.#restamp = random.chance(0.2)
  }

  /** Adds some messages over time. */
  async run(name: string): Promise<void> {
    const random = this.#random
    const count = 2 + random.int(6)
    const reopenAt = random.chance(0.4) ? random.int(count) : -1
    let outbox = await this.#open()
    for (let index = 0; index < count; index++) {
      const id = `${name} entry ${index}`
      const content = makeMessage(random, id)
      this.#contents.set(id, content)
      const confirm = random.pick(['published', 'stored'] as const)
      await this.#world.monitor.waitForCall(id, 1_000, outbox.enqueue(content, { id, confirm }))
      await delay(random.int(150))
      if (index === reopenAt) {
        await this.#world.monitor.waitForCall(`${name}: closing`, CLOSE_MS, outbox.close())
        outbox = await this.#open()
      }
    }
  }

  /** After the faults: waits until all entries are final, and records their states. */
  async finish(): Promise<void> {
    const outbox = this.#outbox
    if (outbox === undefined) {
      return
    }
    const done = Promise.withResolvers<void>()
    const check = (): void => {
      if (outbox.list().every((entry) => this.#isAtEnd(entry))) {
        done.resolve()
      }
    }
    const stop = outbox.onChange(check)
    const timer = setTimeout(done.resolve, FINISH_MS)
    outbox.retryNow()
    check()
    await done.promise
    clearTimeout(timer)
    stop()
    await this.#world.monitor.waitForCall('an outbox: closing', CLOSE_MS, outbox.close())
    for (const entry of await this.#storage.entries()) {
      this.#recordHashes(entry)
      const { id, state } = entry
      this.#world.results.entries.push({
        name: id,
        state,
        isRestamped: this.#restamp,
        hashes: [...(this.#hashes.get(id) ?? [])],
        sent: entry.sent.map(({ messageHash }) => toHex(messageHash))
      })
      if (!this.#isAtEnd(entry)) {
        this.#world.monitor.addViolation(
          `${id}: is still ${state}, ${FINISH_MS} ms after the last fault`
        )
      }
    }
  }

  /**
   * The outbox asks one store node at a time. A node that was down while a message was relayed does
   * not have it, and the outbox keeps asking. After restarts, an entry may therefore stay
   * unconfirmed for longer than this test waits, and with `restamp` so may the entries behind it.
   */
  #isAtEnd(entry: OutboxEntry): boolean {
    const { state } = entry
    const mayWait =
      state === 'published' || (this.#restamp && ['queued', 'sending'].includes(state))
    return isFinished(entry) || (mayWait && this.#world.results.hasRestarts)
  }

  async #open(): Promise<Outbox> {
    const { lightPush, store } = this.#client
    const outbox = await createOutbox(
      { lightPush, store, storage: this.#storage },
      {
        restamp: this.#restamp,
        platform: {
          minBackoffMs: 50,
          maxBackoffMs: 500,
          locks: undefined,
          createChannel: undefined
        }
      }
    )
    outbox.onChange(({ entry }) => this.#recordHashes(entry))
    this.#outbox = outbox
    return outbox
  }

  /** Records the hash of a prepared entry, which may be sent from now on. */
  #recordHashes({ id, sent }: OutboxEntry): void {
    const content = this.#contents.get(id)
    for (const { messageHash, timestamp } of content === undefined ? [] : sent) {
      const hash = toHex(messageHash)
      const known = recordMessage(this.#world.results, id, { ...content, timestamp } as never)
      if (known !== hash) {
        this.#world.monitor.addViolation(`${id}: its hash does not match its content`)
      }
      this.#hashes.set(id, (this.#hashes.get(id) ?? new Set()).add(hash))
    }
  }
}
