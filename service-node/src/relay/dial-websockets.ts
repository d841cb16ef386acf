import { once } from 'node:events'
import type { Transport } from '@libp2p/interface'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { ConnectionError } from 'waku-light/errors'
import { parseAddress } from 'waku-light/internal'
// @libp2p/websockets listens with `ws` too. Unlike the WebSocket of Node.js, it says why a dial has failed.
import { WebSocket } from 'ws'
import { errorMessage } from '../errors.ts'
import { setImmediate } from '../next-turn.ts'

/** The private method with which @libp2p/websockets opens a socket. */
interface WithConnect extends Transport {
  _connect?(address: Multiaddr, options: { signal?: AbortSignal }): Promise<WebSocket>
}

/** A socket that is closing is cut when nothing has arrived for this long. `ws` would keep the process running for 30 s. */
const CLOSING_MS = 3_000

/**
 * Makes the websocket transport open the URL that a client would open. The original (10.1.31) refuses an address with a path.
 * Other transports stay as they are.
 */
export function dialLikeClients<Components>(
  create: (components: Components) => Transport
): (components: Components) => Transport {
  return (components) => {
    const transport: WithConnect = create(components)
    if (transport[Symbol.toStringTag] === '@libp2p/websockets') {
      const dialFilter = transport.dialFilter.bind(transport)
      transport.dialFilter = (addresses) =>
        addresses.filter((address) => dialFilter([withoutPath(address)]).length > 0)
      transport._connect = (address, { signal }) => openSocket(address, signal)
    }
    return transport
  }
}

function withoutPath(address: Multiaddr): Multiaddr {
  return multiaddr(address.getComponents().filter(({ name }) => name !== 'http-path'))
}

async function openSocket(address: Multiaddr, signal: AbortSignal | undefined): Promise<WebSocket> {
  const { url } = parseAddress(address.toString())
  if (url === undefined) {
    throw new ConnectionError(`${address.toString()} needs a valid host and port`)
  }
  const socket = new WebSocket(url, { perMessageDeflate: false })
  socket.binaryType = 'arraybuffer'
  socket.on('error', () => {}) // `close` follows.
  // `ws` would emit what came with the HTTP answer before libp2p listens. go-libp2p speaks that early.
  socket.once('open', () => {
    socket.pause()
    setImmediate(() => socket.resume())
  })
  let closing: NodeJS.Timeout | undefined
  socket.on('message', () => closing?.refresh()) // On a slow link, the peer may still be reading.
  socket.once('close', () => clearTimeout(closing))
  const close = socket.close.bind(socket)
  socket.close = (code) => {
    close(code)
    closing ??= setTimeout(() => socket.terminate(), CLOSING_MS).unref()
  }
  try {
    await once(socket, 'open', { signal })
    return socket
  } catch (cause) {
    socket.terminate()
    const reason = signal?.aborted ? 'no response' : errorMessage(cause)
    throw new ConnectionError(`cannot open ${url.href}: ${reason}`, { cause })
  }
}
