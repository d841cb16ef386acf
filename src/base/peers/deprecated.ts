import { InvalidArgumentError } from '../../errors.ts'
import { warnOnce } from '../lib/input.ts'
import { listShards, withShardList } from '../message/deprecated.ts'
import { type NetworkConfig, parsePubsubTopic } from '../message/topics.ts'
import type { NetworkOptions } from './deprecated-types.ts'
import type { DeliveryState, PeerRequest, PeerResponse, ServicePeers } from './service-peers.ts'
import { batchWrites } from './transport/adapters.ts'

/** @deprecated Use {@link batchWrites}. */
export const joinWrites: typeof batchWrites = batchWrites
/** @deprecated Use {@link PeerRequest}. */
export type ExchangeRequest = PeerRequest
/** @deprecated Use {@link PeerResponse}. */
export type ExchangeReply = PeerResponse

/** Translates the top-level options to a network. Returns undefined if there are none. */
export function fromNetworkOptions(options: NetworkOptions): NetworkConfig | undefined {
  const { shardCount, pubsubTopics } = options
  if ((options.clusterId ?? shardCount ?? pubsubTopics) === undefined) {
    return undefined
  }
  const named = Array.from(pubsubTopics ?? [], (topic) => parsePubsubTopic(String(topic)))
  const clusterId = options.clusterId ?? named.find(Boolean)?.clusterId
  if (shardCount !== undefined && pubsubTopics !== undefined) {
    throw new InvalidArgumentError('pubsubTopics', 'cannot be combined with shardCount')
  }
  if (clusterId !== undefined && pubsubTopics !== undefined) {
    return { clusterId, pubsubTopics }
  }
  if (clusterId !== undefined && shardCount !== undefined) {
    return { clusterId, shards: listShards(shardCount) }
  }
  warnOnce('ignoring an incomplete network configuration; pass `network: { clusterId, shards }`')
  return undefined
}

/** Adds `shardCount` if the shards are 0 to n - 1. It is not enumerable, so that copies and comparisons do not see it. */
export function withShardCount(network: NetworkConfig): NetworkConfig {
  return 'shards' in network && network.shards.every((shard, index) => shard === index)
    ? Object.defineProperty(network, 'shardCount', { value: network.shards.length })
    : network
}

/** Translates the earlier callbacks of a request to `onDelivery`. */
export function upgradeRequest(request: PeerRequest): PeerRequest {
  const { onWrite, onRead, onUnread } = request
  if ((onWrite ?? onRead ?? onUnread) === undefined) {
    return request
  }
  let isWritten = false
  return {
    ...request,
    onDelivery: (state) => {
      const wasWritten = isWritten
      isWritten = state !== 'not-sent'
      if (isWritten !== wasWritten) {
        const onChange = isWritten ? onWrite : onUnread
        onChange?.()
      }
      if (state === 'accepted') {
        onRead?.()
      }
      request.onDelivery?.(state)
    }
  }
}

/** Adds `reach` and `note` to our own service peers. */
export function addEarlierNames(peers: ServicePeers): void {
  peers.reach = async (signal) => await peers.waitForConnection?.(signal)
  peers.note = (...result) => peers.reportResult?.(...result)
}

/** Lets a client use service peers that an app has implemented with the earlier names. */
export function upgradePeers(peers: ServicePeers): ServicePeers {
  if (peers.waitForConnection !== undefined || peers.reportResult !== undefined) {
    return peers
  }
  return {
    maxMessageBytes: peers.maxMessageBytes,
    ...(peers.onChange && { onChange: peers.onChange.bind(peers) }),
    ...(peers.openStream && { openStream: peers.openStream.bind(peers) }),
    network: async (signal) => withShardList<NetworkConfig>(await peers.network(signal)),
    candidates: (protocols) => peers.candidates(protocols),
    waitForConnection: async (signal) => await peers.reach?.(signal),
    reportResult: (...result) => peers.note?.(...result),
    request: (peer, request, signal) => {
      let current: DeliveryState = 'not-sent'
      // Peers that wrap ours report each state under both names.
      const onDelivery = (state: DeliveryState): void => {
        if (state !== current) {
          current = state
          request.onDelivery?.(state)
        }
      }
      const onWrite = (): void => onDelivery(current === 'accepted' ? current : 'sent')
      const onRead = (): void => onDelivery('accepted')
      const onUnread = (): void => onDelivery('not-sent')
      return peers.request(peer, { ...request, onDelivery, onWrite, onRead, onUnread }, signal)
    }
  }
}
