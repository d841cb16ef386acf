import type { Connection, Stream } from '@libp2p/interface'
import { RELAY_PROTOCOL } from './relay.ts'
import type { RelayNode } from './relay-node.ts'

/** The time between two checks. A relay is set up anew once two checks in a row have found it broken. */
const CHECK_MS = 5_000

/**
 * gossipsub (17.2.2) sets up the relay with a peer once. If an answer comes late then, or the peer connects again while its old connection
 * still seems open, the two stay connected and relay nothing. This sets it up anew, on the newest connection. A peer that refuses to
 * relay, or has other shards, looks the same, so the pauses double. Call this before the node starts.
 */
export function repairRelay(
  node: RelayNode,
  pubsubTopics: readonly string[],
  namedPeers: ReadonlySet<string>
): void {
  const { pubsub, identify } = node.services
  /** For the newest connection of each peer, how many checks in a row it has failed. */
  let failures = new Map<Connection, number>()

  function check(): void {
    const subscribers = new Set(
      pubsubTopics.flatMap((topic) => pubsub.getSubscribers(topic)).map(String)
    )
    const earlier = failures
    failures = new Map()
    for (const connection of node.getConnections()) {
      const peerId = connection.remotePeer.toString()
      if (!namedPeers.has(peerId) && !connection.streams.some(isRelay)) {
        continue
      }
      const all = node.getConnections(connection.remotePeer)
      const streams = all.flatMap((one) => one.streams.filter(isRelay))
      const newest = all.findLast(({ status }) => status === 'open')
      const works = subscribers.has(peerId) && streams.some(canSend)
      if (works || newest === undefined || failures.has(newest)) {
        continue
      }
      const count = (earlier.get(newest) ?? 0) + 1
      failures.set(newest, count)
      if (count > 1 && Number.isInteger(Math.log2(count))) {
        // A reset makes the peer forget this node, and each new stream starts with the sender's topics.
        streams.forEach((stream) => stream.abort(new Error('the relay is set up anew')))
        identify.identify(newest).catch(() => {}) // Its answer makes gossipsub open a stream.
      }
    }
  }

  node.addEventListener('start', () => {
    const timer = setInterval(check, CHECK_MS).unref()
    node.addEventListener('stop', () => clearInterval(timer), { once: true })
  })
}

function isRelay({ protocol }: Stream): boolean {
  return protocol === RELAY_PROTOCOL
}

function canSend({ direction, writeStatus }: Stream): boolean {
  return direction === 'outbound' && writeStatus === 'writable'
}
