import type { NetworkConfig } from '../base/message/index.ts'
import { hasErrorCode, NoUsablePeerError } from '../errors.ts'
import { createLightNode, type LightNode } from '../node/index.ts'
import type { Context } from './context.ts'
import { describeError, namesNode } from './failures.ts'
import type { Target } from './target.ts'

/** A light node that has reached a service node. */
export interface Connection {
  readonly node: LightNode
  readonly network: NetworkConfig
}

/** Connects, runs a function, and closes the light node. Fails at once if no node can be reached. */
export async function withConnection<T>(
  { terminal, signal }: Context,
  target: Target,
  use: (connection: Connection) => Promise<T>
): Promise<T> {
  const { addresses } = target
  const node = await createLightNode({
    serviceNodes: addresses,
    discover: addresses.length === 0,
    network: target.network,
    privateKey: target.peerKey,
    allowPrivateAddresses: addresses.length > 0 // the user typed them; a network's list is not trusted with that
  })
  try {
    if (target.peerKey !== undefined) {
      terminal.note(`your peer id is ${node.peerId}`)
    }
    terminal.showProgress(() => 'connecting')
    if (addresses.length > 0) {
      await dialAny(node, addresses, signal)
    }
    const network = await node.network({ signal })
    if (network.clusterId !== (target.clusterId ?? network.clusterId)) {
      throw new Error(
        `the node is in cluster ${network.clusterId}, not cluster ${target.clusterId}`
      )
    }
    terminal.showProgress()
    return await use({ node, network })
  } finally {
    terminal.showProgress()
    await node.close()
  }
}

async function dialAny(
  node: LightNode,
  addresses: readonly string[],
  signal: AbortSignal
): Promise<void> {
  try {
    await Promise.any(addresses.map((address) => node.dial(address, { signal })))
  } catch (all) {
    signal.throwIfAborted()
    const failures = ((all as AggregateError).errors as Error[]).flatMap((error, index) =>
      hasErrorCode(error, 'ERR_NO_USABLE_PEER')
        ? error.failures
        : [{ peerId: addresses[index] ?? '', error }]
    )
    const error = new NoUsablePeerError(failures)
    const prefix = namesNode(error) ? '' : 'cannot connect: '
    throw new Error(`${prefix}${describeError(error)}. Run "waku-light check" for details`)
  }
}
