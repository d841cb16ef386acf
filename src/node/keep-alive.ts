import type { Connection, Stream } from '@libp2p/interface'
import { after, type Cancel, monotonicNow } from '../base/lib/async/clock.ts'
import { linkOf } from '../base/peers/transport/link.ts'
import { ConnectionError, TimeoutError } from '../errors.ts'

/** Options of {@link KeepAlive}. */
export interface KeepAliveOptions {
  /** Ping a connection after this long without receiving anything, in milliseconds; `Infinity` for never. */
  readonly intervalMs: number
  /** How long a ping may go without any data in return, unless the link is busy, in milliseconds. */
  readonly timeoutMs: number
}

/**
 * Finds dead connections. Pings a connection that has been silent for a while, or whose {@link Link} asks for it. Aborts it if nothing
 * at all comes back.
 */
export class KeepAlive {
  readonly #options: KeepAliveOptions
  readonly #connections = new Set<Connection>()

  constructor(options: KeepAliveOptions) {
    this.#options = options
  }

  /** Monitors a connection until it closes. */
  watch(connection: Connection): void {
    const { intervalMs, timeoutMs } = this.#options
    const link = linkOf(connection)
    const startedAtMs = monotonicNow()
    let cancel: Cancel | undefined
    /** Milliseconds until the next ping, or until the current one has failed, if nothing is received before. */
    const dueInMs = (): number => {
      const lastMs = Math.max(startedAtMs, link.heardAtMs, link.pingedAtMs)
      const dueAtMs = link.isPinging
        ? Math.max(lastMs, link.busyUntilMs) + timeoutMs
        : lastMs + intervalMs
      return dueAtMs - monotonicNow()
    }
    const onDue = (): void => {
      if (dueInMs() > 0) {
        schedule()
      } else if (link.isPinging) {
        connection.abort(new TimeoutError('ping', timeoutMs))
      } else {
        link.ping()
      }
    }
    const schedule = (): void => {
      cancel?.()
      cancel = after(dueInMs(), onDue)
    }
    link.mayPing = intervalMs < Infinity
    link.onPing = (error) => (error === undefined ? schedule() : connection.abort(error))
    this.#connections.add(connection)
    connection.addEventListener('close', () => {
      this.#connections.delete(connection)
      link.onPing = undefined
      cancel?.()
    })
    schedule()
  }

  /** Pings all connections now. */
  check(): void {
    for (const connection of this.#connections) {
      linkOf(connection).ping(true)
      linkOf(connection).onPing?.() // An earlier ping may be due sooner now.
    }
  }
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
      stream.abort(new ConnectionError('the peer sends pings faster than it reads the replies'))
    }
  })
  stream.addEventListener('remoteCloseWrite', () => {
    stream.close().catch((error: Error) => stream.abort(error))
  })
}
