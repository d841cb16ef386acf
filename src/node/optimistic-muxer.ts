import type { MessageStream, Stream, StreamMuxer } from '@libp2p/interface'
import { monotonicNowWithSleep as now } from '../base/lib/async/clock.ts'
import { withSignals } from '../base/lib/async/deadline.ts'
import {
  MAX_SILENCE_MS,
  type OptimisticStream,
  type OptimisticStreams
} from '../base/peers/transport/connection-hooks.ts'
import { Negotiation } from './multistream.ts'

/** Streams to open before the peer has sent anything: js-libp2p drops a new connection with more than ten. */
export const MAX_FIRST_STREAMS = 8

/** Options of {@link OptimisticMuxer}. */
export interface OptimisticMuxerOptions {
  readonly muxer: StreamMuxer
  /** The encrypted connection below the muxer. */
  readonly secured: MessageStream
  /** Called if the peer refuses a protocol that libp2p asked for. */
  readonly forget: (protocol: string) => void
}

/** Patches a muxer so that its outgoing streams do not wait for the negotiation, those of libp2p included. */
export class OptimisticMuxer implements OptimisticStreams {
  readonly #options: OptimisticMuxerOptions
  /** Opens a stream without negotiation. */
  readonly createStream: StreamMuxer['createStream']
  readonly #heard: Promise<void>
  #heardAtMs: number
  #opened = 0
  #isDisabled = false
  #isUnread = false

  /** The muxer must already listen to the connection, because data only reaches the listeners that exist when it arrives. */
  constructor(options: OptimisticMuxerOptions) {
    this.#options = options
    const { muxer, secured } = options
    this.createStream = muxer.createStream.bind(muxer)
    muxer.createStream = async ({ protocol, ...init } = {}) => {
      if (protocol === undefined || !this.isUsable) {
        return await this.createStream(init)
      }
      const { stream, negotiation } = await this.#negotiate(protocol, init.signal)
      negotiation.send()
      return stream
    }
    this.#heardAtMs = now()
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#heard = promise
    secured.addEventListener('close', () => resolve())
    secured.addEventListener('message', () => {
      this.#heardAtMs = now()
      resolve()
    })
  }

  get isUsable(): boolean {
    return !this.#isDisabled && now() - this.#heardAtMs < MAX_SILENCE_MS
  }

  async open(
    protocol: string,
    signal: AbortSignal,
    onAgreed: () => void
  ): Promise<OptimisticStream> {
    const { stream, negotiation } = await this.#negotiate(protocol, signal, onAgreed)
    negotiation.sendWithNext()
    return {
      stream,
      state: () =>
        this.#isUnread && negotiation.state === 'pending' ? 'unread' : negotiation.state
    }
  }

  disable(): void {
    this.#isDisabled = true
  }

  /** Ends all streams. A peer that does not speak the muxer's protocol has read nothing. */
  abort(error: Error): void {
    this.#isUnread = error.name === 'UnsupportedProtocolError'
    this.#isDisabled = true
    this.#options.muxer.abort(error)
  }

  async #negotiate(
    protocol: string,
    signal: AbortSignal | undefined,
    onAgreed?: () => void
  ): Promise<{ readonly stream: Stream; readonly negotiation: Negotiation }> {
    if (++this.#opened > MAX_FIRST_STREAMS) {
      await withSignals([signal], async () => await this.#heard)
    }
    const stream = await this.createStream()
    stream.protocol = protocol // tells libp2p that it is negotiated
    const negotiation = new Negotiation(stream, protocol, (error) => {
      if (error === undefined) {
        onAgreed?.()
        return
      }
      if (onAgreed === undefined) {
        this.#options.forget(protocol)
      }
      stream.abort(error)
      stream.send = () => {
        throw error // libp2p may pass the stream on only after this
      }
    })
    closeAfterReply(stream, negotiation)
    return { stream, negotiation }
  }
}

/** Delays the end of our side until the peer has agreed: js-libp2p (@libp2p/utils 7.4.1) resets a stream that ends earlier. */
function closeAfterReply(stream: Stream, negotiation: Negotiation): void {
  const close = stream.close.bind(stream)
  stream.close = async (options) => {
    if (negotiation.state === 'pending') {
      await withSignals([options?.signal], async () => await negotiation.ended)
    }
    await close(options)
  }
}
