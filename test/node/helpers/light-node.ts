import type {
  PeerRequest,
  PeerResponse,
  ServicePeers
} from '../../../src/base/peers/service-peers.ts'
import { createLightNode, type LightNode, type LightNodeOptions } from '../../../src/node/index.ts'
import type { NodeState } from '../../../src/node/light-node.ts'
import { createPeer } from '../../helpers/fake-peers.ts'
import { ECHO_PROTOCOL } from './scripted-node.ts'

/** Body of the request and its echo. */
export const BODY = Uint8Array.of(1, 2, 3)

const running = new Set<LightNode>()

/** Starts a light node in cluster 1, which `closeLightNodes` closes. */
export async function startLightNode(
  serviceNodes: readonly string[],
  options: Partial<LightNodeOptions> = {}
): Promise<LightNode> {
  const node = await createLightNode({
    serviceNodes,
    network: { clusterId: 1, shards: [0, 1, 2, 3, 4, 5, 6, 7] },
    ...options
  })
  running.add(node)
  return node
}

/** For `afterEach`. */
export async function closeLightNodes(): Promise<void> {
  await Promise.all(Array.from(running, (node) => node.close()))
  running.clear()
}

/** Sends a request to the first candidate, or to the given peer. */
export async function askEcho(
  { servicePeers }: { readonly servicePeers: ServicePeers },
  options: Partial<PeerRequest> & {
    readonly peerId?: string
    readonly signal?: AbortSignal
  } = {}
): Promise<PeerResponse> {
  const { peerId, signal = new AbortController().signal, ...request } = options
  const [first] = servicePeers.candidates()
  return await servicePeers.request(
    createPeer({ peerId: peerId ?? first?.peerId ?? '' }),
    {
      protocols: [ECHO_PROTOCOL],
      encode: () => BODY,
      maxResponseBytes: 100,
      isIdempotent: true,
      ...request
    },
    signal
  )
}

/** Resolves when the next peer connects or disconnects. */
export async function nextChange(node: LightNode, connected: boolean): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>()
  const end = node.onConnectionChange((change) => {
    if (change.connected === connected) {
      resolve(change.peerId)
    }
  })
  try {
    return await promise
  } finally {
    end()
  }
}

/** Resolves to the first state that meets the condition. */
export async function until(
  node: LightNode,
  fits: (state: NodeState) => boolean
): Promise<NodeState> {
  const { promise, resolve } = Promise.withResolvers<NodeState>()
  const end = node.onStateChange((state) => fits(state) && resolve(state))
  if (fits(node.state)) {
    resolve(node.state)
  }
  try {
    return await promise
  } finally {
    end()
  }
}
