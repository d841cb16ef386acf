import type { Server, Socket } from 'node:net'
import { noise } from '@chainsafe/libp2p-noise'
import { yamux } from '@chainsafe/libp2p-yamux'
import type { GossipSub } from '@libp2p/gossipsub'
import { identify } from '@libp2p/identify'
import type {
  Connection,
  ConnectionEncrypter,
  Libp2p,
  Listener,
  MessageStream,
  PrivateKey,
  Stream,
  StreamMuxer,
  StreamMuxerFactory
} from '@libp2p/interface'
import { mplex } from '@libp2p/mplex'
import { ping } from '@libp2p/ping'
import { tcp } from '@libp2p/tcp'
import { webSockets } from '@libp2p/websockets'
import { createLibp2p } from 'libp2p'
import { wakuGossipsub } from '../../src/relay/relay.ts'
import { agentOf, habitsOf, type Release } from './releases.ts'

/** The largest message that the node relays by default. */
export const MAX_MESSAGE_BYTES = 153_600

/** How long a slow node delays a window update. */
const SLOW_MS = 50

/** How long the node reads from a connection that it turns away. */
const READ_AHEAD_MS = 30

/** How long a node that stops waits for its clients. */
const STOP_MS = 1_000

export type ReferenceLibp2p = Libp2p<{ pubsub: GossipSub }>

export interface ReferenceLibp2pOptions {
  readonly host: string
  readonly port?: number | undefined
  readonly hasOnlyTcp?: boolean | undefined
  readonly privateKey?: PrivateKey | undefined
  readonly maxMessageBytes?: number | undefined
  readonly pubsubTopics: readonly string[]
  readonly release?: Release | undefined
  readonly agent?: string | undefined
  /** Whether the node delays window updates. */
  readonly isSlow: boolean
}

/**
 * Creates a libp2p that behaves on the wire as nim-libp2p does in the reference node: it leaves Nagle's algorithm on, writes each
 * frame separately, negotiates the muxer after the handshake, and updates a window when half of it is used.
 */
export async function createReferenceLibp2p({
  host,
  port = 0,
  hasOnlyTcp,
  privateKey,
  maxMessageBytes = MAX_MESSAGE_BYTES,
  pubsubTopics,
  release,
  agent = agentOf(release),
  isSlow
}: ReferenceLibp2pOptions): Promise<ReferenceLibp2p> {
  const { windowBytes } = habitsOf(release)
  return await createLibp2p({
    start: false,
    privateKey,
    nodeInfo: { userAgent: agent },
    addresses: { listen: [`/ip4/${host}/tcp/${port}${hasOnlyTcp ? '' : '/ws'}`] },
    transports: [hasOnlyTcp ? tcp({ listenOpts: { noDelay: false } }) : webSocketsWithNagle],
    connectionEncrypters: [plainNoise],
    streamMuxers: [
      () => strictYamux(windowBytes, isSlow),
      mplex({ disconnectThreshold: Infinity })
    ],
    connectionGater: { denyDialMultiaddr: () => false },
    connectionMonitor: { enabled: false },
    connectionManager: { inboundConnectionThreshold: Infinity },
    services: {
      identify: identify(),
      ping: ping(),
      pubsub: trackAllTopics(wakuGossipsub(pubsubTopics, maxMessageBytes))
    }
  })
}

/**
 * Closes a connection right after its handshake, without a word. Over a websocket, the node still executes the requests that were sent
 * ahead on it.
 */
export function turnAway(connection: Connection): void {
  const { muxer } = connection as unknown as { muxer: { send(): boolean } }
  muxer.send = () => true
  const close = (): void => connection.abort(new Error('too many connections of this peer'))
  if (connection.remoteAddr.toString().includes('/ws')) {
    setTimeout(() => setImmediate(close), READ_AHEAD_MS) // After a stall, timers run before sockets are read.
  } else {
    close()
  }
}

/** Keeps the subscriptions of peers to any topic, so that the node can publish to shards that it does not relay. */
function trackAllTopics(
  create: ReturnType<typeof wakuGossipsub>
): ReturnType<typeof wakuGossipsub> {
  return (components) => Object.assign(create(components), { allowedTopics: null })
}

/** The internals of the @libp2p/websockets listener that are patched here. */
interface WebSocketListener extends Listener {
  readonly server: Server
  onWsServerConnection(socket: WebSocket, request: unknown): void
}

const webSocketsWithNagle: ReturnType<typeof webSockets> = (components) => {
  const transport = webSockets()(components)
  const createListener = transport.createListener.bind(transport)
  transport.createListener = (options) => {
    const listener = createListener(options) as WebSocketListener
    const sockets = new Set<Socket>()
    const closeListener = listener.close.bind(listener)
    listener.close = async () => {
      // The listener would wait for ever for a client that has died before its first byte.
      const timer = setTimeout(() => sockets.forEach((socket) => socket.destroy()), STOP_MS)
      await closeListener().finally(() => clearTimeout(timer))
    }
    listener.server.on('connection', (socket: Socket) => {
      sockets.add(socket.on('close', () => sockets.delete(socket)))
      socket.setNoDelay(false)
      socket.setNoDelay = () => socket
    })
    const onConnection = listener.onWsServerConnection.bind(listener)
    listener.onWsServerConnection = (socket, request) => {
      const close = socket.close.bind(socket)
      socket.close = () => close() // libp2p passes a close code that may not be sent
      onConnection(socket, request)
    }
    return listener
  }
  return transport
}

function plainNoise(components: Parameters<ReturnType<typeof noise>>[0]): ConnectionEncrypter {
  const encrypter = noise()(components)
  const secure = encrypter.secureInbound.bind(encrypter)
  encrypter.secureInbound = async (wire, options) => {
    const secured = await secure(wire, { ...options, skipStreamMuxerNegotiation: true })
    const send = wire.send.bind(wire)
    wire.send = (data) => send(data.subarray()) // a list would be sent as several messages
    return secured
  }
  return encrypter
}

/** The internals of yamux streams that are patched here. */
interface YamuxStream extends Stream {
  recvWindow: number
  recvWindowCapacity: number
  maxStreamWindowSize: number
  sendWindowUpdate(): void
}

function strictYamux(windowBytes: number, isSlow: boolean): StreamMuxerFactory {
  const factory = yamux({ enableKeepAlive: false })()
  const create = factory.createStreamMuxer.bind(factory)
  return Object.assign(factory, {
    createStreamMuxer: (connection: MessageStream) => {
      const muxer: StreamMuxer = create(connection)
      const seam = muxer as unknown as { _newStream(...init: unknown[]): YamuxStream }
      const newStream = seam._newStream.bind(seam)
      seam._newStream = (...init) => strict(newStream(...init), windowBytes, isSlow)
      return muxer
    }
  })
}

function strict(stream: YamuxStream, windowBytes: number, isSlow: boolean): YamuxStream {
  stream.recvWindow = windowBytes
  stream.recvWindowCapacity = windowBytes
  stream.maxStreamWindowSize = windowBytes
  const update = stream.sendWindowUpdate.bind(stream)
  let isOpened = false
  stream.sendWindowUpdate = () => {
    if (!isOpened) {
      isOpened = true
      update()
    } else if (stream.recvWindowCapacity > windowBytes / 2) {
      return
    } else if (isSlow) {
      setTimeout(() => stream.status === 'open' && update(), SLOW_MS)
    } else {
      update()
    }
  }
  return stream
}
