import type { Archive, NodeRecords, SeenNode } from '../archive/archive.ts'
import type { ResolvedOptions } from '../options.ts'
import type { RelayNode } from './relay-node.ts'

export interface FleetInit {
  readonly options: Pick<ResolvedOptions, 'peers' | 'clusterId' | 'shards' | 'pubsubTopics'>
  readonly archive: Pick<Archive, 'nodes' | 'lastError'>
  readonly node: Pick<RelayNode, 'peerId' | 'addEventListener'>
  /** The peers that the operator has named. It grows as addresses without a peer id are dialed. */
  readonly namedPeers: ReadonlySet<string>
}

/** Whether other nodes serve a pubsub topic from this node's database: there is none, all are down, or at least one is running. */
export type FleetState = 'alone' | 'others-down' | 'others-running'

const HEARTBEAT_MS = 3_000

/** A node that has not renewed its record for this long has crashed. */
const LEASE_MS = 10_000

/** Each start without a key file leaves a record. Only this many of the newest stay. */
const MAX_RECORDS = 100

/**
 * The other nodes on this node's database. Each node renews a record there while it runs.
 *
 * A node that is down counts only if it is a member: a named peer, or one that has run at the same time as this node. Any other record
 * may be from an earlier run of this node with another key. This node's record lists the members, so it knows them after a restart.
 */
export class Fleet {
  readonly #init: FleetInit
  readonly #startedAtMs = performance.now()
  /** Undefined until the records have been read. */
  #members: Set<string> | undefined
  /** When each peer has connected, since the records were last read. */
  #connectedAtMs = new Map<string, number>()
  #timer: NodeJS.Timeout | undefined
  #renewing: Promise<void> | undefined

  constructor(init: FleetInit) {
    this.#init = init
    init.node.addEventListener('peer:connect', ({ detail }) => {
      if (init.archive.nodes !== undefined) {
        this.#connectedAtMs.set(detail.toString(), performance.now())
      }
    })
  }

  /** Call it before the node accepts connections, so that peers find its record. Never rejects. */
  async start(): Promise<void> {
    this.#timer = setInterval(() => this.#renew(), HEARTBEAT_MS).unref()
    this.#renew()
    await this.#renewing
  }

  /** @throws if the database fails */
  async stateOf(pubsubTopic: string): Promise<FleetState> {
    const { archive, options } = this.#init
    const shard = options.shards[options.pubsubTopics.indexOf(pubsubTopic)] ?? -1
    const others = (archive.nodes === undefined ? [] : await this.#read(archive.nodes)).filter(
      ({ clusterId, shards }) => clusterId === options.clusterId && shards.includes(shard)
    )
    if (others.some((node) => downForMs(node) < 0)) {
      return 'others-running'
    }
    return others.some(({ peerId }) => this.#members?.has(peerId)) ? 'others-down' : 'alone'
  }

  /** Whether a node is running on this node's database. False while the database fails. */
  async has(peerId: string): Promise<boolean> {
    const { nodes } = this.#init.archive
    const others = nodes === undefined ? [] : await this.#read(nodes).catch(() => [])
    return others.some((node) => node.peerId === peerId && downForMs(node) < 0)
  }

  /** Tells the others that this node is down. Call it when it has no connections any more. */
  async close(): Promise<void> {
    clearInterval(this.#timer)
    await this.#renewing
    if (this.#timer !== undefined) {
      await this.#write(false)
    }
  }

  #renew(): void {
    this.#renewing ??= this.#write(true).then(() => {
      this.#renewing = undefined
    })
  }

  async #write(isRunning: boolean): Promise<void> {
    const { archive, options, node: ownNode } = this.#init
    const { nodes } = archive
    // A database that has failed would delay the stop, and the record expires by itself.
    if (nodes === undefined || (!isRunning && archive.lastError !== undefined)) {
      return
    }
    try {
      const others = (await this.#read(nodes)).sort((a, b) => a.ageMs - b.ageMs)
      await nodes.write(ownNode.peerId.toString(), {
        isRunning,
        clusterId: options.clusterId,
        shards: options.shards,
        peers: options.peers,
        members: [...(this.#members ?? [])]
      })
      for (const oldest of others.slice(MAX_RECORDS).filter((node) => downForMs(node) >= 0)) {
        await nodes.delete(oldest.peerId)
      }
    } catch {
      // The archive reports its failure, and the next heartbeat tries again.
    }
  }

  /** Returns the records of the other nodes, and updates the members. */
  async #read(nodes: NodeRecords): Promise<SeenNode[]> {
    const { namedPeers, options } = this.#init
    const ownId = this.#init.node.peerId.toString()
    const uptimeMs = performance.now() - this.#startedAtMs
    const connectedAtMs = this.#connectedAtMs
    this.#connectedAtMs = new Map()
    const all = await nodes.read()
    // A peer that connects although its record says that it is down uses another database now.
    const moved = all.filter(
      (node) => performance.now() - downForMs(node) < (connectedAtMs.get(node.peerId) ?? -Infinity)
    )
    const own = all.find(({ peerId }) => peerId === ownId)
    const others = all.filter((node) => node !== own && !moved.includes(node))
    const known =
      this.#members ?? new Set(own && keepsPeers(own.peers, options.peers) ? own.members : [])
    const isMember = ({ peerId, ageMs }: SeenNode): boolean =>
      ageMs < uptimeMs || [known, namedPeers, connectedAtMs].some((ids) => ids.has(peerId))
    this.#members = new Set(others.filter(isMember).map(({ peerId }) => peerId))
    for (const { peerId } of moved) {
      await nodes.delete(peerId)
    }
    return others
  }
}

/** The members of an earlier run count only while the operator has at most added to its peers. */
function keepsPeers(before: readonly string[], now: readonly string[]): boolean {
  return before.length === 0 ? now.length === 0 : before.every((address) => now.includes(address))
}

/** Negative while the node is running. */
function downForMs({ isRunning, ageMs }: SeenNode): number {
  return isRunning ? ageMs - LEASE_MS : ageMs
}
