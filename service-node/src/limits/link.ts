import { randomBytes } from 'node:crypto'
import type { Socket } from 'node:net'
import type { Connection } from '@libp2p/interface'
import { byteStream } from '@libp2p/utils'

/** The slowest link that the default time limits allow for: 3 kB/s, or 24 kbit/s. */
export const MIN_BYTES_PER_MS = 3

/** A client with yamux sends a window update before it has read this much. */
const YAMUX_SILENT_BYTES = 256 * 1024

/** A client with mplex may read the largest page without sending anything. */
const MPLEX_SILENT_BYTES = 4 * 1024 * 1024

/** Once a socket is full, libp2p holds further bytes back, and they are not counted. This much always fits. */
const MAX_COUNTED_BYTES = 32 * 1024

export const PING_PROTOCOL = '/ipfs/ping/1.0.0'
const PING_BYTES = 32

/** A time limit. */
export interface TimeLimit {
  readonly ms: number
  /** Otherwise, the limit grows by the time that a slow link needs for its data. */
  readonly isFixed: boolean
}

/** What libp2p hides in a connection. */
interface ConnectionInternals {
  readonly muxer: { ping?(): Promise<unknown> }
  readonly maConn?: { readonly socket?: Socket; readonly websocket?: { readonly _socket?: Socket } }
}

const links = new WeakMap<Connection, Link>()

/** Returns the link of a connection. */
export function linkOf(connection: Connection): Link {
  const link = links.get(connection) ?? new Link(connection)
  links.set(connection, link)
  return link
}

/**
 * Tells a slow client from one that has stopped. The node cannot see how far buffered data has come, but a ping and its answer wait
 * behind that data in both directions.
 */
export class Link {
  readonly #connection: Connection & ConnectionInternals
  /** The bytes written and the time, when the last answered ping was sent. */
  #confirmed = { bytes: 0, atMs: performance.now() }
  /** The same for the ping that is under way. */
  #sent: { readonly bytes: number; readonly atMs: number } | undefined
  #lastPing = Promise.resolve()
  /** A ping that waits for the answer to an earlier one. */
  #nextPing: Promise<void> | undefined

  constructor(connection: Connection) {
    this.#connection = connection as Connection & ConnectionInternals
  }

  /** The age of the oldest data that may not have reached the client. */
  get unconfirmedMs(): number {
    return performance.now() - this.#confirmed.atMs
  }

  /** When the last answered ping was sent. */
  get confirmedAtMs(): number {
    return this.#confirmed.atMs
  }

  /** All that has arrived on the connection so far. */
  get readBytes(): number {
    return this.#countBytes().read
  }

  /** How much the other side may still have to read before it sends anything. */
  get silentBytes(): number {
    const aheadOfPing = (this.#sent?.bytes ?? Infinity) - this.#confirmed.bytes
    // A ping over mplex has two steps, and more data may have come between them.
    return this.hasCheapPings && aheadOfPing < MAX_COUNTED_BYTES
      ? aheadOfPing
      : Math.min(this.#countBytes().written - this.#confirmed.bytes, this.#maxSilentBytes)
  }

  get hasCheapPings(): boolean {
    return this.#connection.muxer.ping !== undefined
  }

  get #maxSilentBytes(): number {
    return this.#connection.muxer.ping ? YAMUX_SILENT_BYTES : MPLEX_SILENT_BYTES
  }

  /** Pings the other side, unless a ping is still waiting for its turn. `onEnd` is called after the answer, or if the connection ends. */
  ping(onEnd?: () => void): void {
    const ping = this.#nextPing ?? this.#ping()
    if (onEnd !== undefined) {
      ping.then(onEnd, onEnd)
    }
  }

  /** Pings the client, and resolves with whether it answered in time. */
  isAlive(limit: TimeLimit): Promise<boolean> {
    return this.#isAnswered(this.#ping(), limit)
  }

  /**
   * Calls `expire` when a task has run out of time. Unless the limit is fixed, the task also gets the time that its bytes take at
   * the minimum rate, and the time that pings wait behind buffered data.
   *
   * @param movedBytes - how much the task has received and written so far
   * @returns a function that ends the limit
   */
  limit({ ms, isFixed }: TimeLimit, expire: () => void, movedBytes = (): number => 0): () => void {
    // Three steps leave room for two pings: a task may need two round trips, such as negotiation and request.
    const stepMs = ms / 3
    let steps = 0
    let isEnded = false
    const step = (): void => {
      steps++
      if (steps >= 3 && (steps - 1) * stepMs >= movedBytes() / MIN_BYTES_PER_MS) {
        expire()
        return
      }
      this.#isAnswered(this.#nextPing ?? this.#ping(), { ms: ms - stepMs, isFixed })
        .then((isAnswered) => {
          if (!isEnded) {
            timer = isAnswered ? setTimeout(step, stepMs) : setTimeout(expire)
          }
        })
        .catch(expire)
    }
    let timer = isFixed ? setTimeout(expire, ms) : setTimeout(step, stepMs)
    return () => {
      isEnded = true
      clearTimeout(timer)
    }
  }

  /** Runs a task with a signal that aborts at the end of a {@link Link.limit}. */
  async within<T>(limit: TimeLimit, task: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const deadline = new AbortController()
    const end = this.limit(limit, () =>
      deadline.abort(new Error('the peer did not respond in time'))
    )
    try {
      return await task(deadline.signal)
    } finally {
      end()
    }
  }

  /** Sends one ping at a time, because yamux would give a second one the answer to the first. Never rejects. */
  #ping(): Promise<void> {
    const send = async (): Promise<void> => {
      this.#nextPing = undefined
      const sent = { bytes: this.#countBytes().written, atMs: performance.now() }
      this.#sent = sent
      // A peer that resets the stream or does not support the protocol is still alive.
      await sendPing(this.#connection).catch(() => undefined)
      this.#sent = undefined
      if (this.#connection.status === 'open') {
        this.#confirmed = sent
      }
    }
    if (this.#sent === undefined && this.#nextPing === undefined) {
      this.#lastPing = send() // At once, so that it is ahead of what the caller writes next.
    } else {
      this.#lastPing = this.#lastPing.then(send)
      this.#nextPing = this.#lastPing
    }
    return this.#lastPing
  }

  /** Waits for the limit, and then for as long as the unconfirmed and the new bytes take at the minimum rate. */
  async #isAnswered(ping: Promise<void>, { ms, isFixed }: TimeLimit): Promise<boolean> {
    let counted = { ...this.#countBytes(), written: this.#confirmed.bytes }
    let owedBytes = 0
    for (let waitMs = ms, isFirst = true; !(await settlesWithin(ping, waitMs)); isFirst = false) {
      const { read, written } = this.#countBytes()
      if (isFixed || (!isFirst && read === counted.read)) {
        return false
      }
      owedBytes += read - counted.read + written - counted.written
      counted = { read, written }
      const bytes = Math.min(owedBytes, this.#maxSilentBytes)
      owedBytes -= bytes
      waitMs = bytes / MIN_BYTES_PER_MS
    }
    return true
  }

  /** Asks the socket, because libp2p sees a websocket message only when it is complete. */
  #countBytes(): { read: number; written: number } {
    const { maConn } = this.#connection
    const socket = maConn?.socket ?? maConn?.websocket?._socket
    return { read: socket?.bytesRead ?? 0, written: socket?.bytesWritten ?? 0 }
  }
}

function settlesWithin(promise: Promise<void>, ms: number): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(false), ms).unref()
    const onSettled = (): void => {
      clearTimeout(timer)
      resolve(true)
    }
    promise.then(onSettled, onSettled)
  })
}

/** Prefers a yamux ping, which takes a fifth of the bytes of the ping protocol. Mplex has no pings. */
async function sendPing(connection: Connection & ConnectionInternals): Promise<void> {
  if (connection.muxer.ping !== undefined) {
    await connection.muxer.ping()
    return
  }
  // Without a signal, libp2p would limit the negotiation to a fixed time.
  const stream = await connection.newStream(PING_PROTOCOL, { signal: new AbortController().signal })
  const bytes = byteStream(stream)
  await bytes.write(randomBytes(PING_BYTES))
  await bytes.read({ bytes: PING_BYTES })
  await stream.close()
}
