// libp2p limits some buffers of each connection, and none of them in total. This file reads them through its private members.

import type { Socket } from 'node:net'
import type { MessageStream, StreamMuxer } from '@libp2p/interface'
import type { CreateMuxer } from 'waku-light'
import { setImmediate } from '../next-turn.ts'
import type { BufferBudget, BufferHolder } from './buffer-budget.ts'
import { CHUNK_BYTES, type ChunkList, type Chunks, compact, weigh, weighRest } from './chunks.ts'
import type { PageTurns } from './page-turns.ts'
import { StreamBuffers, type StreamInternals } from './stream-buffers.ts'

/** What a stream costs without any data: its objects, listeners and timers. */
const STREAM_BYTES = 16 * 1024

/** Idle clients keep a few streams open. `maxConnections` limits those. */
const FREE_STREAMS = 8

/** A push stream pauses below this. Otherwise, one large message to a few hundred subscribers would fill the budget. */
const FREE_UNSENT_BYTES = 256 * 1024

const STREAMS_PER_UPDATE = 64

/** libp2p keeps the timer of a negotiation for this long, even if the stream is reset. */
const NEGOTIATION_MS = 10_000

/** What the plain and the encrypted connection have in common. */
interface Layer extends MessageStream {
  readonly readBuffer: ChunkList
  readonly writeBuffer: ChunkList
  onData(data: Chunks): void
}

/** A connection of @libp2p/tcp or @libp2p/websockets. */
interface Wire extends Layer {
  readonly websocket?: { readonly _receiver: Receiver }
}

/** The decoder of `ws`. */
interface Receiver {
  readonly _buffers: Uint8Array[]
  readonly _fragments: Uint8Array[]
}

interface NoiseStream extends Layer {
  readonly decoder: { readonly buffer: ChunkList }
}

/** Yamux or mplex. */
interface Muxer extends StreamMuxer {
  readonly decoder: { readonly buffer: ChunkList } | { readonly _buffer: ChunkList }
  _newStream(...init: unknown[]): StreamInternals
  onRemoteStream(stream: StreamInternals): void
}

export interface ConnectionBuffersInit {
  readonly socket: Socket
  readonly network: string
  readonly budget: BufferBudget
  readonly pageTurns: PageTurns
  onEvicted(): void
}

const byLayer = new WeakMap<MessageStream, ConnectionBuffers>()

/** Counts the buffers of the encryption, if those of its connection are counted. */
export function countEncryption(wire: MessageStream, encrypted: MessageStream): void {
  byLayer.get(wire)?.addEncryption(encrypted as NoiseStream)
}

/** Counts the buffers of a muxer and its streams, if those of its connection are counted. */
export function countMuxer<Components>(create: CreateMuxer<Components>): CreateMuxer<Components> {
  return (components) => {
    const factory = create(components)
    const createStreamMuxer = factory.createStreamMuxer.bind(factory)
    factory.createStreamMuxer = (connection) => {
      const muxer = createStreamMuxer(connection)
      byLayer.get(connection)?.addMuxer(muxer as Muxer)
      return muxer
    }
    return factory
  }
}

/** Counts everything that an incoming connection holds in memory, from its socket to its streams, until the socket closes. */
export class ConnectionBuffers implements BufferHolder {
  readonly network: string
  readonly #init: ConnectionBuffersInit
  readonly #wire: Wire
  readonly #decoders: ChunkList[] = []
  readonly #queues: ChunkList[] = []
  readonly #streams = new Set<StreamBuffers>()
  /** Streams that were closed before they had a protocol, and whose timers still run. */
  #abandonedStreams = 0
  /** The handshake hides its buffers, so all of it counts until it is done. */
  #handshakeBytes: number | undefined = 0
  /** What the socket has delivered of an unfinished websocket message. */
  #messageBytes = 0
  #isMessageComplete = false
  #isUpdateDue = false
  #isClosed = false

  constructor(wire: MessageStream, init: ConnectionBuffersInit) {
    this.network = init.network
    this.#init = init
    this.#wire = wire as Wire
    this.#addLayer(this.#wire, (data) => {
      this.#isMessageComplete = true
      return data
    })
    // This listener comes after that of the transport, so the chunk has passed through all layers.
    init.socket.on('data', (chunk: Uint8Array) => {
      this.#countMessage(chunk)
      this.#update()
    })
    init.socket.once('close', () => this.#close())
  }

  addEncryption(encrypted: NoiseStream): void {
    this.#addLayer(encrypted, compact)
    this.#decoders.push(encrypted.decoder.buffer)
  }

  addMuxer(muxer: Muxer): void {
    this.#handshakeBytes = undefined
    const { decoder } = muxer
    this.#decoders.push('buffer' in decoder ? decoder.buffer : decoder._buffer)
    const newStream = muxer._newStream.bind(muxer)
    muxer._newStream = (...init) => this.#addStream(newStream(...init))
    // One websocket message can open a hundred thousand streams.
    const onRemoteStream = muxer.onRemoteStream.bind(muxer)
    let opened = 0
    muxer.onRemoteStream = (stream) => {
      if (++opened % STREAMS_PER_UPDATE === 0) {
        this.#update()
      }
      if (!this.#isClosed) {
        onRemoteStream(stream)
      }
    }
  }

  measure(): number {
    if (this.#isClosed) {
      return 0
    }
    const { socket } = this.#init
    const fragments = this.#wire.websocket?._receiver._fragments.length ?? 0
    let bytes = (this.#handshakeBytes ?? 0) + this.#messageBytes + fragments * CHUNK_BYTES
    const unsentBytes = socket.writableLength + countWrites(socket) * CHUNK_BYTES
    bytes += Math.max(0, unsentBytes - FREE_UNSENT_BYTES)
    for (const list of this.#decoders) {
      bytes += weighRest(list)
    }
    for (const list of this.#queues) {
      bytes += weigh(list)
    }
    for (const stream of this.#streams) {
      if (stream.isOver) {
        this.#streams.delete(stream)
      } else {
        bytes += stream.bytes
      }
    }
    const streams = this.#streams.size + this.#abandonedStreams
    return bytes + Math.max(0, streams - FREE_STREAMS) * STREAM_BYTES
  }

  evict(): void {
    this.#close()
    this.#init.onEvicted()
    this.#wire.abort(new Error("the connection was closed because the node's buffers are full"))
    this.#init.socket.destroy() // libp2p may have given up the connection already, and be waiting for the client.
  }

  #addLayer(layer: Layer, adapt: (data: Chunks) => Chunks): void {
    byLayer.set(layer, this)
    this.#queues.push(layer.readBuffer, layer.writeBuffer)
    const onData = layer.onData.bind(layer)
    layer.onData = (data) => {
      if (this.#handshakeBytes !== undefined) {
        this.#handshakeBytes += data.byteLength + CHUNK_BYTES
      }
      onData(adapt(data))
    }
    this.#watchWrites(layer)
  }

  #addStream(stream: StreamInternals): StreamInternals {
    this.#streams.add(new StreamBuffers(stream, this.#init))
    this.#watchWrites(stream)
    stream.addEventListener('close', () => {
      stream.writeBuffer.consume(stream.writeBuffer.byteLength)
      if (stream.protocol === '' && stream.direction === 'inbound') {
        this.#abandonedStreams++
        setTimeout(() => this.#abandonedStreams--, NEGOTIATION_MS).unref()
      }
    })
    return stream
  }

  /** Relay and filter write to a client that sends nothing. */
  #watchWrites(stream: MessageStream): void {
    const send = stream.send.bind(stream)
    stream.send = (data) => {
      const hasRoom = send(data)
      if (!(hasRoom || this.#isUpdateDue)) {
        this.#isUpdateDue = true
        queueMicrotask(() => this.#update())
      }
      return hasRoom
    }
  }

  /** `ws` keeps whole chunks alive, with the pings between the fragments. */
  #countMessage(chunk: Uint8Array): void {
    const { _buffers = [], _fragments = [] } = this.#wire.websocket?._receiver ?? {}
    const earlierBytes = this.#isMessageComplete ? 0 : this.#messageBytes
    const isEmpty = _buffers.length + _fragments.length === 0
    this.#messageBytes = isEmpty ? 0 : earlierBytes + chunk.length + CHUNK_BYTES
    this.#isMessageComplete = false
  }

  #update(): void {
    this.#isUpdateDue = false
    this.#init.budget.update(this)
  }

  #close(): void {
    this.#isClosed = true
    this.#init.budget.remove(this)
    // Timers and filter subscriptions keep a closed connection alive for minutes. A decoder may still be running now.
    setImmediate(() => {
      for (const list of [...this.#decoders, ...this.#queues]) {
        list.consume(list.byteLength)
      }
      this.#wire.websocket?._receiver._buffers.splice(0)
      this.#wire.websocket?._receiver._fragments.splice(0)
      this.#streams.clear()
    })
  }
}

/** Returns the number of writes that wait in a socket. */
function countWrites(socket: Socket): number {
  const { _writableState } = socket as { _writableState?: { bufferedRequestCount?: number } }
  return _writableState?.bufferedRequestCount ?? 0
}
