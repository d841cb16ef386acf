import { RPC } from '@libp2p/gossipsub/message'
import type { Connection, Stream } from '@libp2p/interface'
import { toFrame } from '../streams.ts'
import type { RelayNode } from './relay-node.ts'
import { canSend, findRelayPeers, relayStreamsOf, trySend } from './relay-streams.ts'

/** The mean time between two checks. A relay is set up anew once two checks in a row have found it broken. */
const CHECK_MS = 5_000

/** About five minutes. */
const MAX_PAUSE_CHECKS = 64

/**
 * gossipsub (17.2.9) sets up the relay with a peer once. If an answer comes late then, or one side connects again while the other still
 * holds the old connection, the two stay connected and relay nothing. This mends that. Call it before the node starts.
 */
export function repairRelay(
  node: RelayNode,
  pubsubTopics: readonly string[],
  namedPeers: ReadonlySet<string>
): void {
  const { pubsub, identify } = node.services
  const subscriptions = pubsubTopics.map((topic) => ({ topic, subscribe: true }))
  const greeting = toFrame(RPC.encode({ subscriptions, messages: [] }))
  const greeted = new WeakSet<Stream>()
  /** For the newest connection of a peer, how many checks in a row it has failed. */
  const failures = new WeakMap<Connection, number>()

  function check(): void {
    const subscribers = new Set(
      pubsubTopics.flatMap((topic) => pubsub.getSubscribers(topic)).map(String)
    )
    for (const [peerId, newest] of findRelayPeers(node, namedPeers)) {
      const streams = node.getConnections(newest.remotePeer).flatMap(relayStreamsOf)
      const ours = streams.find(canSend)
      if (ours !== undefined && subscribers.has(peerId)) {
        failures.delete(newest)
        greetAgain(ours, streams)
      } else {
        setUpAnew(newest, streams)
      }
    }
  }

  /** go-waku forgets this node's topics when it loses its stream, and does not ask for them when it opens the next. */
  function greetAgain(ours: Stream, streams: readonly Stream[]): void {
    if (!ours.writableNeedsDrain && streams.some((stream) => !greeted.has(stream))) {
      streams.forEach((stream) => greeted.add(stream))
      trySend(ours, greeting)
    }
  }

  /** A peer that refuses to relay, or has other shards, looks broken too. So the pauses double. */
  function setUpAnew(connection: Connection, streams: readonly Stream[]): void {
    const count = (failures.get(connection) ?? 0) + 1
    failures.set(connection, count)
    if ((count > 1 && Number.isInteger(Math.log2(count))) || count % MAX_PAUSE_CHECKS === 0) {
      // A reset makes the peer start again too, and each new stream begins with the sender's topics.
      streams.forEach((stream) => stream.abort(new Error('the relay stream was reset')))
      for (const one of node.getConnections(connection.remotePeer)) {
        identify.identify(one).catch(() => {}) // The first answer makes gossipsub open a stream there.
      }
    }
  }

  let timer: NodeJS.Timeout | undefined
  /** With jitter, because two nodes that reset in step would keep ending each other's new streams. */
  function schedule(): void {
    const pauseMs = CHECK_MS * (0.8 + 0.4 * Math.random())
    timer = setTimeout(() => {
      schedule()
      check()
    }, pauseMs).unref()
  }
  node.addEventListener('start', schedule)
  node.addEventListener('stop', () => clearTimeout(timer))
}
