import type { Libp2p, PeerId, Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import {
  decodeFilterSubscribeRequest,
  encodeFilterSubscribeResponse,
  encodeMessagePush,
  FILTER_PUSH_PROTOCOL,
  type FilterSubscribeRequest
} from 'waku-light/wire'

interface Subscriber {
  readonly peer: PeerId
  readonly criteria: Set<string>
  /** Resolves to the push stream when the last push is done. */
  stream?: Promise<Stream | undefined>
}

/** The filter service of the reference node. It accepts any pubsub topic, and never repeats a push. Subscriptions survive a reconnect. */
export class ReferenceFilter {
  /** The peers that get no pushes, although their requests succeed. */
  readonly deafPeers = new Set<string>()
  readonly #libp2p: Libp2p
  readonly #subscribers = new Map<string, Subscriber>()

  constructor(libp2p: Libp2p) {
    this.#libp2p = libp2p
  }

  answer(bytes: Uint8Array, peer: PeerId): Uint8Array {
    const request = decodeFilterSubscribeRequest(bytes)
    const statusCode = this.#apply(request, peer)
    return encodeFilterSubscribeResponse({ requestId: request.requestId, statusCode })
  }

  push(pubsubTopic: string, contentTopic: string, message: Uint8Array): void {
    const frame = encodeMessagePush({ pubsubTopic, message: Uint8Array.from(message) })
    for (const [peerId, subscriber] of this.#subscribers) {
      if (
        subscriber.criteria.has(`${pubsubTopic} ${contentTopic}`) &&
        !this.deafPeers.has(peerId)
      ) {
        subscriber.stream = this.#write(subscriber, frame).catch(() => undefined)
      }
    }
  }

  #apply({ type, pubsubTopic, contentTopics }: FilterSubscribeRequest, peer: PeerId): number {
    const subscriber = this.#subscribers.get(peer.toString()) ?? { peer, criteria: new Set() }
    if (type !== 'subscribe' && subscriber.criteria.size === 0) {
      return 404
    }
    this.#subscribers.set(peer.toString(), subscriber)
    if (type === 'unsubscribe-all') {
      subscriber.criteria.clear()
    }
    for (const contentTopic of contentTopics) {
      subscriber.criteria[type === 'subscribe' ? 'add' : 'delete'](`${pubsubTopic} ${contentTopic}`)
    }
    return 200
  }

  async #write(subscriber: Subscriber, frame: Uint8Array): Promise<Stream | undefined> {
    let stream = await subscriber.stream
    if (stream?.status !== 'open') {
      const connection = this.#libp2p.getConnections(subscriber.peer).at(-1)
      stream = await connection?.newStream(FILTER_PUSH_PROTOCOL)
    }
    if (stream !== undefined) {
      const frames = lpStream(stream)
      await frames.write(frame)
      frames.unwrap()
    }
    return stream
  }
}
