import { Pauses, retry } from '../../base/lib/async/backoff.ts'
import { wallNow } from '../../base/lib/async/clock.ts'
import { onOnline } from '../../base/lib/listeners.ts'
import { distinctTimes } from '../../base/lib/time.ts'
import { parsePubsubTopic } from '../../base/message/topics.ts'
import { onConnect } from '../../base/peers/on-connect.ts'
import type { ServicePeers } from '../../base/peers/service-peers.ts'
import { createPusher, type Pusher } from '../../light-push/pusher.ts'
import type { ClientReader } from '../../store/store-client.ts'
import type { DurableOutbox } from '../outbox/durable-outbox.ts'
import { createSendingLock, type SendingLock } from '../outbox/sending-lock.ts'
import type { OutboxStorage } from '../outbox/storage.ts'
import type { Post } from './post.ts'

/** A light node that posters have used. */
interface Link {
  readonly store: ClientReader
  readonly pusher: Pusher
  /** The content topics of those posters. */
  readonly topics: Set<string>
  readonly ended: AbortController
  /** The outbox that it sends for. */
  outbox?: DurableOutbox | undefined
  lock?: SendingLock | undefined
}

/** Returns the addresses that the app has given a light node. They stand for its network until the cluster is known. */
export function listAddresses({ peers }: ServicePeers): string[] {
  return peers.flatMap(({ source, multiaddrs }) => (source === 'app' ? multiaddrs : []))
}

/** Lets an outbox send to each cluster through the light node that was used for it last. */
export class PostSender {
  readonly createWrittenAt: () => bigint = distinctTimes(
    () => this.#last?.pusher.nodeClock.now() ?? wallNow()
  )
  /** Those between the attempts to learn a cluster. */
  readonly pauses = new Pauses()
  readonly #links = new Map<ServicePeers, Link>()
  readonly #onChange: () => void
  #last: Link | undefined
  #outbox: DurableOutbox | undefined
  #storage: OutboxStorage | undefined

  /** @param onChange - called when a light node has come, has learnt its cluster, or is closed */
  constructor(onChange: () => void) {
    this.#onChange = onChange
  }

  /** The light node that was used last. */
  get peers(): ServicePeers | undefined {
    return this.#last?.store.servicePeers
  }

  use(store: ClientReader, topics: readonly string[]): void {
    const peers = store.servicePeers
    const link = this.#links.get(peers) ?? this.#link(store)
    const isNew = link !== this.#last || topics.some((topic) => !link.topics.has(topic))
    topics.forEach((topic) => link.topics.add(topic))
    this.#last = link
    if (isNew || (link.outbox === undefined && peers.clusterId !== undefined)) {
      this.#update(link)
    }
  }

  release(peers: ServicePeers): void {
    this.#links.get(peers)?.ended.abort()
    this.#links.delete(peers)
  }

  /** @param storage - the one that other tabs share, if any */
  sendFor(outbox: DurableOutbox, storage: OutboxStorage | undefined): void {
    this.#outbox = outbox
    this.#storage = storage
    this.#links.forEach((link) => this.#update(link))
  }

  /** Makes this tab the one that sends to a cluster. */
  takeOver(clusterId: number | undefined): void {
    this.#links.forEach(({ lock }, peers) => peers.clusterId === clusterId && lock?.takeOver())
  }

  /** Returns the cluster that a post was written for, as far as that is known. */
  findCluster(post: Post): number | undefined {
    const { clusterId, sent } = post.entry ?? {}
    return (
      clusterId ??
      parsePubsubTopic(sent?.[0]?.pubsubTopic ?? '')?.clusterId ?? // 0.9.0 saved no cluster.
      post.home?.peers?.clusterId ??
      this.findNodes(post).find((peers) => peers.clusterId !== undefined)?.clusterId
    )
  }

  /** Returns the light nodes of this tab that may send a post whose cluster is unknown. */
  findNodes({ home, entry, contentTopic }: Post): ServicePeers[] {
    const isMatch = ([peers, { topics }]: [ServicePeers, Link]): boolean => {
      if (peers === home?.peers) {
        return true
      }
      const addresses = entry?.addresses ?? (home?.peers ? listAddresses(home.peers) : [])
      const isHomeless = home?.peers ? home.peers.closing.aborted : !home?.isWaiting
      return addresses.length > 0
        ? listAddresses(peers).some((address) => addresses.includes(address))
        : isHomeless && topics.has(contentTopic)
    }
    return [...this.#links].filter(isMatch).map(([peers]) => peers)
  }

  #link(store: ClientReader): Link {
    const peers = store.servicePeers
    const ended = new AbortController()
    const link: Link = { store, pusher: createPusher(peers, {}), topics: new Set(), ended }
    if (peers.closing.aborted) {
      return link
    }
    const { signal } = ended
    const onClosed = (): void => {
      this.release(peers)
      this.#onChange()
    }
    const onConnected = (): void => {
      this.pauses.wake()
      link.outbox?.retryNow()
    }
    this.#links.set(peers, link)
    peers.closing.addEventListener('abort', onClosed, { signal })
    signal.addEventListener('abort', onConnect(peers, onConnected))
    onOnline(() => this.pauses.wake(), signal)
    retry(this.pauses, () => peers.network(signal), signal).then(
      () => this.#update(link),
      () => {} // The link has ended.
    )
    return link
  }

  /** Starts to send through a link once its cluster is known, in place of any other link to that cluster. */
  #update(link: Link): void {
    const { store, pusher, ended } = link
    const { clusterId } = store.servicePeers
    const isLinked = this.#links.get(store.servicePeers) === link
    if (isLinked && clusterId !== undefined && link.outbox !== this.#outbox) {
      for (const [peers, other] of this.#links) {
        if (other !== link && other.outbox !== undefined && peers.clusterId === clusterId) {
          this.release(peers)
        }
      }
      link.outbox = this.#outbox
      link.lock = this.#storage && createSendingLock(this.#storage)
      link.outbox?.send({ clusterId, lightPush: pusher, store, locks: link.lock }, ended.signal)
    }
    this.#onChange()
  }
}
