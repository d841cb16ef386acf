import type { SubscriptionChangeData } from '@libp2p/gossipsub'
import { RPC } from '@libp2p/gossipsub/message'
import type { PeerId, Stream } from '@libp2p/interface'
import type { Clock } from '../clock.ts'
import { CHUNK_BYTES } from '../limits/chunks.ts'
import { type Link, linkOf } from '../limits/link.ts'
import { toFrame } from '../streams.ts'
import type { RelayNode } from './relay-node.ts'
import { canSend, relayStreamsOf, trySend } from './relay-streams.ts'

/** Stores refuse older messages. In nanoseconds. */
const MAX_AGE = 20_000_000_000n

/** A peer that has not relayed for this long is forgotten. It allows for a reconnect and a repair of the relay. */
const MAX_ABSENCE = 3n * MAX_AGE

/** A peer may get all of them at once, so this stays well below what its stream holds. */
const MAX_BYTES = 4 * 1024 * 1024

interface Relayed {
  /** Counts the messages, from 1. */
  readonly number: number
  readonly pubsubTopic: string
  readonly frame: Uint8Array
  /** The peer that it came from. */
  readonly source: PeerId | undefined
  readonly at: bigint
}

/** A peer that relays, or did so a moment ago. */
interface Receiver {
  readonly peer: PeerId
  /** Kept from earlier streams, because a peer that still holds the dead connection does not name its topics on the new one. */
  readonly pubsubTopics: Set<string>
  /** Our last stream to it. */
  stream?: Stream
  /** When gossipsub last listed it as a subscriber. */
  listedAt: bigint
  /** Set while gossipsub sends it nothing: the messages after this number are not in the stream yet. */
  sent?: number | undefined
  /** It has got the messages up to this number. */
  confirmed: number
  /** The messages up to this number had left the stream at this time, so the answer to a later ping confirms them. */
  written?: { readonly number: number; readonly atMs: number } | undefined
}

/**
 * Sends messages again to a peer whose stream has been replaced. Relay has no acknowledgements, so whatever went into the old stream
 * after the last answered ping may be lost, although it was called published. The peer ignores the messages that it has already.
 */
export class Resender {
  readonly #node: RelayNode
  readonly #now: Clock
  readonly #receivers = new Map<string, Receiver>()
  /** Oldest first. */
  #messages: Relayed[] = []
  #bytes = 0
  #lastNumber = 0

  constructor(node: RelayNode, now: Clock) {
    this.#node = node
    this.#now = now
    node.services.pubsub.addEventListener('subscription-change', ({ detail }) =>
      this.#noteTopics(detail)
    )
  }

  /** Keeps a message that this node has published, or has passed on from a `source`. */
  add(pubsubTopic: string, encoded: Uint8Array, source?: PeerId): void {
    const messages = [{ topic: pubsubTopic, data: encoded }]
    const frame = toFrame(RPC.encode({ subscriptions: [], messages }))
    const message = { number: ++this.#lastNumber, pubsubTopic, frame, source, at: this.#now() }
    this.#messages.push(message)
    this.#bytes += weigh(message)
    if (this.#bytes > 2 * MAX_BYTES) {
      this.#prune()
    }
  }

  /** Sends each peer what it may have missed. Call it about once a second. */
  resend(): void {
    this.#prune()
    const { pubsub } = this.#node.services
    const listed = new Set(
      pubsub.getTopics().flatMap((topic) => pubsub.getSubscribers(topic).map(String))
    )
    for (const [peerId, receiver] of this.#receivers) {
      const found = this.#findStream(receiver.peer)
      if (found !== undefined) {
        this.#update(receiver, found.stream, found.link)
        receiver.sent = listed.has(peerId) ? undefined : this.#lastNumber
      }
      if (listed.has(peerId)) {
        receiver.listedAt = this.#now()
      } else if (this.#now() - receiver.listedAt > MAX_ABSENCE) {
        this.#receivers.delete(peerId)
      }
    }
  }

  #noteTopics({ peerId: peer, subscriptions }: SubscriptionChangeData): void {
    const receiver = this.#receivers.get(peer.toString()) ?? {
      peer,
      pubsubTopics: new Set<string>(),
      listedAt: this.#now(),
      confirmed: this.#lastNumber
    }
    this.#receivers.set(peer.toString(), receiver)
    for (const { topic, subscribe } of subscriptions) {
      if (subscribe) {
        receiver.pubsubTopics.add(topic)
      } else {
        receiver.pubsubTopics.delete(topic)
      }
    }
  }

  #update(receiver: Receiver, stream: Stream, link: Link): void {
    const { written } = receiver
    if (receiver.stream !== undefined && receiver.stream !== stream) {
      receiver.sent = receiver.confirmed
      receiver.written = undefined
    } else if (written !== undefined && link.unconfirmedMs < performance.now() - written.atMs) {
      receiver.confirmed = written.number
      receiver.written = undefined
    }
    receiver.stream = stream
    if (receiver.sent !== undefined) {
      this.#sendAfter(receiver.sent, receiver, stream)
    }
    if (stream.writeBufferLength === 0) {
      receiver.written ??= { number: this.#lastNumber, atMs: performance.now() }
    }
  }

  #sendAfter(last: number, { peer, pubsubTopics }: Receiver, stream: Stream): void {
    for (const { number, pubsubTopic, source, frame } of this.#messages) {
      if (number > last && pubsubTopics.has(pubsubTopic) && !source?.equals(peer)) {
        trySend(stream, frame)
      }
    }
  }

  #findStream(peer: PeerId): { stream: Stream; link: Link } | undefined {
    for (const connection of this.#node.getConnections(peer).toReversed()) {
      const stream = relayStreamsOf(connection).findLast(canSend)
      if (stream !== undefined) {
        return { stream, link: linkOf(connection) }
      }
    }
    return undefined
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
}

function weigh({ frame }: Relayed): number {
  return frame.length + CHUNK_BYTES
}
