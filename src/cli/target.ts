import type { PrivateKey } from '@libp2p/interface'
import {
  formatPubsubTopic,
  type NetworkConfig,
  parseContentTopic,
  parsePubsubTopic,
  toPubsubTopic
} from '../base/message/topics.ts'
import type { AddressError } from '../errors.ts'
import {
  LOGOS_DEV,
  LOGOS_TEST,
  type Network,
  RAILGUN,
  STATUS_PROD,
  STATUS_STAGING,
  WAKU_NETWORK
} from '../extras/networks/index.ts'
import { createServicePeers, type DialingLibp2p } from '../index.ts'
import type { Context } from './context.ts'
import { UsageError } from './failures.ts'
import { assertAtMostOne, type CommandLine, readInteger } from './flags.ts'
import { readPeerKey } from './peer-key.ts'

const NETWORKS: ReadonlyMap<string, Network> = new Map([
  ['waku-network', WAKU_NETWORK],
  ['logos-dev', LOGOS_DEV],
  ['logos-test', LOGOS_TEST],
  ['status-prod', STATUS_PROD],
  ['status-staging', STATUS_STAGING],
  ['railgun', RAILGUN]
])

/** The nodes and the network that the command line names. */
export interface Target {
  /** Multiaddrs. Empty only if the network has a list of nodes. */
  readonly addresses: readonly string[]
  /** Undefined if the flags do not say all about it. The node then says the rest. */
  readonly network: Network | undefined
  readonly clusterId: number | undefined
  readonly shard: number | undefined
  readonly pubsubTopic: string | undefined
  /** The key of the command's peer id. Undefined for a new one. */
  readonly peerKey: PrivateKey | undefined
}

/**
 * Reads and checks the flags about nodes, shards and the peer id. Contacts nothing.
 *
 * @param contentTopics - are checked, if their shard has to be derived from them
 * @throws a {@link UsageError}
 */
export async function readTarget(
  context: Context,
  contentTopics: readonly string[],
  given: readonly string[] = context.line.nodes
): Promise<Target> {
  const { line, environment } = context
  assertAtMostOne(line, 'shard', 'pubsub-topic', 'shard-count')
  assertAtMostOne(line, 'network', 'cluster-id')
  assertAtMostOne(line, 'network', 'shard-count')
  const shard = readInteger(line, 'shard', 0, 1023)
  const pubsubTopic = line.flags['pubsub-topic']
  const network = readNetwork(line, shard)
  for (const topic of contentTopics) {
    if (topic === '') {
      throw new UsageError('the topic is empty')
    }
    // Node has already replaced the bytes that are not UTF-8, so this would be another topic.
    if (topic.includes('\ufffd')) {
      throw new UsageError(`the topic "${topic}" is not valid UTF-8; pass it as UTF-8`)
    }
    if (shard === undefined && pubsubTopic === undefined) {
      parseContentTopic(topic, `the topic "${topic}"`)
    }
  }
  const fromEnvironment = environment.env.WAKU_LIGHT_NODE?.trim()
  const usesEnvironment = given.length === 0 && line.flags.network === undefined
  const addresses = usesEnvironment
    ? await parseAddresses('WAKU_LIGHT_NODE', fromEnvironment ? [fromEnvironment] : [])
    : await parseAddresses(given === line.nodes ? '--node' : 'the address', given)
  if (addresses.length === 0 && network?.discovery === undefined) {
    throw new UsageError('specify a node with --node ADDRESS, or set WAKU_LIGHT_NODE')
  }
  return {
    addresses,
    network,
    clusterId: network?.clusterId ?? readInteger(line, 'cluster-id', 0, 0xffff),
    shard,
    pubsubTopic,
    peerKey: await readPeerKey(context)
  }
}

function readNetwork(line: CommandLine, shard: number | undefined): Network | undefined {
  const { network: name, 'pubsub-topic': pubsubTopic } = line.flags
  const preset = NETWORKS.get(name?.toLowerCase().replace('_', '-') ?? '')
  if (name !== undefined && preset === undefined) {
    throw new UsageError(`--network must be one of ${[...NETWORKS.keys()].join(', ')}`)
  }
  const clusterId = preset?.clusterId ?? readInteger(line, 'cluster-id', 0, 0xffff)
  const shardCount = readInteger(line, 'shard-count', 1, 1024)
  if (pubsubTopic !== undefined) {
    const stated = parsePubsubTopic(pubsubTopic)?.clusterId ?? clusterId ?? 0
    if (stated !== (clusterId ?? stated)) {
      throw new UsageError(`--pubsub-topic is in cluster ${stated}, not cluster ${clusterId}`)
    }
    return preset ?? { clusterId: stated, pubsubTopics: [pubsubTopic] }
  }
  if (preset !== undefined || clusterId === undefined) {
    if (shardCount !== undefined) {
      throw new UsageError('--shard-count requires --cluster-id')
    }
    return preset
  }
  if (shardCount !== undefined) {
    return { clusterId, shards: Array.from({ length: shardCount }, (_, index) => index) }
  }
  return shard === undefined
    ? undefined
    : { clusterId, pubsubTopics: [formatPubsubTopic({ clusterId, shard })] }
}

/** Service peers over this host read addresses as every light node does, but dial none. */
const IDLE_HOST: DialingLibp2p = {
  dial: () => Promise.reject(new Error('cannot open a connection while parsing addresses')),
  handle: async () => undefined,
  unhandle: async () => undefined,
  getConnections: () => [],
  addEventListener: () => undefined,
  removeEventListener: () => undefined
}

async function parseAddresses(source: string, serviceNodes: readonly string[]): Promise<string[]> {
  // A shell splits an unquoted list at its spaces, so the words of a comment would count as addresses.
  if (serviceNodes.some((text) => /^(#|\/\/|\/\*)[^\s/]*$/.test(text))) {
    throw new UsageError(
      `${source} contains a comment marker (#, // or /*) instead of an address. Remove the comment, or put quotes around the whole address list`
    )
  }
  const parser = await createServicePeers(IDLE_HOST, { serviceNodes, allowPrivateAddresses: true })
  const { peers } = parser
  await parser.close()
  const unusable = peers.find(({ multiaddrs }) => multiaddrs.length === 0)
  if (unusable !== undefined) {
    const { address, reason } = unusable.error as AddressError
    throw new UsageError(
      `cannot use ${source} ${address}: ${reason}. Use wss://HOST:PORT, ws://HOST:PORT, or a multiaddr such as /dns4/HOST/tcp/PORT, with /wss or /ws for a WebSocket`
    )
  }
  return peers.flatMap(({ multiaddrs }) => multiaddrs)
}

/** Returns the pubsub topic that the flags choose, if they do. */
export function chosenPubsubTopic(
  { pubsubTopic, shard }: Target,
  { clusterId }: NetworkConfig
): string | undefined {
  return shard === undefined ? pubsubTopic : formatPubsubTopic({ clusterId, shard })
}

/**
 * Returns the pubsub topic on which a content topic travels.
 *
 * @throws a {@link UsageError} if neither the flags nor the node say it
 */
export function findPubsubTopic(
  target: Target,
  network: NetworkConfig,
  contentTopic: string
): string {
  const chosen = chosenPubsubTopic(target, network)
  if (chosen === undefined && 'pubsubTopics' in network && network.pubsubTopics.length > 1) {
    throw new UsageError(
      `choose a shard with --shard, or pass --cluster-id and --shard-count; the node serves ${network.pubsubTopics.join(', ')}`
    )
  }
  return chosen ?? toPubsubTopic(contentTopic, network)
}
