import type { IncomingMessage } from 'node:http'
import { BlockList, isIP, type Socket, SocketAddress } from 'node:net'
import { InvalidArgumentError } from 'waku-light/errors'

/** Why the node refused or closed a connection. */
export type ConnectionLimit =
  /** The node already had `maxConnections`. */
  | 'total'
  /** The node already had `maxConnectionsPerAddress` from the client's address. */
  | 'address'
  /** The handshake failed, or took longer than `handshakeTimeoutMs`. */
  | 'handshake'
  /** The client did not answer a ping within `idleTimeoutMs`. */
  | 'idle'

export interface ConnectionLimitsInit {
  readonly maxConnections: number
  readonly maxConnectionsPerAddress: number
  readonly handshakeTimeoutMs: number
  readonly maxStreams: number
  readonly trustedProxies: readonly string[]
}

/** What a client may send on a new stream before the node has read any of it. */
const STREAM_WINDOW_BYTES = 256 * 1024

/** Leaves room for relay and sync, whose windows grow. */
const MIN_WEBSOCKET_BYTES = 16 * 1024 * 1024

/** Counts sockets, in total and by the address of the client, as soon as they are accepted. */
export class ConnectionLimits {
  readonly #init: ConnectionLimitsInit
  readonly #proxies = new BlockList()
  readonly #byAddress = new Map<string, number>()
  /** How many connections were refused or closed, by limit. */
  readonly counts = new Map<ConnectionLimit, number>()
  readonly handshakeTimeoutMs: number
  /** The largest websocket message after the handshake. On a slow link, a client sends all its waiting requests as one. */
  readonly maxWebSocketBytes: number
  #total = 0

  /** @throws {@link InvalidArgumentError} if a proxy is not an IP address or a subnet */
  constructor(init: ConnectionLimitsInit) {
    this.#init = init
    this.handshakeTimeoutMs = init.handshakeTimeoutMs
    this.maxWebSocketBytes = Math.max(MIN_WEBSOCKET_BYTES, init.maxStreams * STREAM_WINDOW_BYTES)
    for (const proxy of init.trustedProxies) {
      const [address = '', prefix] = proxy.split('/')
      const family = familyOf(address)
      try {
        this.#proxies.addSubnet(
          address,
          Number.parseInt(prefix ?? (family === 'ipv4' ? '32' : '128'), 10),
          family
        )
      } catch {
        throw new InvalidArgumentError(
          'trustedProxies',
          `must be IP addresses or subnets, not '${proxy}'`
        )
      }
    }
  }

  /** Counts a connection that was refused or closed. */
  recordHit(limit: ConnectionLimit): void {
    this.counts.set(limit, (this.counts.get(limit) ?? 0) + 1)
  }

  /** Counts a new socket until it closes. Destroys it if there are too many. */
  accept(socket: Socket): void {
    if (this.#total >= this.#init.maxConnections) {
      this.recordHit('total')
      socket.destroy()
      return
    }
    this.#total++
    socket.once('close', () => this.#total--)
    if (!this.#isProxy(socket.remoteAddress) && !this.#countAddress(socket, socket.remoteAddress)) {
      socket.destroy()
    }
  }

  /**
   * Counts a websocket that came through a trusted proxy, by the address of its client.
   *
   * @returns the address of the client, or undefined if that address has too many connections
   */
  acceptRequest({ socket, headers }: IncomingMessage): string | undefined {
    const { remoteAddress = '' } = socket
    if (!this.#isProxy(remoteAddress)) {
      return remoteAddress
    }
    // Each proxy adds the address that connected to it. Entries that the client sent itself come first, and cannot be trusted.
    const forwarded = String(headers['x-forwarded-for'] ?? '').split(',')
    const client = forwarded
      .map(withoutPort)
      .filter((address) => address !== '')
      .findLast((address) => !this.#isProxy(address))
    const address = client !== undefined && isIP(client) > 0 ? client : remoteAddress
    return this.#countAddress(socket, address) ? address : undefined
  }

  #isProxy(address = ''): boolean {
    return isIP(address) > 0 && this.#proxies.check(address, familyOf(address))
  }

  #countAddress(socket: Socket, address = ''): boolean {
    const key = toNetwork(address)
    const count = this.#byAddress.get(key) ?? 0
    if (count >= this.#init.maxConnectionsPerAddress) {
      this.recordHit('address')
      return false
    }
    this.#byAddress.set(key, count + 1)
    socket.once('close', () => {
      const left = (this.#byAddress.get(key) ?? 1) - 1
      if (left > 0) {
        this.#byAddress.set(key, left)
      } else {
        this.#byAddress.delete(key)
      }
    })
    return true
  }
}

/** Some proxies write `203.0.113.7:51234` or `[2001:db8::7]:51234`. */
function withoutPort(entry: string): string {
  return entry
    .replaceAll('"', '')
    .trim()
    .replace(/^(?:\[([^\]]*)\]|([\d.]+))(?::\d+)?$/, '$1$2')
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return address.includes(':') ? 'ipv6' : 'ipv4'
}

/** Returns an IPv4 address, or the /64 prefix of an IPv6 address, because providers give each customer a whole /64 network. */
export function toNetwork(address: string): string {
  if (isIP(address) !== 6) {
    return address
  }
  const canonical = new SocketAddress({ address, family: 'ipv6' }).address
  if (canonical.startsWith('::ffff:')) {
    return canonical.slice('::ffff:'.length) // IPv4
  }
  const zeros = ':0'.repeat(9 - canonical.split(':').length)
  return canonical.replace('::', `${zeros}:`).split(':').slice(0, 4).join(':')
}
