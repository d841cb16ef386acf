// Decides which nodes serve a shard, and which of them to ask first. Nodes state their shards when they are connected.

import { isWakuLightError, UnsupportedError } from '../../errors.ts'
import { SET_NETWORK } from '../lib/shared-texts.ts'
import { formatPubsubTopic, type NetworkConfig, parsePubsubTopic } from '../message/topics.ts'
import type { ServicePeer } from './service-peers.ts'

/** A request. Without a pubsub topic, any node serves it. */
export interface Routed {
  readonly pubsubTopic?: string | undefined
}

/** Returns the pubsub topics of the shards that a node states. */
export function toStatedTopics(
  { shards = [] }: ServicePeer,
  { clusterId }: NetworkConfig
): string[] {
  return shards.map((shard) => formatPubsubTopic({ clusterId, shard }))
}

/** False if a node states its shards, and the pubsub topic is none of them. */
export function servesTopic(
  { shards = [] }: ServicePeer,
  pubsubTopic: string | undefined,
  { clusterId }: NetworkConfig
): boolean {
  if (pubsubTopic === undefined || shards.length === 0) {
    return true
  }
  const shard = Number(pubsubTopic.slice(pubsubTopic.lastIndexOf('/') + 1))
  return shards.includes(shard) && formatPubsubTopic({ clusterId, shard }) === pubsubTopic
}

/** Counts the requests whose pubsub topic a node may serve. */
export function countServed(
  peer: ServicePeer,
  requests: readonly Routed[],
  network: NetworkConfig
): number {
  return requests.filter(({ pubsubTopic }) => servesTopic(peer, pubsubTopic, network)).length
}

/** Returns the requests that none of these nodes may serve. */
export function findUnserved<Request extends Routed>(
  peers: readonly ServicePeer[],
  requests: readonly Request[],
  network: NetworkConfig
): Request[] {
  return requests.filter(
    ({ pubsubTopic }) => !peers.some((peer) => servesTopic(peer, pubsubTopic, network))
  )
}

/**
 * Puts the nodes first that serve most of a call's shards. The others follow, because some nodes serve more than they state. But they are
 * left out while a right node is only busy: asking them would use up the requests that their own shards need. A node that is failing,
 * or was never reached, gains nothing over a working one from serving more of the shards.
 *
 * @param peers - best first
 */
export function rankByShards(
  peers: readonly ServicePeer[],
  served: (peer: ServicePeer) => number,
  isBusy: (peer: ServicePeer) => boolean = () => false
): ServicePeer[] {
  const counted = peers.map((peer) => ({ peer, count: served(peer) }))
  const mustWait = counted.some(({ peer, count }) => count > 0 && isBusy(peer))
  const proven = counted.filter(({ peer }) => peer.shards !== undefined && !peer.isFailing)
  const most = Math.max(0, ...proven.map(({ count }) => count)) || Infinity
  return counted
    .filter(({ count }) => count > 0 || !mustWait)
    .sort((a, b) => Math.min(b.count, most) - Math.min(a.count, most))
    .map(({ peer }) => peer)
}

/** Leaves out the nodes that state only other shards, if some node states this one. */
export function withoutOtherShards(
  peers: readonly ServicePeer[],
  pubsubTopic = ''
): readonly ServicePeer[] {
  const { shard = -1 } = parsePubsubTopic(pubsubTopic) ?? {}
  return peers.some(({ shards }) => shards?.includes(shard))
    ? peers.filter(({ shards = [] }) => shards.length === 0 || shards.includes(shard))
    : peers
}

/** Names the pubsub topics that were requested, the shards that the node states, and the cure. */
export function createUnservedError(
  { shards = [] }: ServicePeer,
  requests: readonly Routed[],
  { clusterId }: NetworkConfig
): UnsupportedError {
  const topics = [...new Set(requests.map(({ pubsubTopic }) => pubsubTopic))]
  const message = `the node does not serve ${topics.join(', ')} (it reports only ${shards.length === 1 ? 'shard' : 'shards'} ${shards.join(', ')} of cluster ${clusterId}); connect to a node that does, or ${SET_NETWORK}`
  return Object.assign(new UnsupportedError(message), { subcode: 'unserved-shard' })
}

/** True for an error of {@link createUnservedError}. */
export function isUnservedError(error: unknown): error is UnsupportedError {
  return isWakuLightError(error) && error.subcode === 'unserved-shard'
}
