import type { IncomingMessage } from 'node:http'
import { BlockList, isIP, type Socket } from 'node:net'
import type { MultiaddrConnection } from '@libp2p/interface'
import { InvalidArgumentError } from 'waku-light/errors'
import { describeRefusal } from '../input/origins.ts'
import type { Logger } from '../logger.ts'
import { DEFAULT_OPTIONS } from '../options.ts'
import { BufferBudget } from './buffer-budget.ts'
import { ConnectionBuffers } from './connection-buffers.ts'
import { toNetwork } from './network.ts'
import { PageTurns } from './page-turns.ts'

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
  /** The buffers of all connections exceeded `maxIncomingBytes`, and the client's address held most. */
  | 'memory'
  /** The client is a web page that is not in `origins`. */
  | 'origin'

/** The other limits end connections that are dead. */
const WARNINGS: Partial<Record<ConnectionLimit, string>> = {
  total:
    'rejected a connection because the node has reached its connection limit. Raise --max-connections',
  address:
    'rejected a connection because its IP address has too many open connections. If the address belongs to your proxy, set --trusted-proxy. If these are your users, raise --max-connections-per-address',
  memory:
    'closed a connection because the receive buffers are full. If the traffic is legitimate, raise the maxIncomingBytes option of createServiceNode()'
}

const UNTRUSTED_PROXY =
  "a client connected through an untrusted proxy, so it counts towards the proxy's per-address limits. If the proxy is yours, add its address with --trusted-proxy"
const SILENT_PROXY =
  "a WebSocket connection from a trusted proxy did not include a client address, so it counts towards the proxy's per-address limits. Unless the client is a local program, configure the proxy to set X-Forwarded-For"

export interface ConnectionLimitsInit {
  readonly logger: Logger
  readonly maxConnections: number
  readonly maxConnectionsPerAddress: number
  readonly handshakeTimeoutMs: number
  readonly maxStreams: number
  readonly maxMessageBytes: number
  readonly maxPageBytes: number
  readonly maxIncomingBytes: number
  readonly origins: readonly string[] | undefined
  readonly trustedProxies: readonly string[]
}

/**
 * On a slow link, the light node sends its waiting requests as one websocket message: up to 32 streams, with a window of 256 KiB each.
 * Other peers send at most one request or one RPC of relay in a message.
 */
const WEBSOCKET_BYTES = 32 * 256 * 1024

/** Counts sockets, in total and by the address of the client, as soon as they are accepted. */
export class ConnectionLimits {
  readonly #init: ConnectionLimitsInit
  readonly #proxies = new BlockList()
  readonly #byAddress = new Map<string, number>()
  readonly #budget: BufferBudget
  readonly #pageTurns: PageTurns
  /** How many connections were refused or closed, by limit. */
  readonly counts = new Map<ConnectionLimit, number>()
  readonly handshakeTimeoutMs: number
  /** The largest websocket message after the handshake. */
  readonly maxWebSocketBytes: number
  #total = 0

  /** @throws an {@link InvalidArgumentError} if a proxy is not an IP address or a subnet */
  constructor(init: ConnectionLimitsInit) {
    this.#init = init
    this.handshakeTimeoutMs = init.handshakeTimeoutMs
    this.maxWebSocketBytes = Math.max(WEBSOCKET_BYTES, 2 * init.maxMessageBytes)
    this.#budget = new BufferBudget(init.maxIncomingBytes)
    this.#pageTurns = new PageTurns(
      Math.min(init.maxPageBytes, DEFAULT_OPTIONS.maxPageBytes),
      init.maxConnectionsPerAddress
    )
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
          `contains an invalid IP address or subnet: '${proxy}'`
        )
      }
    }
  }

  /** Counts a connection that was refused or closed. `details` are for the log. */
  recordHit(limit: ConnectionLimit, details: object = {}, warning = WARNINGS[limit]): void {
    if (warning !== undefined) {
      this.#init.logger.warn(details, warning)
    }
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
      if ((headers['x-forwarded-for'] ?? headers['x-real-ip'] ?? headers.forwarded) !== undefined) {
        this.#init.logger.warn({ proxy: remoteAddress }, UNTRUSTED_PROXY)
      }
      return remoteAddress
    }
    // Each proxy adds the address that connected to it. Entries that the client sent itself come first, and cannot be trusted.
    const forwarded = String(headers['x-forwarded-for'] ?? '')
      .split(',')
      .map(withoutPort)
      .filter((address) => address !== '')
    const client = forwarded.findLast((address) => !this.#isProxy(address))
    if (isIP(forwarded.at(-1) ?? '') === 0) {
      this.#init.logger.warn({ proxy: remoteAddress }, SILENT_PROXY)
    }
    const address = client !== undefined && isIP(client) > 0 ? client : remoteAddress
    return this.#countAddress(socket, address) ? address : undefined
  }

  /** Whether a websocket may come from its origin. Only browsers have to send one. */
  acceptOrigin({ headers }: IncomingMessage): boolean {
    const { origins } = this.#init
    // Version 8 of the protocol, which `ws` still accepts, has another name for the header.
    const origin = (headers.origin ?? headers['sec-websocket-origin'])?.toString()
    // Safari sends the id of an extension in upper case.
    if (origins === undefined || origin === undefined || origins.includes(origin.toLowerCase())) {
      return true
    }
    this.recordHit('origin', { origin }, describeRefusal(origin))
    return false
  }

  /** Counts the buffers of an incoming connection until its socket closes. */
  countBuffers(connection: MultiaddrConnection, socket: Socket): ConnectionBuffers {
    const network = toNetwork(socket.remoteAddress ?? '')
    return new ConnectionBuffers(connection, {
      socket,
      network,
      budget: this.#budget,
      pageTurns: this.#pageTurns,
      onEvicted: () => this.recordHit('memory', { client: network })
    })
  }

  #isProxy(address = ''): boolean {
    return isIP(address) > 0 && this.#proxies.check(address, familyOf(address))
  }

  #countAddress(socket: Socket, address = ''): boolean {
    const key = toNetwork(address)
    const count = this.#byAddress.get(key) ?? 0
    if (count >= this.#init.maxConnectionsPerAddress) {
      this.recordHit('address', { client: key })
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
