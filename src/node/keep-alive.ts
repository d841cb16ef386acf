import type { Connection, Stream } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { after, type Cancel, monotonicNow } from '../base/lib/async/clock.ts'
import { isWebSocket } from '../base/peers/model/addresses.ts'
import { linkOf } from '../base/peers/transport/link.ts'
import { ConnectionError, TimeoutError } from '../errors.ts'

/** Options of {@link KeepAlive}. */
export interface KeepAliveOptions {
  /** Ping a connection after this long without receiving anything, in milliseconds; `Infinity` for never. */
  readonly intervalMs: number
  /** How long a ping may go without any data in return, unless the link is busy, in milliseconds. */
  readonly timeoutMs: number
  /** Resolves when a new WebSocket to an address has opened, and keeps that for the next dial unless the signal is aborted. */
  readonly openSocket?: (address: Multiaddr, signal: AbortSignal) => Promise<unknown> | undefined
  /** True if nodes may push messages. Nothing announces a large one, so its silence cannot be told from a dead connection. */
  readonly mayGetPushes?: () => boolean
}

/** Silent connections are compared with new sockets after this share of a ping's timeout. */
const SUSPECT_SHARE = 0.2

/**
 * Finds dead connections. Pings a connection that has been silent for a while, or whose {@link Link} asks for it. Aborts it if nothing
 * at all comes back.
 */
export class KeepAlive {
  readonly #options: KeepAliveOptions
  readonly #connections = new Set<Connection>()
  /** The connections that are being compared with a new socket, and how to close that. */
  readonly #suspects = new Map<Connection, AbortController>()

  constructor(options: KeepAliveOptions) {
    this.#options = options
  }

  /** Monitors a connection until it closes. */
  watch(connection: Connection): void {
    const { intervalMs, timeoutMs } = this.#options
    const link = linkOf(connection)
    const startedAtMs = monotonicNow()
    let cancel: Cancel | undefined
    let cancelSuspicion: Cancel | undefined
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
    const suspect = (isPinging: boolean): void => {
      cancelSuspicion?.()
      if (!isPinging) {
        this.#suspects.get(connection)?.abort()
        this.#suspects.delete(connection)
      } else if (this.#connections.size > 1) {
        cancelSuspicion = after(SUSPECT_SHARE * timeoutMs, () => this.#compareWithNewSockets())
      }
    }
    link.mayPing = intervalMs < Infinity
    link.onPing = (error) => {
      suspect(link.isPinging)
      return error === undefined ? schedule() : connection.abort(error)
    }
    this.#connections.add(connection)
    connection.addEventListener('close', () => {
      this.#connections.delete(connection)
      link.onPing = undefined
      cancel?.()
      suspect(false)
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

  /**
   * If several nodes fall silent at once, the device has either lost its network for a moment, or moved to another one. Only in the second
   * case does a new socket open before a ping is answered. That is not so for TCP, where the system accepts a socket for a stalled node.
   */
  #compareWithNewSockets(): void {
    const { timeoutMs, openSocket, mayGetPushes } = this.#options
    const sinceMs = monotonicNow() - SUSPECT_SHARE * timeoutMs
    const isQuiet = (connection: Connection): boolean =>
      isWebSocket(connection.remoteAddr) && linkOf(connection).heardAtMs <= sinceMs
    const isSilent = (connection: Connection): boolean =>
      isQuiet(connection) &&
      linkOf(connection).isPingOverdue &&
      linkOf(connection).busyUntilMs <= monotonicNow() &&
      !mayGetPushes?.()
    const all = [...this.#connections]
    const silent = all.filter(isSilent)
    if (silent.length < 2 || !all.every(isQuiet)) {
      return
    }
    for (const connection of silent.filter((one) => !this.#suspects.has(one))) {
      const unwanted = new AbortController()
      this.#suspects.set(connection, unwanted)
      const onOpen = (): void => {
        if (isSilent(connection)) {
          this.#suspects.delete(connection)
          const waitedMs = Math.ceil(monotonicNow() - linkOf(connection).pingedAtMs)
          connection.abort(new TimeoutError('ping', waitedMs))
        }
      }
      openSocket?.(connection.remoteAddr, unwanted.signal)?.then(onOpen, () => {})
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
