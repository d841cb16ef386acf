import type { SubscriptionChangeData } from '@libp2p/gossipsub'
import { RPC } from '@libp2p/gossipsub/message'
import type { PeerId, Stream } from '@libp2p/interface'
import { decodeWakuMessage } from 'waku-light/wire'
import { isArchivable } from '../archive/archived-message.ts'
import type { Clock } from '../clock.ts'
import { type Link, linkOf } from '../limits/link.ts'
import { toFrame } from '../streams.ts'
import type { Backlog, Entry, Outgoing } from './backlog.ts'
import type { RelayNode } from './relay-node.ts'
import { canSend, relayStreamsOf, trySend } from './relay-streams.ts'

/** A node that checks rate limit proofs penalises a peer for an older one. In nanoseconds. */
const MAX_PROOF_AGE = 20_000_000_000n

/** A peer that has not relayed for this long is forgotten. It allows for a reconnect and a repair of the relay. In nanoseconds. */
const MAX_ABSENCE = 60_000_000_000n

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
  readonly #backlog: Backlog

  constructor(node: RelayNode, backlog: Backlog, now: Clock) {
    this.#node = node
    this.#backlog = backlog
    this.#now = now
    node.services.pubsub.addEventListener('subscription-change', ({ detail }) =>
      this.#noteTopics(detail)
    )
  }

  /** Sends a message that gossipsub has not taken to the peers that are silent or have just left, with the next `resend`. */
  sendToAbsent(message: Outgoing): void {
    for (const receiver of this.#receivers.values()) {
      if (receiver.pubsubTopics.has(message.pubsubTopic)) {
        receiver.sent ??= this.#backlog.lastNumber
      }
    }
    this.#backlog.add(message)
  }

  /** Sends each peer what it may have missed. Call it about once a second. */
  resend(): void {
    this.#endWaiting()
    const numbers = [...this.#receivers.values()].map(({ confirmed }) => confirmed)
    this.#backlog.prune(Math.min(...numbers))
    const { pubsub } = this.#node.services
    const listed = new Set(
      pubsub.getTopics().flatMap((topic) => pubsub.getSubscribers(topic).map(String))
    )
    for (const [peerId, receiver] of this.#receivers) {
      const found = this.#findStream(receiver.peer)
      if (found !== undefined) {
        this.#update(receiver, found.stream, found.link)
        receiver.sent = listed.has(peerId) ? undefined : this.#backlog.lastNumber
      }
      if (listed.has(peerId)) {
        receiver.listedAt = this.#now()
      } else if (this.#now() - receiver.listedAt > MAX_ABSENCE) {
        this.#receivers.delete(peerId)
      }
    }
  }

  /** A message stops waiting for a new peer when no archive would take it. The subscribers of a silent peer still expect it. */
  #endWaiting(): void {
    for (const message of this.#backlog.waiting()) {
      if (!isArchivable(message, this.#now())) {
        this.sendToAbsent(message)
      }
    }
  }

  #noteTopics({ peerId: peer, subscriptions }: SubscriptionChangeData): void {
    const receiver = this.#receivers.get(peer.toString()) ?? this.#addReceiver(peer)
    for (const { topic, subscribe } of subscriptions) {
      if (subscribe) {
        receiver.pubsubTopics.add(topic)
      } else {
        receiver.pubsubTopics.delete(topic)
      }
    }
  }

  #addReceiver(peer: PeerId): Receiver {
    this.#endWaiting() // Those messages are not for a new peer.
    const confirmed = this.#backlog.lastNumber
    const receiver = { peer, pubsubTopics: new Set<string>(), listedAt: this.#now(), confirmed }
    this.#receivers.set(peer.toString(), receiver)
    return receiver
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
      receiver.written ??= { number: this.#backlog.lastNumber, atMs: performance.now() }
    }
  }

  #sendAfter(last: number, { peer, pubsubTopics }: Receiver, stream: Stream): void {
    for (const entry of this.#backlog.sentAfter(last)) {
      const { pubsubTopic, encoded, source } = entry
      if (pubsubTopics.has(pubsubTopic) && !source?.equals(peer) && !this.#hasOldProof(entry)) {
        const messages = [{ topic: pubsubTopic, data: encoded }]
        trySend(stream, toFrame(RPC.encode({ subscriptions: [], messages })))
      }
    }
  }

  #hasOldProof({ timestamp, at, encoded }: Entry): boolean {
    const isOld = this.#now() - (timestamp || at) > MAX_PROOF_AGE
    return isOld && Boolean(decodeWakuMessage(encoded).rateLimitProof?.length)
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
}
