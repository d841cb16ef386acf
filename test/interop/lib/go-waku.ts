import { join } from 'node:path'
import { waitFor } from '../../helpers/wait-for.ts'
import { LinePeer } from './line-peer.ts'

/** A message in go-waku's JSON: bytes in hexadecimal, times as decimal strings. */
export interface GoMessage {
  readonly payload: string
  readonly contentTopic: string
  readonly version?: number
  readonly timestamp?: string
  readonly meta?: string
  readonly ephemeral?: boolean
}

/** An entry in a store response. Fields that the protocol version lacks are absent. */
export interface GoEntry {
  readonly hash?: string
  readonly pubsubTopic?: string
  readonly message?: GoMessage
}

/** The pages of one query. */
export interface GoPages<Cursor = unknown> {
  readonly pages: readonly {
    readonly messages: readonly GoEntry[]
    readonly cursor: Cursor | null
  }[]
}

/** Options of {@link GoWaku.start}. */
export interface GoWakuOptions {
  readonly clusterId: number
  readonly shards: readonly number[]
  /** Light pushes per second from one peer, 0 for no limit. Service node only. */
  readonly pushRate?: number
  /** Multiaddrs to connect to at the start. Service node only. */
  readonly peers?: readonly string[]
}

interface Ready {
  readonly peerId: string
  readonly multiaddrs: readonly string[]
}

/** Built by `npm run test:interop`. */
const PROGRAM = join(import.meta.dirname, '../go-waku/build/go-waku-peer')

/** A go-waku node in a separate process. See ../go-waku/README.md for its commands. */
export class GoWaku {
  readonly #peer: LinePeer<Ready>

  private constructor(peer: LinePeer<Ready>) {
    this.#peer = peer
  }

  /** Starts a service node (`serve`) or a client. */
  static async start(
    role: 'serve' | 'client',
    { clusterId, shards, pushRate, peers = [] }: GoWakuOptions
  ): Promise<GoWaku> {
    const args = ['-cluster', String(clusterId), '-shards', shards.join(',')]
    if (pushRate !== undefined) {
      args.push('-push-rate', String(pushRate))
    }
    args.push(...peers.flatMap((address) => ['-peer', address]))
    return new GoWaku(await LinePeer.start<Ready>(PROGRAM, [role, ...args]))
  }

  get peerId(): string {
    return this.#peer.ready.peerId
  }

  get wsAddress(): string {
    return this.#address((address) => address.includes('/ws/'))
  }

  get tcpAddress(): string {
    return this.#address((address) => !address.includes('/ws/'))
  }

  async call<Result>(cmd: string, args: object = {}): Promise<Result> {
    return await this.#peer.call<Result>(cmd, args)
  }

  /** Returns the hashes in its archive, in order. */
  async stored(): Promise<string[]> {
    const { messages } = await this.call<{ messages: GoEntry[] }>('stored')
    return messages.map(({ hash = '' }) => hash)
  }

  /** Waits until its archive has all of these hashes, in hexadecimal. */
  async archived(hashes: readonly string[]): Promise<void> {
    await waitFor('everything is archived', async () => {
      const stored = new Set(await this.stored())
      return hashes.every((hash) => stored.has(hash))
    })
  }

  /**
   * Waits until a partner has joined the relay mesh of a topic. On a busy machine, two go-waku nodes now and then drop their first
   * connection and don't dial again, so this reconnects them.
   */
  async meshed(pubsubTopic: string, partner: GoWaku): Promise<void> {
    const { peerId } = partner
    await waitFor(`${peerId} is in the mesh`, async () => {
      const { peers } = await this.call<{ peers: string[] }>('peers')
      if (!peers.includes(peerId)) {
        await partner.call('connect', { addr: this.tcpAddress }).catch(() => {})
      }
      const { mesh } = await this.call<{ mesh: string[] }>('relayPeers', { pubsubTopic })
      return mesh.includes(peerId)
    })
  }

  async close(): Promise<number | null> {
    return await this.#peer.close()
  }

  #address(isWanted: (address: string) => boolean): string {
    const address = this.#peer.ready.multiaddrs.find(isWanted)
    if (address === undefined) {
      throw new Error('go-waku does not listen there')
    }
    return address
  }
}
