// Not the index files, which `LIGHT_NODE=mini` redirects.
import { createLightNode } from '../../src/node/create-light-node.ts'
import { createLightNode as createMiniNode } from '../../src/node/mini/create-mini-node.ts'

/** `createLightNode` of both entries. */
export const HOSTS = { libp2p: createLightNode, mini: createMiniNode } as const

export type HostName = keyof typeof HOSTS

export const HOST_NAMES: readonly HostName[] = ['libp2p', 'mini']

/** Alternates between the hosts. Takes no random number, which would change the other choices of a seed. */
export function hostFor(number: number): HostName {
  return number % 2 === 0 ? 'libp2p' : 'mini'
}
