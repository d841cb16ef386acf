import {
  type AbortOptions,
  type Connection,
  ConnectionClosedError,
  type ConnectionStatus,
  type Logger,
  type MessageStreamEvents,
  type MultiaddrConnection,
  type MultiaddrConnectionTimeline,
  type NewStreamOptions,
  type PeerId,
  type PeerStore,
  type Stream,
  StreamCloseEvent,
  type StreamHandlerRecord,
  type StreamMuxer,
  TooManyInboundProtocolStreamsError,
  TooManyOutboundProtocolStreamsError,
  TypedEventEmitter,
  UnsupportedProtocolError
} from '@libp2p/interface'
import { handle, select } from '@libp2p/multistream-select'
import { CODE_P2P, type Multiaddr } from '@multiformats/multiaddr'
import { timeoutSignal } from '../../base/lib/async/clock.ts'
import type { Handshake } from './handshake.ts'

// The defaults of libp2p. Streams are counted for each protocol and connection.
const MAX_INBOUND_STREAMS = 32
const MAX_OUTBOUND_STREAMS = 64
const NEGOTIATION_TIMEOUT_MS = 10_000
const CLOSE_TIMEOUT_MS = 1_000

/** The parts of the host that its connections share. */
export interface ConnectionComponents {
  readonly handlers: ReadonlyMap<string, StreamHandlerRecord>
  readonly peerStore: Pick<PeerStore, 'merge'>
}

/** An outbound connection. Negotiates the protocol of each stream, and limits the number of streams. */
export class MiniConnection extends TypedEventEmitter<MessageStreamEvents> implements Connection {
  readonly id = Math.random().toString(36).slice(2)
  readonly direction = 'outbound'
  readonly direct = true
  readonly remotePeer: PeerId
  readonly remoteAddr: Multiaddr
  readonly encryption: string
  readonly multiplexer: string
  readonly timeline: MultiaddrConnectionTimeline
  readonly log: Logger
  /** `base/peers/transport/link.ts` pings through it. */
  readonly muxer: StreamMuxer
  readonly #wire: MultiaddrConnection
  readonly #components: ConnectionComponents

  constructor(components: ConnectionComponents, handshake: Handshake) {
    super()
    const { wire, secured, remotePeer, encryption, muxerFactory } = handshake
    const muxer = muxerFactory.createStreamMuxer(secured)
    this.#components = components
    this.#wire = wire
    this.muxer = muxer
    this.remotePeer = remotePeer
    this.remoteAddr = wire.remoteAddr
      .decapsulateCode(CODE_P2P)
      .encapsulate(`/p2p/${remotePeer.toString()}`)
    this.encryption = encryption
    this.multiplexer = muxer.protocol
    this.timeline = wire.timeline
    this.log = wire.log
    muxer.addEventListener('stream', ({ detail: stream }) => {
      this.#accept(stream).catch((error: Error) => stream.abort(error))
    })
    wire.addEventListener('close', ({ local, error }) =>
      this.dispatchEvent(new StreamCloseEvent(local, error))
    )
  }

  get status(): ConnectionStatus {
    return this.#wire.status
  }

  get streams(): Stream[] {
    return this.muxer.streams
  }

  async newStream(protocols: string | string[], options: NewStreamOptions = {}): Promise<Stream> {
    if (this.status !== 'open' || this.muxer.status !== 'open') {
      throw new ConnectionClosedError()
    }
    const offered = [protocols].flat()
    // Given one protocol, the muxer of OptimisticNegotiation negotiates it.
    const protocol = offered.length === 1 ? offered[0] : undefined
    const stream = await this.muxer.createStream({ ...options, protocol })
    try {
      stream.protocol ||= await select(stream, offered, {
        signal: options.signal ?? timeoutSignal(NEGOTIATION_TIMEOUT_MS)
      })
      // As in libp2p, the options of a handler win over those of the call.
      const { maxOutboundStreams } =
        this.#components.handlers.get(stream.protocol)?.options ?? options
      if (this.#countLike(stream) > (maxOutboundStreams ?? MAX_OUTBOUND_STREAMS)) {
        throw new TooManyOutboundProtocolStreamsError(
          `too many open streams for ${stream.protocol}`
        )
      }
      await this.#recordProtocol(stream)
      return stream
    } catch (error) {
      stream.abort(error as Error)
      throw error
    }
  }

  async close({ signal = timeoutSignal(CLOSE_TIMEOUT_MS) }: AbortOptions = {}): Promise<void> {
    await this.muxer.close({ signal })
    await this.#wire.close({ signal })
  }

  abort(error: Error): void {
    this.muxer.abort(error)
    this.#wire.abort(error)
  }

  /** Passes a stream that the peer has opened to its handler. */
  async #accept(stream: Stream): Promise<void> {
    const { handlers } = this.#components
    const signal = timeoutSignal(NEGOTIATION_TIMEOUT_MS)
    stream.protocol = await handle(stream, [...handlers.keys()], { signal })
    const record = handlers.get(stream.protocol)
    if (record === undefined) {
      throw new UnsupportedProtocolError(`the handler for ${stream.protocol} was removed`)
    }
    if (this.#countLike(stream) > (record.options.maxInboundStreams ?? MAX_INBOUND_STREAMS)) {
      throw new TooManyInboundProtocolStreamsError(`too many open streams for ${stream.protocol}`)
    }
    await this.#recordProtocol(stream)
    await record.handler(stream, this)
  }

  /** Counts the streams with the protocol and direction of this one, including itself. */
  #countLike({ protocol, direction }: Stream): number {
    return this.streams.filter(
      (stream) => stream.protocol === protocol && stream.direction === direction
    ).length
  }

  async #recordProtocol({ protocol }: Stream): Promise<void> {
    await this.#components.peerStore.merge(this.remotePeer, { protocols: [protocol] })
  }
}
