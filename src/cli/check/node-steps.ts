import { until } from '../../base/lib/async/deadline.ts'
import { BLOCKED_PORT } from '../../base/lib/shared-texts.ts'
import { formatPubsubTopic, type NetworkConfig } from '../../base/message/topics.ts'
import { hasErrorCode } from '../../errors.ts'
import type { Service } from '../../index.ts'
import type { LightNode } from '../../node/index.ts'
import { describeError, listCauses } from '../failures.ts'
import { chosenPubsubTopic, findPubsubTopic, type Target } from '../target.ts'
import { Fault, type Steps } from './steps.ts'
import type { Probe } from './transport-steps.ts'

/** What {@link checkNode} needs. */
export interface NodeCheck {
  readonly node: LightNode
  readonly target: Target
  /** The node's multiaddr without its peer id, so that the handshake shows who really answers. */
  readonly address: string
  readonly expectedPeerId: string | undefined
  readonly probe: Probe
  /** The content topic that the user asks about. */
  readonly topic: string | undefined
}

/** What a node offers, and the shard on which to try it. */
export interface Offer {
  readonly services: readonly Service[]
  readonly pubsubTopic: string
}

/** The services that apps need, and what they lack without each. */
const NEEDED: ReadonlyMap<Service, string> = new Map([
  ['light-push', 'publish'],
  ['filter', 'receive live messages'],
  ['store', 'read history']
])

const GIVE_NETWORK =
  'Pass --cluster-id with either --shard or --shard-count. Apps that use this node need the same values in their `network` option.'

/** Checks handshake, cluster, shards and services. */
export async function checkNode(steps: Steps, check: NodeCheck): Promise<Offer> {
  const { node, target } = check
  let statedClusterId: number | undefined
  let network!: NetworkConfig
  let pubsubTopic = ''
  let services: readonly Service[] = []
  const noLibp2p =
    "The connection opened, but the handshake did not complete. Check the node's log. If the node is behind a proxy, make sure that the proxy forwards to the right host and port."
  await steps.run('handshake', noLibp2p, async (signal) => {
    const { peerId } = await node.dial(check.address, { signal }).catch(async (error: unknown) => {
      const mismatch = listCauses(error).find((cause) =>
        hasErrorCode(cause, 'ERR_CLUSTER_MISMATCH')
      )
      if (mismatch !== undefined) {
        statedClusterId = mismatch.remoteClusterId ?? 0
        return mismatch
      }
      if (describeError(error).includes(BLOCKED_PORT)) {
        throw new Fault(BLOCKED_PORT, 'Move the node to another port, such as 443 or 8000.')
      }
      await check.probe(signal) // A limit may have been reached since the last step.
      throw error
    })
    if (peerId !== (check.expectedPeerId ?? peerId)) {
      throw new Fault(
        `the node's peer id is ${peerId}, not ${check.expectedPeerId}`,
        'If this is the right node, update the peer id in the address. A node without a key file gets a new peer id every time it starts.'
      )
    }
    return `the peer id is ${peerId}`
  })
  await steps.run('cluster', GIVE_NETWORK, async (signal) => {
    if (statedClusterId === undefined) {
      network = await node.network({ signal })
    }
    const clusterId = statedClusterId ?? network.clusterId
    if (clusterId !== (target.clusterId ?? clusterId)) {
      throw new Fault(
        `the node is in cluster ${clusterId}, not cluster ${target.clusterId}`,
        `Pass --cluster-id ${clusterId}, or use a node in cluster ${target.clusterId}.`
      )
    }
    return listShards(node) === undefined
      ? { status: 'warn', detail: `the node does not report its cluster; assuming ${clusterId}` }
      : String(clusterId)
  })
  await steps.run('shards', GIVE_NETWORK, async () => {
    const shards = listShards(node) ?? []
    const served = shards.map((shard) => formatPubsubTopic({ clusterId: network.clusterId, shard }))
    const wanted =
      check.topic === undefined
        ? chosenPubsubTopic(target, network)
        : findPubsubTopic(target, network, check.topic)
    pubsubTopic =
      wanted ?? served[0] ?? findPubsubTopic(target, network, '/waku-light/1/check/plain')
    if (shards.length === 0) {
      return {
        status: 'warn',
        detail: `the node does not report any shards; trying ${pubsubTopic}`
      }
    }
    if (!served.includes(pubsubTopic)) {
      const ifOwn =
        target.network === undefined
          ? ` Clients may be assuming the wrong shards for this network. ${GIVE_NETWORK}`
          : ''
      throw new Fault(
        `the node serves ${formatShards(shards)}, but not ${pubsubTopic}`,
        `Use a node that serves this shard, or add the shard to this node.${ifOwn}`
      )
    }
    // Without a flag for the shard, `pub` and apps take it from the network, whatever the node serves.
    const used = wanted === undefined && 'shards' in network ? network.shards : shards
    const unserved = used.filter((shard) => !shards.includes(shard))
    if (unserved.length === used.length) {
      throw new Fault(
        `the node serves ${formatShards(shards)}, but clients use ${formatShards(used)} in cluster ${network.clusterId}`,
        `${GIVE_NETWORK} If you run this network, choose a cluster id that no public network uses.`
      )
    }
    const detail = `${shards.join(', ')}${check.topic === undefined ? '' : `; ${check.topic} is on ${pubsubTopic}`}`
    if (unserved.length > 0 && target.network === undefined) {
      const advice = `Clients also use ${formatShards(unserved)} in cluster ${network.clusterId}. Topics on ${unserved.length === 1 ? 'that shard' : 'those shards'} need another node.`
      return { status: 'ok', detail, advice }
    }
    if (wanted === undefined && 'pubsubTopics' in network && network.pubsubTopics.length > 1) {
      const advice = `Clients cannot tell which shard a topic is on. ${GIVE_NETWORK}`
      return { status: 'ok', detail, advice }
    }
    // A node states the shards that it serves, not those of its network.
    const isGuess =
      (target.network ?? target.shard) === undefined &&
      'shards' in network &&
      network.shards.join() === shards.join()
    const advice = `Clients assume that the network has ${shards.length} ${shards.length === 1 ? 'shard' : 'shards'}. If it has more, pass --cluster-id and --shard-count, and set the \`network\` option in your apps.`
    return isGuess ? { status: 'ok', detail, advice } : detail
  })
  await steps.run(
    'services',
    'Enable light push, filter and store on the node, or use another node.',
    async (signal) => {
      services = await waitForServices(node, signal)
      const missing = [...NEEDED].filter(([service]) => !services.includes(service))
      if (missing.length === NEEDED.size) {
        throw new Error('the node does not offer light push, filter or store')
      }
      return missing.length === 0
        ? services.join(', ')
        : {
            status: 'warn',
            detail: `${services.join(', ')}; no ${missing.map(([service]) => service).join(', no ')}`,
            advice: `Apps need another node to ${missing.map(([, use]) => use).join(' and to ')}.`
          }
    }
  )
  return { services, pubsubTopic }
}

function formatShards(shards: readonly number[]): string {
  return `${shards.length === 1 ? 'shard' : 'shards'} ${shards.join(', ')}`
}

function listShards(node: LightNode): readonly number[] | undefined {
  return node.servicePeers.candidates()[0]?.shards
}

async function waitForServices(node: LightNode, signal: AbortSignal): Promise<readonly Service[]> {
  const isKnown = (): boolean => ['ready', 'incompatible'].includes(node.state.status)
  await until({ onChange: (listener) => node.onStateChange(listener) }, isKnown, signal)
  return node.state.services
}
