import type { Connection } from '@libp2p/interface'
import { linkOf, MIN_BYTES_PER_MS } from '../limits/link.ts'
import { pingsOften } from './frequent-pings.ts'

/** The time between two checks of a connection. Each is followed by a ping. */
export const CHECK_MS = 2_000

/** Eight to ten seconds. Stores refuse a message after 20 s, and the rest of that time is needed to connect and to send it again. */
export const MIN_SILENT_CHECKS = 4

/** Measures how long nothing has arrived on a connection. It counts checks, so that a stall of this node is not blamed on the peer. */
export class Silence {
  readonly connection: Connection
  /** When a check last found that something had arrived. */
  heardAtMs = performance.now()
  /** How many checks the silence had lasted when another connection took over. */
  replacedAfter: number | undefined
  #readBytes = -1
  #checks = 0
  /** What the peer has to read before it can answer. Later bytes are behind the ping, so they explain nothing. */
  #bytesAhead = 0
  /** The same if they were all written since the check before, otherwise 0. A prompt answer shows that they took two checks at most. */
  #bytesInTime = 0
  /** The slowest rate that we allow for, until the link has shown a better one. */
  #bytesPerCheck = MIN_BYTES_PER_MS * CHECK_MS

  constructor(connection: Connection) {
    this.connection = connection
  }

  /** The number of checks since something last arrived. */
  get checks(): number {
    return linkOf(this.connection).readBytes === this.#readBytes ? this.#checks : 0
  }

  /** Whether it has lasted longer than a slow link can explain. */
  get isUnexplained(): boolean {
    const mayBeReading = this.replacedAfter === undefined && !pingsOften(this.connection)
    const explained = mayBeReading ? this.#bytesAhead / this.#bytesPerCheck : 0
    return this.checks >= Math.max(MIN_SILENT_CHECKS, explained + 1)
  }

  /** Whether the ping of the check before still has no answer. Ask during a check. */
  get isPingLate(): boolean {
    return linkOf(this.connection).unconfirmedMs > 1.5 * CHECK_MS
  }

  check(): void {
    const { readBytes, silentBytes } = linkOf(this.connection)
    if (readBytes === this.#readBytes) {
      this.#checks++
      return
    }
    if (!this.isPingLate) {
      this.#bytesPerCheck = Math.max(this.#bytesPerCheck, this.#bytesInTime / 2)
    }
    this.#bytesInTime = this.isPingLate ? 0 : silentBytes
    this.#bytesAhead = silentBytes
    this.#readBytes = readBytes
    this.#checks = 0
    this.heardAtMs = performance.now()
    this.replacedAfter = undefined
  }
}
