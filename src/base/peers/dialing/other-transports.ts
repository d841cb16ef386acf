// What it takes to dial more than websockets. The light node of a page does not contain this file.

import type { Libp2p } from '@libp2p/interface'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { ConnectionError } from '../../../errors.ts'
import { type AddressPolicy, isWebSocket, namesOf } from '../model/addresses.ts'
import { dialFirst } from './dialer.ts'
import { markAsNaming, namesNode } from './unreached.ts'

/** Transports besides websockets. */
export interface OtherTransports extends Required<Pick<AddressPolicy, 'toStandIn'>> {
  /** Dials the addresses of one node. */
  readonly dialFirst: typeof dialFirst
}

const HOST = /^(ip4|ip6|dns|dns4|dns6)$/

/** An address of each transport that lists of nodes contain. These are never dialed. */
const SAMPLES = ['/dns4/node.example/tcp/1', '/ip4/192.0.2.1/udp/1/quic-v1']

/** Allows plain TCP. */
export function allowTcp(): OtherTransports {
  return allowTransports((kind) => kind === 'tcp', 'not a WebSocket or TCP address')
}

/**
 * Allows some kinds of addresses, see {@link kindOf}.
 *
 * @param reason - why the other kinds are refused
 */
function allowTransports(canDial: (kind: string) => boolean, reason: string): OtherTransports {
  return {
    dialFirst: dialWebSocketsFirst,
    toStandIn(address, refuse) {
      if (!canDial(kindOf(address))) {
        refuse(reason)
      }
      const [{ name = '', value = '' } = {}] = address.getComponents()
      // An address without a host, such as /unix or /dnsaddr, may lead anywhere. It counts as private.
      return multiaddr(`${HOST.test(name) ? `/${name}/${value}` : '/ip4/0.0.0.0'}/tcp/1/wss`)
    }
  }
}

/**
 * Asks an app's libp2p which kinds of addresses it can dial. It answers asynchronously, so it is asked once: about the given addresses,
 * and about {@link SAMPLES} for those that come later. Further kinds are simply tried, as is TCP at a host that cannot be asked.
 */
export async function askTransports(
  libp2p: Partial<Pick<Libp2p, 'isDialable'>>,
  addresses: readonly string[]
): Promise<OtherTransports> {
  if (libp2p.isDialable === undefined) {
    return allowTcp()
  }
  const answers = new Map<string, boolean>()
  for (const text of [...addresses, ...SAMPLES]) {
    try {
      const address = multiaddr(text)
      const kind = kindOf(address)
      // For /dnsaddr, libp2p would wait for the DNS.
      if (!isWebSocket(address) && !kind.includes('dnsaddr') && answers.get(kind) !== true) {
        answers.set(kind, await libp2p.isDialable(address))
      }
    } catch {
      // It is a URL, or is refused with a reason later.
    }
  }
  return allowTransports(
    (kind) => answers.get(kind) !== false,
    'not a WebSocket address, and libp2p has no other transport that can dial it'
  )
}

/** The protocols of an address between its host and its peer id, such as `udp quic-v1`. */
function kindOf(address: Multiaddr): string {
  const names = namesOf(address)
  return names
    .slice(HOST.test(names[0] ?? '') ? 1 : 0, names.at(-1) === 'p2p' ? -1 : undefined)
    .join(' ')
}

/** Dials other addresses only when all websockets have failed. In a race, TCP would win on a slow link, because it has fewer round trips. */
const dialWebSocketsFirst: typeof dialFirst = async (libp2p, multiaddrs, timeoutMs, signal) => {
  const webSockets = multiaddrs.filter(isWebSocket)
  const others = multiaddrs.filter((address) => !isWebSocket(address))
  if (webSockets.length === 0 || others.length === 0) {
    return await dialFirst(libp2p, multiaddrs, timeoutMs, signal)
  }
  const errors: Error[] = []
  for (const addresses of [webSockets, others]) {
    try {
      return await dialFirst(libp2p, addresses, timeoutMs, signal)
    } catch (error) {
      signal.throwIfAborted()
      errors.push(error as Error)
    }
  }
  const error = new ConnectionError(errors.map(({ message }) => message).join('; '), {
    cause: new AggregateError(errors)
  })
  throw errors.every(namesNode) ? markAsNaming(error) : error
}
