import type { PeerId } from '@libp2p/interface'
import type { Clock } from '../clock.ts'
import { CHUNK_BYTES, compact } from '../limits/chunks.ts'

/** Peers recognise a duplicate for two minutes. In nanoseconds. */
export const MAX_AGE = 100_000_000_000n

/** A peer may get all of them at once, so this stays well below what its stream holds. */
const MAX_BYTES = 8 * 1024 * 1024

/** The share of waiting messages. Their clients can try again, so they must not push out all that was called published. */
const MAX_WAITING_BYTES = MAX_BYTES / 2

/** A message for the relay peers. */
export interface Outgoing {
  /** The message hash, in hex. */
  readonly key: string
  readonly pubsubTopic: string
  readonly encoded: Uint8Array
  readonly timestamp: bigint
  /** The peer that it came from. */
  readonly source?: PeerId
}

export interface Entry extends Outgoing {
  /** When this node got it. */
  readonly at: bigint
  /** Counts the messages in the order of sending, from 1. Undefined while the message waits for a peer. */
  readonly number: number | undefined
}

/** The recent messages that a relay peer may lack: those that wait for one, and those that not every peer has confirmed. */
export class Backlog {
  readonly #now: Clock
  /** Oldest first. */
  readonly #entries = new Map<string, Entry>()
  #bytes = 0
  #waitingBytes = 0
  #lastNumber = 0

  constructor(now: Clock) {
    this.#now = now
  }

  get lastNumber(): number {
    return this.#lastNumber
  }

  /** Keeps a message that has been sent. If it was waiting, that ends. */
  add(message: Outgoing): void {
    this.#set(message, ++this.#lastNumber)
  }

  /** Lets a message wait for a peer. Returns whether there was room. */
  hold(message: Outgoing): boolean {
    if (
      !this.#entries.has(message.key) &&
      this.#waitingBytes + weigh(message) <= MAX_WAITING_BYTES
    ) {
      this.#set(message, undefined)
    }
    return this.#entries.has(message.key)
  }

  /** The hashes of all messages, in hex. */
  get keys(): string[] {
    return [...this.#entries.keys()]
  }

  waiting(): Entry[] {
    return [...this.#entries.values()].filter(({ number }) => number === undefined)
  }

  sentAfter(last: number): Entry[] {
    return [...this.#entries.values()].filter(({ number = 0 }) => number > last)
  }

  /** Drops the sent messages up to the `confirmed` number, and further ones that are too old or have no room. */
  prune(confirmed: number): void {
    const oldest = this.#now() - MAX_AGE
    for (const { key, number, at } of this.#entries.values()) {
      if (number !== undefined && (number <= confirmed || at < oldest || this.#bytes > MAX_BYTES)) {
        this.delete(key)
      }
    }
  }

  #set(message: Outgoing, number: number | undefined): void {
    const { key, encoded } = message
    const known = this.#entries.get(key)
    const at = known !== undefined && known.number === undefined ? known.at : this.#now()
    this.delete(key)
    this.#entries.set(key, { ...message, encoded: compact(encoded), at, number })
    this.#bytes += weigh(message)
    this.#waitingBytes += number === undefined ? weigh(message) : 0
    // Rarely, because pruning looks at every message.
    if (this.#bytes > 1.5 * MAX_BYTES) {
      this.prune(0)
    }
  }

  delete(key: string): void {
    const entry = this.#entries.get(key)
    if (entry !== undefined) {
      this.#entries.delete(key)
      this.#bytes -= weigh(entry)
      this.#waitingBytes -= entry.number === undefined ? weigh(entry) : 0
    }
  }
}

function weigh({ encoded }: Outgoing): number {
  return encoded.length + CHUNK_BYTES
}
