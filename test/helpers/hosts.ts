import { noise } from '@chainsafe/libp2p-noise'
import { yamux } from '@chainsafe/libp2p-yamux'
import { identify } from '@libp2p/identify'
import { webSockets } from '@libp2p/websockets'
import { createLibp2p } from 'libp2p'
import { adaptWindows, batchWrites } from '../../src/base/peers/transport/adapters.ts'
// Not the index files, which `LIGHT_NODE=mini` redirects.
import { createLightNode } from '../../src/node/create-light-node.ts'
import { createLightNode as createMiniNode } from '../../src/node/mini/create-mini-node.ts'

/** `createLightNode` of both entries. */
export const HOSTS = { libp2p: createLightNode, mini: createMiniNode } as const

export type HostName = keyof typeof HOSTS

export const HOST_NAMES: readonly HostName[] = ['libp2p', 'mini']

/** Creates an app's own libp2p, as docs/more/own-libp2p.md shows it. */
export function createOwnLibp2p() {
  return createLibp2p({
    transports: [webSockets()],
    connectionEncrypters: [batchWrites(noise())],
    streamMuxers: [adaptWindows(yamux())],
    services: { identify: identify() },
    connectionMonitor: { abortConnectionOnPingFailure: false },
    connectionGater: { denyDialMultiaddr: () => false }
  })
}

/** Alternates between the hosts. Takes no random number, which would change the other choices of a seed. */
export function hostFor(number: number): HostName {
  return number % 2 === 0 ? 'libp2p' : 'mini'
}
