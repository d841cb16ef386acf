import { type IncomingMessage, STATUS_CODES } from 'node:http'
import type { Server, Socket } from 'node:net'
import type { Server as TlsServer } from 'node:tls'
import type { Listener, MultiaddrConnection, Transport, Upgrader } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { webSockets } from '@libp2p/websockets'
import type { ConnectionLimits } from './connection-limits.ts'

/** The largest websocket message before the handshake is done. A message of Noise has at most 64 KiB. */
const MAX_HANDSHAKE_BYTES = 256 * 1024

/** Streams pause while this much waits in a websocket. With libp2p's 4 MiB, a few slow clients would fill `maxIncomingBytes`. */
const MAX_UNSENT_BYTES = 128 * 1024

/** The `drain` event of the socket comes first. */
const UNSENT_POLL_MS = 1000

/** The internals of a connection of @libp2p/tcp. */
interface TcpConnection extends MultiaddrConnection {
  readonly socket: Socket
  readonly websocket?: undefined
}

/** The internals of a connection of @libp2p/websockets, and of its socket of `ws`. */
interface WebSocketConnection extends MultiaddrConnection {
  readonly websocket: {
    readonly _receiver: { _maxPayload: number }
    readonly _socket: Socket
  }
  checkBufferedAmount(): void
}

/** Creates a transport from the components of a libp2p node. */
type TransportFactory = (components: Parameters<ReturnType<typeof webSockets>>[0]) => Transport

/** The internals of the listeners of @libp2p/tcp and @libp2p/websockets. */
interface SocketListener extends Listener {
  readonly server: Server
}

interface WebSocketListener extends SocketListener {
  /** Undefined without a certificate, and before the listener starts. */
  readonly https?: TlsServer
  readonly wsServer: { readonly options: { maxPayload: number } }
  onUpgrade(request: IncomingMessage, socket: Socket, head: Buffer): void
}

/** Creates the transports of a node, which apply the limits to incoming connections. */
export function createTransports(
  limits: ConnectionLimits,
  tls: { readonly cert: string; readonly key: string } | undefined
): TransportFactory[] {
  const listening = webSockets({
    inboundHandshakeTimeout: 0, // see patchListener
    https: tls && { ...tls },
    maxBufferedAmount: MAX_UNSENT_BYTES,
    bufferedAmountPollInterval: UNSENT_POLL_MS
  })
  // Dialed sockets keep the defaults. Nothing listens for their `drain`, so they would wait for the slow poll.
  const createWebSockets: TransportFactory = (components) => {
    const transport = webSockets()(components)
    transport.createListener = (options) => listening(components).createListener(options)
    return transport
  }
  return [
    applyLimits(tcp(), limits, (listener) => listener),
    applyLimits(createWebSockets, limits, (listener) =>
      patchListener(listener as WebSocketListener, limits)
    )
  ]
}

/** Uses another certificate for new connections to wss addresses. */
export function setCertificate(
  listeners: readonly Listener[],
  certificate: { readonly cert: string; readonly key: string }
): void {
  for (const { https } of listeners as readonly Partial<WebSocketListener>[]) {
    https?.setSecureContext(certificate)
  }
}

function applyLimits(
  create: TransportFactory,
  limits: ConnectionLimits,
  adapt: (listener: SocketListener) => Listener
): TransportFactory {
  return (components) => {
    const transport = create(components)
    const createListener = transport.createListener.bind(transport)
    transport.createListener = (options) => {
      const { upgrader } = options
      const upgradeInbound: typeof upgrader.upgradeInbound = async (given, init) => {
        const connection = given as TcpConnection | WebSocketConnection
        const { websocket } = connection
        limits.countBuffers(
          connection,
          websocket === undefined ? connection.socket : patchWebSocket(connection)
        )
        await upgrader.upgradeInbound(connection, init).catch((error: unknown) => {
          limits.recordHit('handshake')
          if (connection.writableNeedsDrain) {
            connection.abort(error as Error) // libp2p would wait forever for a client that does not read.
          }
          throw error
        })
        if (websocket !== undefined) {
          websocket._receiver._maxPayload = limits.maxWebSocketBytes
        }
      }
      const counting = Object.assign(Object.create(upgrader) as Upgrader, { upgradeInbound })
      const listener = createListener({ ...options, upgrader: counting }) as SocketListener
      listener.server.prependListener('connection', (socket) => limits.accept(socket))
      return adapt(listener)
    }
    return transport
  }
}

/** Returns the socket of the connection. */
function patchWebSocket(connection: WebSocketConnection): Socket {
  return connection.websocket._socket.on('drain', () => {
    if (connection.writableNeedsDrain) {
      connection.checkBufferedAmount()
    }
  })
}

/**
 * Patches the listener of @libp2p/websockets (10.1.31), so that our limits apply. Its own timeout would start again at each step of a
 * handshake.
 */
function patchListener(listener: WebSocketListener, limits: ConnectionLimits): Listener {
  listener.wsServer.options.maxPayload = MAX_HANDSHAKE_BYTES
  /** Connections that are not websockets yet, by {@link toKey}, because TLS wraps the socket. */
  const sockets = new Set<string>()
  listener.server.on('connection', (socket: Socket) => {
    const key = toKey(socket)
    const timer = setTimeout(() => {
      if (sockets.delete(key)) {
        limits.recordHit('handshake')
        socket.destroy()
      }
    }, limits.handshakeTimeoutMs)
    sockets.add(key)
    socket.once('close', () => {
      clearTimeout(timer)
      sockets.delete(key)
    })
  })
  const onUpgrade = listener.onUpgrade.bind(listener)
  listener.onUpgrade = (request, socket, head) => {
    sockets.delete(toKey(socket))
    if (!limits.acceptOrigin(request)) {
      refuse(socket, 403)
      return
    }
    const client = limits.acceptRequest(request)
    if (client === undefined) {
      refuse(socket, 429)
      return
    }
    Object.defineProperty(socket, 'remoteAddress', { value: client }) // libp2p reads the client's address from here.
    onUpgrade(request, socket, head)
  }
  return listener
}

/** Answers a request for a websocket, and closes the socket even if the client keeps its side open. */
function refuse(socket: Socket, status: number): void {
  socket.on('error', () => undefined)
  socket.write(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nConnection: close\r\n\r\n`)
  socket.destroySoon()
}

function toKey({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`
}
