import { hash } from 'node:crypto'

/** How long the node remembers a message. */
const SEEN_MS = 120_000

/** Remembers messages for two minutes. As in relay, a message's id covers all its bytes, including its proof. */
export class RecentMessages {
  readonly #now: () => number
  /** Oldest first. */
  readonly #addedAtMs = new Map<string, number>()

  /** @param now - a clock in milliseconds */
  constructor(now: () => number) {
    this.#now = now
  }

  has(encoded: Uint8Array): boolean {
    return this.#has(hash('sha256', encoded))
  }

  /** Returns whether the message is new. */
  add(encoded: Uint8Array): boolean {
    const id = hash('sha256', encoded)
    if (this.#has(id)) {
      return false
    }
    this.#addedAtMs.set(id, this.#now())
    return true
  }

  delete(encoded: Uint8Array): void {
    this.#addedAtMs.delete(hash('sha256', encoded))
  }

  #has(id: string): boolean {
    for (const [oldest, addedAtMs] of this.#addedAtMs) {
      if (this.#now() - addedAtMs < SEEN_MS) {
        break
      }
      this.#addedAtMs.delete(oldest)
    }
    return this.#addedAtMs.has(id)
  }
}
