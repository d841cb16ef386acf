import { setTimeout as delay } from 'node:timers/promises'
import type { Connection, Stream } from '@libp2p/interface'
import { FILTER_PUSH_PROTOCOL } from 'waku-light/wire'
import { type Link, linkOf, type TimeLimit } from '../limits/link.ts'
import { closeGracefully, discard, waitForDrain, writeFrame } from '../streams.ts'

/** Why a message was not delivered to a subscriber. */
export type DropReason =
  /** The subscriber is slow or disconnected, and its buffer is full. */
  | 'buffer-full'
  /** The subscriber has no push handler, or resets the streams. */
  | 'refused'
  /** The subscription ended before the message was written. */
  | 'unsubscribed'

export interface PushQueueInit {
  readonly maxBytes: number
  readonly idleTimeoutMs: number
  nowMs(): number
  /** The connection on which to push, if one is open. */
  connection(): Connection | undefined
  /** While this is true, frames stay queued. */
  isHeld?(): boolean
  onPushed(): void
  onDropped(reason: DropReason): void
}

interface Push {
  readonly frame: Uint8Array
  attempts: number
  writtenAtMs: number
}

interface PushStream {
  readonly stream: Stream
  readonly connection: Connection
  readonly ended: PromiseWithResolvers<void>
  first?: Push
}

/** The reference node's timeout for a subscriber that reads nothing. Here, it grows on a slow link. */
const STALL_LIMIT: TimeLimit = { ms: 20_000, isFixed: false }

/**
 * A frame counts as delivered once its stream has outlived it by the idle timeout, and this margin for late timers. On a slow link,
 * it also takes the answer to a later ping.
 */
const IN_FLIGHT_MARGIN_MS = 10_000

/** How long a client that closed an earlier stream may take to close the next one. */
const CLOSE_TIMEOUT_MS = 1000

/** Pause after the subscriber resets a stream. Doubles with each further reset. */
const MIN_PAUSE_MS = 100
const MAX_PAUSE_MS = 1000

const MAX_ATTEMPTS = 4
const MAX_STREAMS = 256

/**
 * Pushes frames to one subscriber, in order, on one stream. Frames that were in flight when the stream ended are written
 * again on the next one.
 *
 * Some clients, go-waku among them, read one frame and close the stream. They get a stream for each frame, one after the
 * other. go-waku resets streams that arrive too fast; their frames are written again after a pause.
 */
export class PushQueue {
  readonly #init: PushQueueInit
  /** Oldest first: frames in flight, then queued frames. */
  readonly #pushes: Push[] = []
  /** Number of frames in flight. */
  #inFlight = 0
  /** The link that they were written to. */
  #link: Link | undefined
  #bytes = 0
  #current: PushStream | undefined
  /** The connection on which the subscriber closed a stream. */
  #singleFrameConnection: Connection | undefined
  /** The connection on which a stream was opened ahead of the first frame. */
  #preparedConnection: Connection | undefined
  #isClosed = false
  #pauseMs = 0
  #isWriting = false

  constructor(init: PushQueueInit) {
    this.#init = init
  }

  /** Adds a frame, for {@link PushQueue.resume} to write. Drops the oldest frames if the buffer is full. */
  add(frame: Uint8Array): void {
    this.#pushes.push({ frame, attempts: 0, writtenAtMs: 0 })
    this.#bytes += frame.length
    while (this.#bytes > this.#init.maxBytes && this.#pushes.length > 1) {
      this.#removeOldest('buffer-full')
    }
  }

  /** Writes the queued frames, if the subscriber is connected. */
  resume(): void {
    if (!this.#isWriting) {
      this.#isWriting = true
      this.#writeWaiting().catch((error: Error) => this.#current?.stream.abort(error))
    }
  }

  /** Forgets frames that have arrived. */
  prune(): void {
    const ageMs = Math.max(this.#init.idleTimeoutMs, this.#link?.unconfirmedMs ?? 0)
    const sinceMs = this.#init.nowMs() - ageMs - IN_FLIGHT_MARGIN_MS
    while (this.#inFlight > 0 && (this.#pushes[0]?.writtenAtMs ?? 0) < sinceMs) {
      this.#removeOldest()
    }
  }

  /** Drops the queued frames and closes the stream. */
  close(): void {
    this.#isClosed = true
    while (this.#pushes.length > 0) {
      this.#removeOldest('unsubscribed')
    }
    this.#closeStream()
  }

  async #writeWaiting(): Promise<void> {
    try {
      const connection = this.#init.connection()
      if (this.#current && connection && this.#current.connection !== connection) {
        this.#onEnd(this.#current, false) // the client reconnected: the earlier connection may be dead
      }
      if (connection !== this.#preparedConnection) {
        // Opening costs several times as much as a frame. Otherwise, one message would pay that for all subscribers at once.
        this.#preparedConnection = connection
        if (this.#current === undefined) {
          await this.#open()
        }
      }
      while (this.#inFlight < this.#pushes.length) {
        const current = this.#current ?? (await this.#open())
        if (current === undefined) {
          return
        }
        const push = this.#pushes[this.#inFlight]
        if (push === undefined || this.#init.isHeld?.()) {
          return // the queue was closed meanwhile, or will be resumed
        }
        await this.#write(push, current)
      }
    } finally {
      this.#isWriting = false
      if (this.#isClosed) {
        this.#closeStream()
      }
    }
  }

  /** Returns undefined if the subscriber cannot be reached now. The frames stay queued, unless it has no push handler. */
  async #open(): Promise<PushStream | undefined> {
    if (this.#pauseMs > 0) {
      await delay(this.#pauseMs, undefined, { ref: false }) // The client may reconnect meanwhile.
    }
    const connection = this.#init.connection()
    if (connection === undefined) {
      return undefined
    }
    try {
      const stream = await linkOf(connection).within(STALL_LIMIT, (signal) =>
        connection.newStream([FILTER_PUSH_PROTOCOL], { signal, maxOutboundStreams: MAX_STREAMS })
      )
      const current = { stream, connection, ended: Promise.withResolvers<void>() }
      stream.addEventListener('message', discard)
      stream.addEventListener('remoteCloseWrite', () => this.#onEnd(current, true))
      stream.addEventListener('close', () => this.#onEnd(current, false))
      this.#current = current
      return current
    } catch (error) {
      if (error instanceof Error && error.name === 'UnsupportedProtocolError') {
        while (this.#pushes.length > 0) {
          this.#removeOldest('refused')
        }
      }
      return undefined
    }
  }

  async #write(push: Push, current: PushStream): Promise<void> {
    this.prune()
    this.#inFlight++
    push.attempts++
    push.writtenAtMs = this.#init.nowMs()
    current.first ??= push
    const link = linkOf(current.connection)
    this.#link = link
    try {
      await writeFrame(current.stream, push.frame, () =>
        link.within(STALL_LIMIT, (signal) => waitForDrain(current.stream, signal))
      )
      this.#init.onPushed()
    } catch (error) {
      current.stream.abort(error as Error)
      this.#onEnd(current, false)
    }
    if (this.#singleFrameConnection === current.connection) {
      setTimeout(current.ended.resolve, CLOSE_TIMEOUT_MS).unref()
      await current.ended.promise
      if (this.#current === current) {
        this.#singleFrameConnection = undefined // the client keeps this stream open
      }
    }
  }

  #onEnd(current: PushStream, isClosedByClient: boolean): void {
    if (this.#current !== current) {
      return
    }
    this.#closeStream()
    this.prune()
    if (isClosedByClient && current.first && this.#pushes[0] === current.first) {
      this.#singleFrameConnection = current.connection
      this.#removeOldest() // the client has read it
    }
    const isReset = !isClosedByClient && current.connection.status === 'open'
    this.#pauseMs = isReset ? Math.min(2 * this.#pauseMs || MIN_PAUSE_MS, MAX_PAUSE_MS) : 0
    this.#inFlight = 0
    while ((this.#pushes[0]?.attempts ?? 0) >= MAX_ATTEMPTS) {
      this.#removeOldest('refused')
    }
    this.resume()
  }

  #closeStream(): void {
    if (this.#current !== undefined) {
      const { stream, ended } = this.#current
      this.#current = undefined
      ended.resolve()
      closeGracefully(stream)
    }
  }

  #removeOldest(reason?: DropReason): void {
    this.#bytes -= this.#pushes.shift()?.frame.length ?? 0
    if (this.#inFlight > 0) {
      this.#inFlight--
    } else if (reason !== undefined) {
      this.#init.onDropped(reason)
    }
  }
}
