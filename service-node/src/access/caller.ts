import { isIPv4 } from 'node:net'
import type { Connection, PeerId } from '@libp2p/interface'
import { toNetwork } from '../limits/network.ts'

/** The sender of a request. */
export interface Caller {
  readonly peer: PeerId
  readonly address: string
  /** The IPv4 address or IPv6 /64 network. Limits count by this. */
  readonly network: string
  readonly connection?: Connection
}

/** Behind a trusted proxy, `remoteAddr` has the address of the client as well. */
export function toCaller(connection: Connection): Caller {
  const { remotePeer, remoteAddr } = connection
  const [, address = ''] = /\/ip[46]\/([^/]+)/.exec(remoteAddr.toString()) ?? []
  const network = toNetwork(address)
  // A socket that listens on both families reports an IPv4 client as ::ffff:a.b.c.d.
  return { peer: remotePeer, address: isIPv4(network) ? network : address, network, connection }
}
