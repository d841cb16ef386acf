import type { SubscriptionChangeData } from '@libp2p/gossipsub'
import { RPC } from '@libp2p/gossipsub/message'
import type { PeerId, Stream } from '@libp2p/interface'
import { decodeWakuMessage } from 'waku-light/wire'
import { isArchivable } from '../archive/archived-message.ts'
import type { Clock } from '../clock.ts'
import { type Link, linkOf } from '../limits/link.ts'
import { toFrame } from '../streams.ts'
import { type Backlog, type Entry, MAX_AGE, type Outgoing } from './backlog.ts'
import type { RelayNode } from './relay-node.ts'
import { canSend, relayStreamsOf, trySend } from './relay-streams.ts'

/** Stores refuse an older message, and a node that checks rate limit proofs penalises a peer for an older proof. In nanoseconds. */
const MAX_FRESH_AGE = 20_000_000_000n

/** Older messages go out in portions, one for each round trip. On a slow link, all at once would make the new ones too old. */
const MIN_PORTION_BYTES = 16 * 1024
const MAX_PORTION_BYTES = 192 * 1024

/** Portions double while a round trip takes less than this. */
const QUICK_ROUND_TRIP_MS = 1_000

/** A link on which a ping takes longer has no room for old messages. */
const MAX_ROUND_TRIP_MS = 3_000

/** How long an old message may wait for room on a slow link. A late duplicate does less harm than a loss. In nanoseconds. */
const MAX_QUEUED_AGE = 300_000_000_000n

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
  /** The old messages that are not in the stream yet, with the next one last. */
  old: Entry[]
  portionBytes: number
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
      } else if (this.#now() - receiver.listedAt > MAX_AGE) {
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
    const receiver: Receiver = {
      peer,
      pubsubTopics: new Set(),
      listedAt: this.#now(),
      confirmed: this.#backlog.lastNumber,
      old: [],
      portionBytes: MIN_PORTION_BYTES
    }
    this.#receivers.set(peer.toString(), receiver)
    return receiver
  }

  #update(receiver: Receiver, stream: Stream, link: Link): void {
    if (receiver.stream !== undefined && receiver.stream !== stream) {
      this.#startAgain(receiver, stream)
    } else if (receiver.sent !== undefined) {
      this.#listAfter(receiver.sent, receiver).forEach((entry) => this.#send(entry, stream))
    }
    receiver.stream = stream
    this.#advance(receiver, stream, link)
  }

  /** Sends what the old stream may have lost. A peer that was gone for long has no use for old ephemeral messages. */
  #startAgain(receiver: Receiver, stream: Stream): void {
    const oldest = this.#now() - MAX_FRESH_AGE
    const wasGone = receiver.listedAt < oldest
    const missed = this.#listAfter(receiver.confirmed, receiver)
    const old = missed.filter(
      ({ at, encoded }) => at < oldest && !(wasGone && decodeWakuMessage(encoded).ephemeral)
    )
    receiver.old = old.toReversed()
    receiver.portionBytes = MIN_PORTION_BYTES
    receiver.written = undefined
    if (old.reduce((sum, { encoded }) => sum + encoded.length, 0) <= MIN_PORTION_BYTES) {
      this.#sendPortion(receiver, stream) // That keeps the order.
    }
    missed.filter(({ at }) => at >= oldest).forEach((entry) => this.#send(entry, stream))
  }

  /** Notes what the peer has confirmed, and then sends the next portion of old messages, if there is one. */
  #advance(receiver: Receiver, stream: Stream, link: Link): void {
    const { written, old, portionBytes } = receiver
    const isConfirmed = written !== undefined && link.confirmedAtMs > written.atMs
    if (isConfirmed) {
      receiver.confirmed = written.number
      receiver.written = undefined
    }
    if (receiver.written !== undefined || stream.writeBufferLength > 0) {
      return
    }
    const number = old.length > 0 ? receiver.confirmed : this.#backlog.lastNumber
    const roundTripMs = isConfirmed ? performance.now() - written.atMs : Infinity
    const bytes = roundTripMs < QUICK_ROUND_TRIP_MS ? 2 * portionBytes : MIN_PORTION_BYTES
    receiver.portionBytes = Math.min(bytes, MAX_PORTION_BYTES)
    if (roundTripMs < MAX_ROUND_TRIP_MS) {
      this.#sendPortion(receiver, stream)
    }
    receiver.written = { number, atMs: performance.now() }
    if (old.length > 0) {
      link.ping(() => {
        if (receiver.stream === stream && canSend(stream) && old.length > 0) {
          this.#advance(receiver, stream, link)
        }
      })
    }
  }

  #sendPortion({ old, portionBytes }: Receiver, stream: Stream): void {
    for (let bytes = 0; bytes < portionBytes && old.length > 0;) {
      const entry = old.pop()
      if (entry !== undefined && this.#now() - entry.at <= MAX_QUEUED_AGE) {
        this.#send(entry, stream)
        bytes += entry.encoded.length
      }
    }
  }

  #listAfter(last: number, { peer, pubsubTopics }: Receiver): Entry[] {
    return this.#backlog
      .sentAfter(last)
      .filter(({ pubsubTopic, source }) => pubsubTopics.has(pubsubTopic) && !source?.equals(peer))
  }

  #send({ pubsubTopic, encoded, timestamp, at }: Entry, stream: Stream): void {
    const isOld = this.#now() - (timestamp || at) > MAX_FRESH_AGE
    if (!(isOld && decodeWakuMessage(encoded).rateLimitProof?.length)) {
      const messages = [{ topic: pubsubTopic, data: encoded }]
      trySend(stream, toFrame(RPC.encode({ subscriptions: [], messages })))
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
}
