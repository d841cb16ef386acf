import { createHash } from 'node:crypto'
import {
  type GossipSub,
  type GossipsubMessage,
  gossipsub,
  StrictNoSign,
  type TopicValidatorFn,
  TopicValidatorResult
} from '@libp2p/gossipsub'
import type { PeerId } from '@libp2p/interface'
import { messageSizeBytes } from 'waku-light/internal'
import { type WakuMessage } from 'waku-light/message'
import { decodeWakuMessage } from 'waku-light/wire'

/** The protocol id of Waku relay. */
export const RELAY_PROTOCOL = '/vac/waku/relay/2.0.0'

const DEFAULT_RPC_BYTES = 4 * 1024 * 1024
const MAX_UNSENT_BYTES = 16 * 1024 * 1024

/** Creates a gossipsub service for libp2p with the parameters of Waku relay. */
export function wakuGossipsub(
  pubsubTopics: readonly string[],
  maxMessageBytes: number
): ReturnType<typeof gossipsub> {
  const create = gossipsub({
    globalSignaturePolicy: StrictNoSign,
    msgIdFn: ({ data }) => toMessageId(data),
    msgIdToStrFn: formatMessageId,
    fallbackToFloodsub: false,
    // Makes `publish()` fail if there are no peers, so that the same message can be published later.
    allowPublishToZeroTopicPeers: false,
    // Nothing reads the tags, and removing them after a disconnect would put the peer back into the peer store.
    tagMeshPeers: false,
    allowedTopics: [...pubsubTopics],
    maxInboundDataLength: Math.max(DEFAULT_RPC_BYTES, 2 * maxMessageBytes),
    maxOutboundBufferSize: MAX_UNSENT_BYTES
  })
  return (components) => {
    const service = create(components)
    // gossipsub 17.2.9 ignores its `protocols` option.
    service.protocols.splice(0, service.protocols.length, RELAY_PROTOCOL)
    return service
  }
}

function toMessageId(encoded: Uint8Array): Uint8Array {
  return createHash('sha256').update(encoded).digest()
}

function formatMessageId(id: Uint8Array): string {
  return Buffer.from(id).toString('base64')
}

/** Internals of gossipsub: the ids of the messages that it would call duplicates. */
interface Seen {
  readonly seenCache: { readonly entries: Map<string, unknown> }
}

/** The result of {@link Relay.publish}. */
export type RelayResult =
  | { readonly status: 'relayed'; readonly relayPeerCount: number }
  | { readonly status: 'duplicate' }
  | { readonly status: 'no-peers' }

/** Called for each message received by relay. */
export type RelayListener = (
  pubsubTopic: string,
  message: WakuMessage,
  encoded: Uint8Array,
  source: PeerId
) => void

/** Waku relay on top of gossipsub, for a fixed set of pubsub topics. */
export class Relay {
  readonly #gossipsub: GossipSub
  readonly #pubsubTopics: ReadonlySet<string>
  readonly #maxMessageBytes: number
  readonly #isSilent: (peer: PeerId | string) => boolean

  /** @param isSilent - tells the peers that do not count, although they are connected */
  constructor(
    gossipsub: GossipSub,
    pubsubTopics: readonly string[],
    maxMessageBytes: number,
    isSilent: (peer: PeerId | string) => boolean = () => false
  ) {
    this.#isSilent = isSilent
    this.#gossipsub = gossipsub
    this.#pubsubTopics = new Set(pubsubTopics)
    this.#maxMessageBytes = maxMessageBytes
  }

  /** Subscribes to all pubsub topics. Calls `listener` once for each valid message from another peer. */
  start(listener: RelayListener): void {
    for (const pubsubTopic of this.#pubsubTopics) {
      // Set the validator before subscribing, so that every message is validated.
      this.#gossipsub.topicValidators.set(pubsubTopic, this.#validate)
      this.#gossipsub.subscribe(pubsubTopic)
    }
    this.#gossipsub.addEventListener(
      'gossipsub:message',
      ({ detail }: CustomEvent<GossipsubMessage>) => {
        const { topic, data } = detail.msg
        listener(topic, decodeWakuMessage(data), data, detail.propagationSource)
      }
    )
  }

  /** Whether this node relays a pubsub topic. */
  serves(pubsubTopic: string): boolean {
    return this.#pubsubTopics.has(pubsubTopic)
  }

  /** The number of connected peers that relay a pubsub topic. */
  peerCount(pubsubTopic: string): number {
    return this.#count(this.#gossipsub.getSubscribers(pubsubTopic))
  }

  /** {@link Relay.peerCount} of each pubsub topic. */
  peerCounts(): Record<string, number> {
    return Object.fromEntries(
      [...this.#pubsubTopics].map((topic) => [topic, this.peerCount(topic)])
    )
  }

  /** For each pubsub topic, the number of peers that forward every message to this node. */
  meshPeerCounts(): Record<string, number> {
    const { mesh } = this.#gossipsub as unknown as { mesh: Map<string, Set<string>> }
    return Object.fromEntries(
      [...this.#pubsubTopics].map((topic) => [topic, this.#count(mesh.get(topic) ?? [])])
    )
  }

  /** Sends a message to the relay peers of a pubsub topic. */
  async publish(pubsubTopic: string, encoded: Uint8Array): Promise<RelayResult> {
    if (this.peerCount(pubsubTopic) === 0) {
      return { status: 'no-peers' }
    }
    try {
      const { recipients } = await this.#gossipsub.publish(pubsubTopic, encoded)
      const relayPeerCount = this.#count(recipients)
      if (relayPeerCount > 0) {
        return { status: 'relayed', relayPeerCount }
      }
      // No peer's stream took it. Otherwise the next attempt would pass for a duplicate, and so for a success.
      const seen = this.#gossipsub as unknown as Seen
      seen.seenCache.entries.delete(formatMessageId(toMessageId(encoded)))
      return { status: 'no-peers' }
    } catch (error) {
      const text = error instanceof Error ? error.message : ''
      if (text === 'PublishError.Duplicate') {
        return { status: 'duplicate' }
      }
      if (text === 'PublishError.NoPeersSubscribedToTopic') {
        return { status: 'no-peers' }
      }
      throw error
    }
  }

  #count(peers: Iterable<PeerId | string>): number {
    return [...peers].filter((peer) => !this.#isSilent(peer)).length
  }

  readonly #validate: TopicValidatorFn = (_peerId, { data }) => {
    try {
      const isSmall = messageSizeBytes(decodeWakuMessage(data)) <= this.#maxMessageBytes
      return isSmall && data.length <= this.#maxMessageBytes
        ? TopicValidatorResult.Accept
        : TopicValidatorResult.Reject
    } catch {
      return TopicValidatorResult.Reject
    }
  }
}
