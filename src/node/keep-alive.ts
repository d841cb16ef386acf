import type { Connection, Stream } from '@libp2p/interface'
import { ConnectionError } from '../errors.ts'
import { withDeadline, withSignals } from '../lib/deadline.ts'
import { heardAtMs, onRequest } from '../peers/connection-hooks.ts'

/** Options of {@link KeepAlive}. */
export interface KeepAliveOptions {
  /** Ping a connection after this long without receiving anything, in milliseconds; `Infinity` for never. */
  readonly intervalMs: number
  /** How long to wait for the answer to a ping, in milliseconds. */
  readonly timeoutMs: number
  /** Replaces {@link ping} in tests. */
  readonly ping?: typeof ping
  /** Replaces {@link heardAtMs} in tests. */
  readonly heardAtMs?: typeof heardAtMs
}

/** Ping if a request was not answered in this time, in milliseconds. */
const ANSWER_TIMEOUT_MS = 1_000

/** Speed of the slowest link that must not look dead while it sends a large request. */
const MIN_BYTES_PER_MS = 16

/**
 * Finds dead connections. Pings a connection that has been silent for a while, or on which a request was not answered. Aborts it if
 * nothing at all comes back.
 */
export class KeepAlive {
  readonly #options: Required<KeepAliveOptions>
  readonly #monitors = new Map<Connection, Monitor>()

  constructor(options: KeepAliveOptions) {
    this.#options = { ping, heardAtMs, ...options }
  }

  /** Monitors a connection until it closes. */
  watch(connection: Connection): void {
    const monitor = new Monitor(connection, this.#options)
    this.#monitors.set(connection, monitor)
    onRequest(connection, (bytes) => monitor.reportRequest(bytes))
    connection.addEventListener('close', () => {
      this.#monitors.delete(connection)
      monitor.stop()
    })
  }

  /** Pings all connections now. */
  check(): void {
    for (const monitor of this.#monitors.values()) {
      monitor.ping()
    }
  }
}

/** Monitors one connection. All times are those of `performance.now`. */
class Monitor {
  readonly #connection: Connection
  readonly #options: Required<KeepAliveOptions>
  #timer: ReturnType<typeof setTimeout> | undefined
  #requestedAtMs = 0
  /** Bytes of the requests since something was received. */
  #requestedBytes = 0
  #pingedAtMs = performance.now()
  #isPinging = false
  #isStopped = false

  constructor(connection: Connection, options: Required<KeepAliveOptions>) {
    this.#connection = connection
    this.#options = options
    this.#schedule()
  }

  reportRequest(bytes: number): void {
    const isAnswered = this.#heardAtMs > this.#requestedAtMs
    this.#requestedBytes = bytes + (isAnswered ? 0 : this.#requestedBytes)
    this.#requestedAtMs = performance.now()
    this.#schedule()
  }

  ping(): void {
    if (this.#isPinging) {
      return
    }
    this.#isPinging = true
    this.#pingedAtMs = performance.now()
    const heardBefore = this.#heardAtMs
    withDeadline('ping', {}, this.#options.timeoutMs, (signal) =>
      this.#options.ping(this.#connection, signal)
    )
      .catch((error: Error) => {
        // The answer may be stuck behind a large response. Anything received proves that the connection works.
        if (this.#heardAtMs <= heardBefore) {
          this.#connection.abort(error)
        }
      })
      .finally(() => {
        this.#isPinging = false
        this.#schedule()
      })
  }

  stop(): void {
    this.#isStopped = true
    clearTimeout(this.#timer)
  }

  get #heardAtMs(): number {
    return this.#options.heardAtMs(this.#connection)
  }

  /** Milliseconds until the next ping, if nothing is received before. */
  get #pingInMs(): number {
    const { intervalMs } = this.#options
    const lastMs = Math.max(this.#heardAtMs, this.#pingedAtMs)
    const answerMs = Math.min(
      ANSWER_TIMEOUT_MS + this.#requestedBytes / MIN_BYTES_PER_MS,
      intervalMs
    )
    const dueAtMs =
      this.#requestedAtMs >= lastMs ? this.#requestedAtMs + answerMs : lastMs + intervalMs
    return dueAtMs - performance.now()
  }

  #schedule(): void {
    clearTimeout(this.#timer)
    if (this.#options.intervalMs < Infinity && !this.#isPinging && !this.#isStopped) {
      const check = (): void => (this.#pingInMs > 0 ? this.#schedule() : this.ping())
      this.#timer = setTimeout(check, Math.max(0, this.#pingInMs))
    }
  }
}

/** The muxer that libp2p hides in a connection. */
interface MuxedConnection {
  readonly muxer: { ping(): Promise<unknown> }
}

/**
 * Pings the muxer of the peer, which takes a fifth of the bytes of libp2p's ping.
 *
 * @throws an error of yamux, or the signal's own reason
 */
export async function ping(connection: Connection, signal: AbortSignal): Promise<void> {
  const { muxer } = connection as unknown as MuxedConnection
  // Yamux does not get the signal: it would take an answer that comes later for an attack, and end the connection.
  await withSignals([signal], () => muxer.ping())
}

/** Protocol id of libp2p's ping. */
export const PING_PROTOCOL = '/ipfs/ping/1.0.0'

/**
 * Answers pings by sending back what was received. Both reference nodes close connections that do not answer. The ping service of
 * libp2p does the same, but makes the bundle much larger.
 */
export function answerPing(stream: Stream): void {
  stream.addEventListener('message', ({ data }) => {
    if (stream.writeStatus !== 'writable' || !stream.send(data)) {
      stream.abort(new ConnectionError('the peer pings faster than it reads'))
    }
  })
  stream.addEventListener('remoteCloseWrite', () => {
    stream.close().catch((error: Error) => stream.abort(error))
  })
}
