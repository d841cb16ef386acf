import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { setTimeout as delay } from 'node:timers/promises'
import { toHex } from 'waku-light/message'
import { createServiceNode, type ServiceNode } from 'waku-light-service-node'
import { Client } from '../../service-node/test/helpers/client.ts'
import { CLUSTER } from '../../service-node/test/helpers/messages.ts'
import { query } from '../../service-node/test/helpers/store.ts'
import { Random } from '../fuzz/random.ts'
import { SlowLink } from '../helpers/slow-link.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { type PeerLimits, pickLimits } from './capacity.ts'
import { ChaosProxy, type FaultRates } from './proxy.ts'
import type { Archives, Hashes } from './results.ts'

export const SHARDS = [0, 1]

/** Page size for reading an archive. */
const PAGE = 100n

/** The pause after a node has refused to give a page, in milliseconds. */
const REFUSED_MS = 20

/** A service node behind a proxy, and behind the link that clients connect to. */
export interface Member {
  readonly peerId: string
  readonly proxy: ChaosProxy
  readonly link: SlowLink
  /** The link's address. */
  readonly address: string
  readonly limits: PeerLimits
  /** Archive file. Undefined if the archive is in memory; such a node is never stopped. */
  readonly file: string | undefined
  /** Undefined while the node is stopped. */
  readonly node: ServiceNode | undefined
}

type Mutable<T> = { -readonly [Key in keyof T]: T[Key] }

/** Service nodes with an archive each, which relay to one another without faults. */
export class Fleet {
  readonly members: readonly Mutable<Member>[]
  /**
   * Whether nodes may be stopped. Without restarts, all archives must end up with the same
   * messages.
   */
  readonly mayRestart: boolean
  /** Number of times that a node was stopped and started again. */
  restarts = 0
  /** If set, the clocks of the nodes stand still at this time. */
  stoppedAtMs: number | undefined
  readonly #folder: string
  readonly #reader: Client
  /** Hashes seen in each archive so far. Archives do not lose messages. */
  readonly #held = new Map<string, Hashes>()
  #closing: Promise<void> | undefined

  private constructor(
    members: readonly Mutable<Member>[],
    folder: string,
    reader: Client,
    mayRestart: boolean
  ) {
    this.members = members
    this.mayRestart = mayRestart
    this.#folder = folder
    this.#reader = reader
  }

  /**
   * @param capacity - draws the rate limits
   * @param folder - an empty folder for archives and keys
   */
  static async start(random: Random, capacity: Random, folder: string): Promise<Fleet> {
    const count = 2 + random.int(3)
    const members: Mutable<Member>[] = []
    const reader = await Client.start({ clusterId: CLUSTER })
    const fleet = new Fleet(members, folder, reader, random.chance(0.6))
    for (const [index, limits] of pickLimits(capacity, count).entries()) {
      const file = random.chance(0.7) ? join(folder, `${index}.sqlite`) : undefined
      const node = await fleet.#open(index, file, limits)
      const proxy = await ChaosProxy.start(
        () => portOf(members[index]?.node),
        new Random(random.int(2 ** 32)),
        pickFaultRates(random)
      )
      const { peerId } = node
      const link = new SlowLink({ kbitPerSecond: Infinity })
      const address = await link.relay(`/ip4/127.0.0.1/tcp/${proxy.port}/ws/p2p/${peerId}`)
      members.push({ peerId, proxy, link, address, limits, file, node })
    }
    await fleet.join()
    return fleet
  }

  get addresses(): readonly string[] {
    return this.members.map(({ address }) => address)
  }

  get peerIds(): readonly string[] {
    return this.members.map(({ peerId }) => peerId)
  }

  /** Addresses of the running nodes that do not limit the pushes of a peer, without the proxies. */
  get directAddresses(): readonly string[] {
    return this.members
      .filter(({ limits }) => limits.lightPush === undefined)
      .flatMap(({ node }) => addressOf(node) ?? [])
  }

  /** A client that reads the archives without faults. */
  get reader(): Client {
    return this.#reader
  }

  /** Connects all nodes with one another, and waits until they relay. */
  async join(): Promise<void> {
    await waitFor('all nodes to relay to each other', async () => {
      const isJoined = this.members.every(({ node }) =>
        node?.pubsubTopics.every((topic) => node.relayPeerCount(topic) >= this.members.length - 1)
      )
      if (!isJoined) {
        // A connection may have been cut a moment ago.
        await Promise.all(
          this.members.map(({ node }) => this.#joinWith(node).catch(() => undefined))
        )
      }
      return isJoined
    })
  }

  /** Stops a node that has an archive file. */
  async stop(member: Member): Promise<void> {
    const own = this.#own(member)
    const { node } = own
    own.node = undefined
    this.restarts++
    await node?.close()
  }

  /**
   * Starts a stopped node again, with the same key and archive.
   *
   * @param isIsolated - true for a node that serves clients, but relays nothing until `join` is called
   */
  async start(member: Member, isIsolated: boolean): Promise<void> {
    const own = this.#own(member)
    const node = await this.#open(this.members.indexOf(own), own.file, own.limits)
    own.node = node
    if (!isIsolated) {
      await this.#joinWith(node).catch(() => undefined) // another node is being stopped
    }
  }

  /** Reads the archives of the running nodes, and returns all hashes seen so far. */
  async readArchives(): Promise<Archives> {
    await Promise.all(
      this.members.map(async ({ peerId, node }) => {
        // Reading only what has changed keeps the reader within the node's rate limit.
        if (node !== undefined && node.messageCount() !== this.#held.get(peerId)?.size) {
          const read = await this.#read(node).catch(() => undefined) // the node is being stopped
          this.#held.set(peerId, new Set([...(this.#held.get(peerId) ?? []), ...(read ?? [])]))
        }
      })
    )
    return new Map(this.peerIds.map((peerId) => [peerId, this.#held.get(peerId) ?? new Set()]))
  }

  /** Stops all nodes, and returns the contents of their archives; files are read from disk. */
  async end(): Promise<Archives> {
    const archives = new Map<string, Hashes>()
    for (const { peerId, file, node } of this.members) {
      if (file === undefined && node !== undefined) {
        archives.set(peerId, new Set(await this.#read(node)))
      }
    }
    await this.close()
    for (const { peerId, file } of this.members) {
      if (file !== undefined) {
        const database = new DatabaseSync(file, { readOnly: true })
        const rows = database.prepare('SELECT hash FROM messages').all()
        database.close()
        archives.set(peerId, new Set(rows.map(({ hash }) => toHex(hash as Uint8Array))))
      }
    }
    return archives
  }

  /** Stops everything. Can be called more than once. */
  async close(): Promise<void> {
    this.#closing ??= this.#close()
    await this.#closing
  }

  async #close(): Promise<void> {
    await this.#reader.stop()
    await Promise.all(
      this.members.map(async ({ link, proxy, node }) => {
        await link.close()
        await proxy.close()
        await node?.close()
      })
    )
  }

  #own(member: Member): Mutable<Member> {
    return this.members.find(({ peerId }) => peerId === member.peerId) as Mutable<Member>
  }

  async #open(
    index: number,
    file: string | undefined,
    rateLimits: PeerLimits
  ): Promise<ServiceNode> {
    return await createServiceNode({
      clusterId: CLUSTER,
      shardCount: SHARDS.length,
      listen: ['/ip4/127.0.0.1/tcp/0/ws'],
      keyFile: join(this.#folder, `${index}.key`),
      rateLimits,
      now: () => BigInt(this.stoppedAtMs ?? Date.now()) * 1_000_000n,
      ...(file !== undefined && { database: file })
    })
  }

  /** Connects a node to the other running nodes. */
  async #joinWith(node: ServiceNode | undefined): Promise<void> {
    const others = this.members.flatMap((member) =>
      member.node === node ? [] : (member.node ?? [])
    )
    await Promise.all(others.map(async (other) => await node?.connect(addressOf(other) ?? '')))
  }

  async #read(node: ServiceNode): Promise<string[]> {
    const all: string[] = []
    let paginationCursor: Uint8Array<ArrayBuffer> | undefined
    do {
      const request = { includeData: false, paginationCursor, paginationLimit: PAGE }
      let page = await query(this.#reader, addressOf(node), request)
      while (page.statusCode === 429) {
        await delay(REFUSED_MS)
        page = await query(this.#reader, addressOf(node), request)
      }
      if (page.statusCode !== 200) {
        throw new Error(`an archive answers ${page.statusCode} ${page.statusDesc ?? ''}`)
      }
      all.push(...page.hashes)
      paginationCursor = page.paginationCursor
    } while (paginationCursor !== undefined)
    return all
  }
}

function addressOf(node: ServiceNode | undefined): string | undefined {
  return node?.multiaddrs[0]
}

function portOf(node: ServiceNode | undefined): number | undefined {
  const port = /\/tcp\/(\d+)\//.exec(addressOf(node) ?? '')?.[1]
  return port === undefined ? undefined : Number(port)
}

/** Picks fault rates: some nodes are almost unreachable, others only have delays. */
function pickFaultRates(random: Random): FaultRates {
  const severity = random.pick([0, 0.5, 1, 1.5])
  return {
    refuse: 0.12 * severity,
    cut: 0.3 * severity,
    corrupt: 0.2 * severity,
    stall: 0.3 * severity,
    blackhole: 0.15 * severity,
    maxDelayMs: 1 + random.int(8)
  }
}
