import { Deadline, delay } from '../../base/lib/async/deadline.ts'
import { Delivery } from './delivery.ts'
import { isFinished, type OutboxEntry } from './entry.ts'
import { LookUps } from './look-ups.ts'
import type { OutboxSession } from './session.ts'

/** Starts the deliveries of a session: ordered entries of a content topic one after the other, and all others at once. */
export class TopicQueues {
  readonly #session: OutboxSession
  readonly #lookUps: LookUps
  /** Unfinished deliveries by entry id. */
  readonly #deliveries = new Map<string, Promise<void>>()
  /** By content topic: the entries that wait for an earlier one. A topic is missing if nothing blocks it. */
  readonly #waiting = new Map<string, OutboxEntry[]>()
  /** Ids of unfinished entries that an earlier one has let pass. */
  readonly #passing = new Set<string>()

  constructor(session: OutboxSession) {
    this.#session = session
    this.#lookUps = new LookUps(session)
    for (const { id } of session.entries.list()) {
      this.add(id)
    }
  }

  /** Sends an entry when it is its turn, unless it is finished or is for another cluster. */
  add(id: string): void {
    const entry = this.#session.entries.get(id)
    if (entry === undefined || isFinished(entry)) {
      this.#passing.delete(id)
      return
    }
    if (this.#deliveries.has(id) || entry.clusterId !== this.#session.clusterId) {
      return
    }
    const waiting = this.#waiting.get(entry.contentTopic)
    if (entry.ordered === false || this.#passing.has(id)) {
      this.#start(id)
    } else if (waiting === undefined) {
      this.#waiting.set(entry.contentTopic, [entry])
      this.#startNext(entry.contentTopic)
    } else if (!waiting.some((other) => other.id === id)) {
      waiting.splice(waiting.findLastIndex(({ seq }) => seq < entry.seq) + 1, 0, entry)
    }
  }

  /** Resolves when the session has ended and the result of every pending request is saved. */
  async idle(): Promise<void> {
    await delay(Infinity, this.#session.signal).catch(() => {})
    await Promise.all(this.#deliveries.values())
  }

  #startNext(topic: string): void {
    const next = this.#waiting.get(topic)?.shift()
    if (next === undefined) {
      this.#waiting.delete(topic)
    } else {
      this.#start(next.id, topic)
    }
  }

  #letPass({ id, contentTopic }: OutboxEntry): void {
    const waiting = this.#waiting.get(contentTopic) ?? []
    const index = waiting.findIndex((entry) => entry.id === id)
    this.#passing.add(id)
    if (index >= 0) {
      waiting.splice(index, 1)
      this.#start(id)
    }
  }

  #start(id: string, blockedTopic?: string): void {
    let topic = blockedTopic
    const unblock = (): void => {
      if (topic !== undefined) {
        this.#startNext(topic)
        topic = undefined
      }
    }
    const { entries, signal, lost } = this.#session
    const overruled = new Deadline()
    const work = new Deadline([signal, overruled])
    const session = {
      ...this.#session,
      signal: work.signal,
      lost: AbortSignal.any([lost, overruled.signal])
    }
    const queue = { unblock, letPass: (other: OutboxEntry): void => this.#letPass(other) }
    entries.deliveries.set(id, overruled)
    const delivery = Promise.resolve() // Otherwise a long queue of published entries would be one deep recursion.
      .then(() => overruled.race(() => new Delivery(session, this.#lookUps, id, queue).run()))
      .catch(() => {}) // It was overruled, or the session has ended.
      .then(() => {
        work.close()
        if (entries.deliveries.get(id) === overruled) {
          entries.deliveries.delete(id)
        }
        if (!signal.aborted) {
          this.#deliveries.delete(id)
          this.add(id) // The app may have retried it just now.
          unblock()
        }
      })
    this.#deliveries.set(id, delivery)
  }
}
