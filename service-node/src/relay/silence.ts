import type { Connection, Stream } from '@libp2p/interface'
import { linkOf, MIN_BYTES_PER_MS } from '../limits/link.ts'
import { pingsOften } from './frequent-pings.ts'

/** The time between two checks of a connection. Each is followed by a ping. */
export const CHECK_MS = 2_000

/** Eight to ten seconds. Stores refuse a message after 20 s, and the rest of that time is needed to connect and to send it again. */
export const MIN_SILENT_CHECKS = 4

/** What the slowest link that we allow for carries between two checks. */
const BYTES_PER_CHECK = MIN_BYTES_PER_MS * CHECK_MS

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
    const explained = mayBeReading ? this.#bytesAhead / BYTES_PER_CHECK : 0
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
    this.#bytesAhead = silentBytes
    this.#readBytes = readBytes
    this.#checks = 0
    this.heardAtMs = performance.now()
    this.replacedAfter = undefined
  }
}

const wrapped = new WeakSet<Stream>()

/**
 * Makes a stream ping before and after it sends much data. If the link is dead already, the first ping shows that the data does not
 * explain the silence. If the link is fast, the second one confirms the data at once.
 */
export function pingAroundData(stream: Stream, connection: Connection): void {
  const link = linkOf(connection)
  if (wrapped.has(stream) || !link.hasCheapPings) {
    return
  }
  wrapped.add(stream)
  const send = stream.send.bind(stream)
  stream.send = (data) => {
    if (!pingsOften(connection) && link.silentBytes + data.byteLength > 2 * BYTES_PER_CHECK) {
      link.ping()
      link.ping() // It waits for the answer to the first.
    }
    return send(data)
  }
}
