import { RPC } from '@libp2p/gossipsub/message'
import type { PeerId, Stream } from '@libp2p/interface'
import type { Clock } from '../clock.ts'
import { CHUNK_BYTES } from '../limits/chunks.ts'
import { toFrame } from '../streams.ts'
import type { RelayNode } from './relay-node.ts'
import { canSend, relayStreamsOf, trySend } from './relay-streams.ts'

/** Stores refuse older messages. In nanoseconds. */
const MAX_AGE = 20_000_000_000n

/** A peer gets all of them at once, so this stays well below what its stream holds. */
const MAX_BYTES = 4 * 1024 * 1024

interface Relayed {
  readonly pubsubTopic: string
  readonly frame: Uint8Array
  readonly at: bigint
}

/**
 * Sends the latest messages again to a peer whose stream has been replaced. Relay has no acknowledgements, so whatever went into the
 * old stream may be lost, although it was called published. The peer ignores the messages that it has already.
 */
export class Resender {
  readonly #node: RelayNode
  readonly #pubsubTopics: readonly string[]
  readonly #now: Clock
  /** Oldest first. */
  #messages: Relayed[] = []
  #bytes = 0
  /** For each peer, our last stream to it, and when that was last seen to be open. */
  readonly #streams = new Map<string, { readonly stream: Stream; readonly at: bigint }>()

  constructor(node: RelayNode, pubsubTopics: readonly string[], now: Clock) {
    this.#node = node
    this.#pubsubTopics = pubsubTopics
    this.#now = now
  }

  /** Keeps a message that this node has published or passed on. */
  add(pubsubTopic: string, encoded: Uint8Array): void {
    const messages = [{ topic: pubsubTopic, data: encoded }]
    const frame = toFrame(RPC.encode({ subscriptions: [], messages }))
    const message = { pubsubTopic, frame, at: this.#now() }
    this.#messages.push(message)
    this.#bytes += weigh(message)
    if (this.#bytes > 2 * MAX_BYTES) {
      this.#prune()
    }
  }

  /** Looks for streams that have been replaced. Call it about once a second. */
  resend(): void {
    this.#prune()
    const now = this.#now()
    for (const [peerId, { peer, pubsubTopics }] of this.#findSubscribers()) {
      const stream = this.#node.getConnections(peer).flatMap(relayStreamsOf).findLast(canSend)
      if (stream === undefined) {
        continue
      }
      const isReplaced = (this.#streams.get(peerId)?.stream ?? stream) !== stream
      this.#streams.set(peerId, { stream, at: now })
      for (const { pubsubTopic, frame } of isReplaced ? this.#messages : []) {
        if (pubsubTopics.has(pubsubTopic)) {
          trySend(stream, frame)
        }
      }
    }
    for (const [peerId, { at }] of this.#streams) {
      if (now - at > MAX_AGE) {
        this.#streams.delete(peerId)
      }
    }
  }

  /** Drops the oldest messages. It copies the list, so `add` calls it rarely. */
  #prune(): void {
    const oldest = this.#now() - MAX_AGE
    let count = 0
    for (const message of this.#messages) {
      if (message.at >= oldest && this.#bytes <= MAX_BYTES) {
        break
      }
      this.#bytes -= weigh(message)
      count++
    }
    this.#messages = this.#messages.slice(count)
  }

  #findSubscribers(): Map<string, { peer: PeerId; pubsubTopics: Set<string> }> {
    const subscribers = new Map<string, { peer: PeerId; pubsubTopics: Set<string> }>()
    for (const pubsubTopic of this.#pubsubTopics) {
      for (const peer of this.#node.services.pubsub.getSubscribers(pubsubTopic)) {
        const entry = subscribers.get(peer.toString()) ?? { peer, pubsubTopics: new Set() }
        entry.pubsubTopics.add(pubsubTopic)
        subscribers.set(peer.toString(), entry)
      }
    }
    return subscribers
  }
}

function weigh({ frame }: Relayed): number {
  return frame.length + CHUNK_BYTES
}
