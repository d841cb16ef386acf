import type {
  Connection,
  ConnectionEncrypter,
  Libp2pEvents,
  MessageStream,
  MultiaddrConnection,
  PeerId,
  PeerStore,
  SecuredConnection,
  Stream,
  StreamMuxer,
  Transport,
  TypedEventTarget,
  Upgrader
} from '@libp2p/interface'
import type { AbstractMultiaddrConnection } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import { monotonicNowWithSleep } from '../base/lib/async/clock.ts'
import { withDeadline, withSignals } from '../base/lib/async/deadline.ts'
import {
  hooksOf,
  MAX_SILENCE_MS,
  type OptimisticStream,
  type OptimisticStreams
} from '../base/peers/transport/connection-hooks.ts'
import { encodeNegotiation, Negotiation, sharesPrefix } from './multistream.ts'
import { releaseAnswers } from './nagle.ts'
import { type CreateWebSockets, type DialOptions, withUpgrade } from './websockets.ts'

type UpgradeOptions = Parameters<Upgrader['upgradeOutbound']>[1]

/** The components of libp2p that a transport gets. */
type Components = Parameters<CreateWebSockets>[0] & {
  readonly peerStore: Pick<PeerStore, 'get' | 'patch'>
  readonly events: TypedEventTarget<Libp2pEvents>
}

/**
 * A node with Nagle's algorithm sends the rest of its first reply at least this much later than the beginning, in milliseconds:
 * it waits for an acknowledgement, which our side delays.
 */
const NAGLE_MS = 20

/** A dial with an optimistic handshake. */
interface Attempt {
  readonly address: Multiaddr
  readonly upgrader: Upgrader
  /** True if the handshake failed in a way that waiting for replies may avoid. */
  isWorthRepeating: boolean
  muxer?: OptimisticMuxer
}

/**
 * Negotiates the encrypter, the muxer and each outgoing stream without waiting for the peer's reply. libp2p
 * waits each time, so that a first request takes more than six round trips and each later one two. This way it takes three and one.
 *
 * If a peer cannot handle it, the handshake is repeated at once with waiting, and later streams of the connection wait.
 *
 * @see docs/contributing/round-trips.md
 */
export class OptimisticNegotiation {
  readonly #handshakeTimeoutMs: number
  readonly #isNeededAt: ((address: Multiaddr) => boolean) | undefined
  readonly #attempts = new WeakMap<object, Attempt>()
  /** Addresses whose handshake must wait for replies. */
  readonly #excluded = new Set<string>()
  readonly #protocols = new Map<string, PeerProtocols>()
  #peerStore: Components['peerStore'] | undefined

  /**
   * @param handshakeTimeoutMs - a handshake that takes longer is repeated with waiting
   * @param isNeededAt - tells where to try it although it has failed before, which a broken link can cause too
   */
  constructor(handshakeTimeoutMs: number, isNeededAt?: (address: Multiaddr) => boolean) {
    this.#isNeededAt = isNeededAt
    this.#handshakeTimeoutMs = handshakeTimeoutMs
  }

  /** Wraps a transport for libp2p's `transports`. */
  transport(create: CreateWebSockets): (components: Components) => Transport {
    return (components) => {
      this.#peerStore = components.peerStore
      components.events.addEventListener('peer:identify', ({ detail }) => {
        this.#protocolsOf(detail.peerId).setListed(detail.protocols)
      })
      const transport = create(components)
      const dial = transport.dial.bind(transport)
      transport.dial = async (address, options) => await this.#dial(dial, address, options)
      return transport
    }
  }

  /** Wraps an encrypter for libp2p's `connectionEncrypters`. */
  encrypter<T>(
    create: (components: T) => ConnectionEncrypter
  ): (components: T) => ConnectionEncrypter {
    return (components) => {
      const encrypter = create(components)
      const secure = encrypter.secureOutbound.bind(encrypter)
      encrypter.secureOutbound = async (connection, options) => {
        const attempt = this.#attempts.get(connection)
        try {
          const secured = await secure(connection, options)
          return attempt === undefined ? secured : this.#withMuxer(attempt, secured)
        } catch (error) {
          if (attempt !== undefined) {
            attempt.isWorthRepeating = (error as Error).name !== 'UnexpectedPeerError'
          }
          throw error
        }
      }
      return encrypter
    }
  }

  async #dial(
    dial: Transport['dial'],
    address: Multiaddr,
    options: DialOptions
  ): Promise<Connection> {
    const key = address.toString()
    if (this.#excluded.has(key) && this.#isNeededAt?.(address) !== true) {
      return await dial(address, options)
    }
    const attempt: Attempt = { address, upgrader: options.upgrader, isWorthRepeating: false }
    const upgrade = (connection: MultiaddrConnection, init: UpgradeOptions): Promise<Connection> =>
      this.#upgrade(attempt, connection, init)
    try {
      return await dial(address, withUpgrade(options, upgrade))
    } catch (error) {
      if (!attempt.isWorthRepeating || options.signal.aborted) {
        throw error
      }
    }
    const connection = await dial(address, options)
    this.#excluded.add(key)
    return connection
  }

  async #upgrade(
    attempt: Attempt,
    connection: MultiaddrConnection,
    init: UpgradeOptions
  ): Promise<Connection> {
    const { upgrader } = attempt
    this.#attempts.set(connection, attempt)
    attempt.isWorthRepeating = true
    const replyDelayMs = assumeEncrypter(upgrader, connection)
    const upgraded = await withDeadline(
      'handshake',
      { signal: init.signal },
      this.#handshakeTimeoutMs,
      async ({ signal }) => await upgrader.upgradeOutbound(connection, { ...init, signal })
    )
    const { muxer } = attempt
    if (muxer !== undefined) {
      hooksOf(upgraded).optimisticStreams = muxer
      if (replyDelayMs() > NAGLE_MS) {
        releaseAnswers(upgraded, muxer.createStream, replyDelayMs())
      }
    }
    return upgraded
  }

  /** Uses the muxer that the encrypter's handshake has settled, or else assumes that the peer agrees to our first one. */
  #withMuxer(attempt: Attempt, secured: SecuredConnection): SecuredConnection {
    const { connection, remotePeer } = secured
    const [first] = attempt.upgrader.getStreamMuxers().values()
    const factory = secured.streamMuxer ?? first
    if (factory === undefined) {
      return secured
    }
    if (secured.streamMuxer === undefined) {
      const negotiation = new Negotiation(connection, factory.protocol, (error) => {
        if (error !== undefined) {
          this.#excluded.add(attempt.address.toString())
          attempt.muxer?.abort(error)
          connection.abort(error)
        }
      })
      negotiation.send()
    }
    const streamMuxer = {
      ...factory,
      createStreamMuxer: () => {
        const muxer = factory.createStreamMuxer(connection)
        attempt.muxer = new OptimisticMuxer({
          muxer,
          secured: connection,
          protocols: this.#protocolsOf(remotePeer),
          forget: (protocol) => this.#forget(remotePeer, protocol),
          now: monotonicNowWithSleep
        })
        return muxer
      }
    }
    return { ...secured, streamMuxer }
  }

  #protocolsOf(peerId: PeerId): PeerProtocols {
    const key = peerId.toString()
    const protocols = this.#protocols.get(key) ?? new PeerProtocols()
    this.#protocols.set(key, protocols)
    return protocols
  }

  /** Corrects libp2p's peer store, which lists a protocol as soon as a stream for it is open. */
  #forget(peerId: PeerId, protocol: string): void {
    const undo = async (): Promise<void> => {
      const peer = await this.#peerStore?.get(peerId)
      const protocols = peer?.protocols.filter((known) => known !== protocol)
      await this.#peerStore?.patch(peerId, { protocols })
    }
    undo().catch(() => undefined)
  }
}

/**
 * Passes the expected reply to libp2p as soon as it has proposed its first encrypter, and checks the real reply later.
 *
 * @returns a function that reads {@link Negotiation.replyDelayMs}
 */
function assumeEncrypter(upgrader: Upgrader, connection: MultiaddrConnection): () => number {
  const [protocol = ''] = upgrader.getConnectionEncrypters().keys()
  const proposal = encodeNegotiation(protocol)
  const { send } = connection
  const { onData } = connection as AbstractMultiaddrConnection
  let negotiation: Negotiation | undefined
  connection.send = (data) => {
    connection.send = send
    const isProposal =
      data.byteLength === proposal.length && sharesPrefix(data.subarray(), proposal)
    if (isProposal) {
      negotiation = new Negotiation(connection, protocol, (error) => {
        if (error !== undefined) {
          connection.abort(error)
        }
      })
      negotiation.markSent()
    }
    const canSendMore = connection.send(data)
    if (isProposal) {
      queueMicrotask(() => onData.call(connection, proposal))
    }
    return canSendMore
  }
  return () => negotiation?.replyDelayMs ?? 0
}

/** Streams to open before the peer has sent anything: js-libp2p drops a new connection with more than ten. */
export const MAX_FIRST_STREAMS = 8

/** Options of {@link OptimisticMuxer}. */
export interface OptimisticMuxerOptions {
  readonly muxer: StreamMuxer
  /** The encrypted connection below the muxer. */
  readonly secured: MessageStream
  readonly protocols: PeerProtocols
  /** Called if the peer refuses a protocol that libp2p asked for. */
  readonly forget: (protocol: string) => void
  /** The current time in milliseconds. */
  readonly now: () => number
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
    const { muxer, secured, now } = options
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
    return !this.#isDisabled && this.#options.now() - this.#heardAtMs < MAX_SILENCE_MS
  }

  sortProtocols(protocols: readonly string[]): string[] {
    return this.#options.protocols.sort(protocols)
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
    const { protocols, forget } = this.#options
    if (++this.#opened > MAX_FIRST_STREAMS) {
      await withSignals([signal], async () => await this.#heard)
    }
    const stream = await this.createStream()
    stream.protocol = protocol // tells libp2p that it is negotiated
    const negotiation = new Negotiation(stream, protocol, (error) => {
      if (negotiation.state !== 'invalid') {
        protocols.setSpoken(protocol, error === undefined)
      }
      if (error === undefined) {
        onAgreed?.()
        return
      }
      if (onAgreed === undefined) {
        forget(protocol)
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

/** The protocols that a peer is known to speak or to lack. */
export class PeerProtocols {
  #listed: ReadonlySet<string> | undefined
  readonly #refused = new Set<string>()

  /** Sets what the peer lists in identify. Replaces what was known before. */
  setListed(protocols: readonly string[]): void {
    this.#listed = new Set(protocols)
    this.#refused.clear()
  }

  /** Records that the peer has accepted or refused a protocol. */
  setSpoken(protocol: string, isSpoken: boolean): void {
    if (isSpoken) {
      this.#refused.delete(protocol)
    } else {
      this.#refused.add(protocol)
    }
  }

  /** Moves protocols that the peer seems to lack to the end. They stay in the list, because the peer may have been updated. */
  sort(protocols: readonly string[]): string[] {
    const isLacking = (protocol: string): boolean =>
      this.#refused.has(protocol) || this.#listed?.has(protocol) === false
    return [...protocols].sort((a, b) => Number(isLacking(a)) - Number(isLacking(b)))
  }
}
