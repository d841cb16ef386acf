import type { Stream } from '@libp2p/interface'
import { Semaphore } from '../lib/concurrency.ts'
import { DEFAULT_MAX_MESSAGE_BYTES } from '../message/message.ts'
import { createFrames, type Frames } from '../peers/frames.ts'

/** Frames of this length are always read, because a network's limit may be higher than the app knows. */
const MIN_FRAME_LIMIT_BYTES = 8 * DEFAULT_MAX_MESSAGE_BYTES

/** Room in a frame for the pubsub topic, and for nodes that allow a little more than the network's limit. */
const FRAME_MARGIN_BYTES = 64 * 1024

/** Streams that are read at the same time. Others wait, which costs less memory. */
const MAX_STREAMS = 64

/**
 * Reads the streams on which one node pushes messages. logos-delivery uses one stream for all messages. go-waku opens one for
 * each message and leaves it open, so the oldest streams that have delivered something are closed when others wait.
 */
export class PushStreams {
  readonly #onFrame: (frame: Uint8Array) => void
  readonly #maxFrameBytes: () => number
  readonly #slots = new Semaphore(MAX_STREAMS, Infinity)
  /** Streams that have delivered a message and wait for the next one, the oldest first. */
  readonly #idle = new Set<Stream>()

  constructor(onFrame: (frame: Uint8Array) => void, maxMessageBytes: () => number) {
    this.#maxFrameBytes = () =>
      Math.max(MIN_FRAME_LIMIT_BYTES, maxMessageBytes() + FRAME_MARGIN_BYTES)
    this.#onFrame = onFrame
  }

  /**
   * Reads a stream until the node closes it.
   *
   * @throws if the stream breaks or a frame is too long, or the signal's own reason
   */
  async read(stream: Stream, signal: AbortSignal): Promise<void> {
    const reading = this.#slots.run(() => this.#readFrames(stream, signal), signal)
    this.#makeRoom()
    // Close our side only after the node has closed its side. Otherwise logos-delivery would open a stream for each message.
    await (await reading)?.close(signal)
  }

  /** Returns undefined if the stream was closed to make room. */
  async #readFrames(stream: Stream, signal: AbortSignal): Promise<Frames | undefined> {
    const frames = createFrames(stream, this.#maxFrameBytes)
    let frame = await frames.read(signal)
    while (frame !== undefined) {
      this.#onFrame(frame)
      frame = frames.take()
      if (frame === undefined) {
        this.#idle.add(stream)
        this.#makeRoom()
        try {
          frame = await frames.read(signal)
        } catch (error) {
          if (!this.#idle.has(stream)) {
            return undefined
          }
          throw error
        } finally {
          this.#idle.delete(stream)
        }
      }
    }
    return frames
  }

  #makeRoom(): void {
    const [oldest] = this.#idle
    if (oldest !== undefined && this.#slots.waiting > 0) {
      this.#idle.delete(oldest)
      oldest.abort(new Error('too many streams are open'))
    }
  }
}
