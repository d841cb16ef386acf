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
  readonly peers: ServicePeers
  readonly store: ClientReader
  readonly pusher: Pusher
  /** The content topics of those posters. */
  readonly topics: Set<string>
  /** Set once another account has used it, since it may then have that user's login. */
  isSuperseded?: boolean
}

/** The sending to one cluster. */
interface Route {
  readonly link: Link
  readonly lock: SendingLock | undefined
  readonly ended: AbortController
}

/** What a sender needs from its queue. */
interface SenderOwner {
  /** True while the account is still here, so that it keeps a light node that it shares. */
  readonly isInUse: boolean
  /** Whether a post that was written with a light node is yet to be stored. */
  hasPostFrom(peers: ServicePeers): boolean
  /** Called when a light node has come, has learnt its cluster, or is gone. */
  update(): void
}

/** Returns the addresses that the app has given a light node. They stand for its network until the cluster is known. */
export function listAddresses(node: ServicePeers | undefined): string[] {
  return node?.peers.flatMap(({ source, multiaddrs }) => (source === 'app' ? multiaddrs : [])) ?? []
}

export function hasAddress(node: ServicePeers, addresses: readonly string[]): boolean {
  return listAddresses(node).some((address) => addresses.includes(address))
}

/** Lets an outbox send to each cluster through one light node: the latest, or an earlier one that can send its own posts while that is offline. */
export class PostSender {
  readonly createWrittenAt = (contentTopic: string): bigint => {
    const time = this.#nextTime()
    return this.peers?.newestStored.advance(contentTopic, 'writtenAt', time) ?? time
  }
  /** Those between the attempts to learn a cluster. */
  readonly pauses = new Pauses()
  readonly #nextTime = distinctTimes(() => this.#last?.pusher.nodeClock.now() ?? wallNow())
  readonly #owner: SenderOwner
  /** The open light nodes, in the order of their last use. */
  readonly #links = new Map<ServicePeers, Link>()
  readonly #routes = new Map<number, Route>()
  #last: Link | undefined
  #outbox: DurableOutbox | undefined
  #storage: OutboxStorage | undefined

  constructor(owner: SenderOwner) {
    this.#owner = owner
  }

  /** The light node that was used last. */
  get peers(): ServicePeers | undefined {
    return this.#last?.peers
  }

  use(store: ClientReader, topics: readonly string[]): void {
    const peers = store.servicePeers
    const link = this.#links.get(peers) ?? this.#createLink(store)
    topics.forEach((topic) => link.topics.add(topic))
    link.isSuperseded = false
    this.#last = link
    this.#links.delete(peers)
    if (!peers.closing.aborted) {
      this.#links.set(peers, link)
    }
    this.reroute()
  }

  supersede(peers: ServicePeers): void {
    const link = this.#links.get(peers)
    if (link !== undefined && !link.isSuperseded) {
      link.isSuperseded = true
      this.reroute()
    }
  }

  /** True if a light node is left to another account. */
  isWithheld(peers: ServicePeers): boolean {
    return this.#links.get(peers)?.isSuperseded === true && !this.#owner.isInUse
  }

  /** @param storage - the one that other tabs share, if any */
  sendFor(outbox: DurableOutbox, storage: OutboxStorage | undefined): void {
    this.#outbox = outbox
    this.#storage = storage
    this.#routes.clear() // They have ended with the last outbox.
    this.reroute()
  }

  /** Makes this tab the one that sends to a cluster. */
  takeOver(clusterId: number | undefined): void {
    this.#routes.get(clusterId ?? -1)?.lock?.takeOver()
  }

  /** Chooses the light node of each cluster anew. */
  reroute(): void {
    const chosen = new Map<number, Link>()
    for (const [peers, link] of this.#links) {
      const { clusterId, isConnected } = peers
      if (clusterId !== undefined && !this.isWithheld(peers)) {
        const other = chosen.get(clusterId)
        const isBetter =
          !isConnected && other?.peers.isConnected && this.#owner.hasPostFrom(other.peers)
        chosen.set(clusterId, isBetter ? other : link)
      }
    }
    const clusters = new Set([...this.#routes.keys(), ...chosen.keys()])
    const changed = [...clusters].filter((id) => this.#routes.get(id)?.link !== chosen.get(id))
    for (const clusterId of changed) {
      const link = chosen.get(clusterId)
      this.#routes.get(clusterId)?.ended.abort()
      this.#routes.delete(clusterId)
      if (link !== undefined) {
        const { pusher: lightPush, store } = link
        const lock = this.#storage && createSendingLock(this.#storage)
        const ended = new AbortController()
        this.#routes.set(clusterId, { link, lock, ended })
        this.#outbox?.send({ clusterId, lightPush, store, locks: lock }, ended.signal)
        if (this.#owner.hasPostFrom(link.peers)) {
          lock?.takeOver() // It was written before this tab could send.
        }
      }
    }
    if (changed.length > 0) {
      this.#owner.update()
    }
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

  /** Returns the light nodes of this tab that a post may have been written for, if its cluster is unknown. */
  findNodes({ home, entry, contentTopic }: Post): ServicePeers[] {
    const nodes = [...this.#links.keys()]
    const addresses = entry?.addresses?.length ? entry.addresses : listAddresses(home?.peers)
    const hasHome = home?.peers ? !home.peers.closing.aborted : home?.isWaiting
    if (hasHome || addresses.length > 0) {
      return nodes.filter((peers) => peers === home?.peers || hasAddress(peers, addresses))
    }
    const onTopic = nodes.filter((peers) => this.#links.get(peers)?.topics.has(contentTopic))
    // 0.9.0 saved no addresses either, but asked for a storage for each network.
    return onTopic.length === 0 && entry && entry.addresses === undefined ? nodes : onTopic
  }

  #createLink(store: ClientReader): Link {
    const peers = store.servicePeers
    const { closing } = peers
    const update = (): void => {
      this.reroute()
      this.#owner.update()
    }
    if (!closing.aborted) {
      peers.onChange(() => this.reroute())
      onConnect(peers, () => {
        this.pauses.wake()
        this.#outbox?.retryNow()
      })
      onOnline(() => this.pauses.wake(), closing)
      retry(this.pauses, () => peers.network(closing), closing).then(update, () => {}) // It was closed.
      closing.addEventListener('abort', () => this.#links.delete(peers) && update())
    }
    return { peers, store, pusher: createPusher(peers, {}), topics: new Set() }
  }
}
