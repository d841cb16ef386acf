import type { Stream } from '@libp2p/interface'
import { FILTER_PUSH_PROTOCOL, RECONCILIATION_PROTOCOL, TRANSFER_PROTOCOL } from 'waku-light/wire'
import { RELAY_PROTOCOL } from '../relay/relay.ts'
import { CHUNK_BYTES, type ChunkList, type Chunks, compact, weigh } from './chunks.ts'
import type { PageTurns, Turn } from './page-turns.ts'

/** Protocols that read one length-prefixed frame after another, for as long as the stream lasts. */
const FRAME_READERS: readonly string[] = [
  RELAY_PROTOCOL,
  RECONCILIATION_PROTOCOL,
  TRANSFER_PROTOCOL
]

/** The start of the ids of all versions of store. */
const STORE_PREFIX = '/vac/waku/store'

/** The internals of a stream of @libp2p/utils. */
export interface StreamInternals extends Stream {
  readonly readBuffer: ChunkList
  readonly writeBuffer: ChunkList
  onData(data: Chunks): void
}

/** What a stream needs to know about its connection. */
export interface StreamOwner {
  readonly network: string
  readonly pageTurns: PageTurns
}

const byStream = new WeakMap<Stream, StreamBuffers>()

/** Returns the buffers of a stream. Undefined if this node dialed the connection. */
export function buffersOf(stream: Stream): StreamBuffers | undefined {
  return byStream.get(stream)
}

/** Counts the memory of a stream. Readers hide their buffers, so received bytes count until they are known to be gone. */
export class StreamBuffers {
  readonly #stream: StreamInternals
  readonly #owner: StreamOwner
  #state: 'reading' | 'answering' | 'discarding' = 'reading'
  #receivedBytes = 0
  /** What has been received since the end of the last frame. */
  #unfinishedBytes = 0
  /** Readers keep a buffer that has grown. */
  #largestFrameBytes = 0
  /** The current frame: its length as far as it is known, the bytes of its prefix so far, and the missing bytes of its body. */
  readonly #frame = { length: 0, prefixBytes: 0, missingBytes: 0 }

  constructor(stream: StreamInternals, owner: StreamOwner) {
    this.#stream = stream
    this.#owner = owner
    byStream.set(stream, this)
    const onData = stream.onData.bind(stream)
    stream.onData = (data) => {
      if (data.byteLength > 0) {
        const chunk = compact(data)
        this.#count(chunk)
        onData(chunk)
      }
    }
  }

  /** Whether the stream has closed, and no request of it is being answered. */
  get isOver(): boolean {
    return this.#stream.timeline.close !== undefined && this.#state !== 'answering'
  }

  get bytes(): number {
    const { protocol, readBuffer, writeBuffer } = this.#stream
    if (this.#state === 'discarding' || protocol === FILTER_PUSH_PROTOCOL) {
      // `maxUnreadBytes` and `filter.maxBufferBytes` limit what waits to be written.
      return weigh(readBuffer)
    }
    const readBytes = FRAME_READERS.includes(protocol)
      ? this.#unfinishedBytes + this.#largestFrameBytes + weigh(readBuffer)
      : this.#receivedBytes
    return readBytes + weigh(writeBuffer)
  }

  /**
   * Keeps counting the request, even if the stream is reset. A store query also waits for its turn.
   *
   * @throws the abort reason of the signal, or an error if the stream closes meanwhile
   */
  async startAnswering(signal: AbortSignal): Promise<Turn | undefined> {
    const turn = this.#stream.protocol.startsWith(STORE_PREFIX)
      ? await this.#owner.pageTurns.take(this.#owner, this.#stream, signal)
      : undefined
    this.#state = 'answering'
    return turn
  }

  /** Stops counting what was received: the request is answered, and further data is discarded. */
  startDiscarding(): void {
    this.#state = 'discarding'
  }

  #count(chunk: Uint8Array): void {
    const bytes = chunk.length + CHUNK_BYTES
    this.#receivedBytes += bytes
    this.#unfinishedBytes += bytes
    const { protocol } = this.#stream
    // Negotiation has the same frames.
    if (protocol === '' || FRAME_READERS.includes(protocol)) {
      this.#findFrames(chunk)
    }
  }

  #findFrames(chunk: Uint8Array): void {
    const frame = this.#frame
    for (let offset = 0; offset < chunk.length;) {
      if (frame.missingBytes > 0) {
        const bytes = Math.min(frame.missingBytes, chunk.length - offset)
        frame.missingBytes -= bytes
        offset += bytes
      } else {
        const byte = chunk[offset++] ?? 0
        frame.length += (byte & 0x7f) * 128 ** Math.min(frame.prefixBytes++, 7)
        if (byte > 0x7f) {
          continue
        }
        frame.missingBytes = frame.length
      }
      if (frame.missingBytes === 0) {
        this.#largestFrameBytes = Math.max(this.#largestFrameBytes, frame.length)
        this.#unfinishedBytes = offset < chunk.length ? chunk.length + CHUNK_BYTES : 0
        frame.length = 0
        frame.prefixBytes = 0
      }
    }
  }
}
