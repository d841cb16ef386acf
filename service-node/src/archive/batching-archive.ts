import type { Clock } from '../clock.ts'
import { type Marks, NO_MARKS } from './archive.ts'
import type { ArchivedMessage } from './archived-message.ts'
import { noteLateArrivals } from './late-arrivals.ts'

/** Messages and marks that are committed together, and the promise of the caller. */
export interface Insertion {
  readonly messages: readonly ArchivedMessage[]
  readonly marks: Marks
  resolve(areNew: readonly boolean[]): void
  reject(error: unknown): void
}

type Listener = (added: readonly ArchivedMessage[]) => void

/** Base class of both archives. Commits insertions that arrive at about the same time in one transaction. */
export abstract class BatchingArchive {
  readonly #listeners = new Set<Listener>()
  readonly #now: Clock

  constructor(now: Clock) {
    this.#now = now
  }

  async insert(message: ArchivedMessage): Promise<boolean> {
    const [isNew = false] = await this.insertAll([message])
    return isNew
  }

  insertAll(messages: readonly ArchivedMessage[], marks = NO_MARKS): Promise<readonly boolean[]> {
    return new Promise((resolve, reject) => {
      this.enqueue({
        messages,
        marks: noteLateArrivals(marks, messages, this.#now()),
        resolve,
        reject
      })
    })
  }

  subscribe(listener: Listener): () => void {
    this.#listeners.add(listener)
    return () => {
      this.#listeners.delete(listener)
    }
  }

  protected abstract enqueue(insertion: Insertion): void

  /** Notifies the listeners of the new messages in a committed batch, and resolves its insertions. */
  protected settle(batch: readonly Insertion[], areNew: readonly (readonly boolean[])[]): void {
    const added = batch.flatMap(({ messages }, index) =>
      messages.filter((_, nth) => areNew[index]?.[nth])
    )
    for (const listener of added.length > 0 ? this.#listeners : []) {
      try {
        listener(added)
      } catch {
        // The messages are already stored, so a failing listener must not fail the insertion.
      }
    }
    for (const [index, { resolve }] of batch.entries()) {
      resolve(areNew[index] ?? [])
    }
  }
}
