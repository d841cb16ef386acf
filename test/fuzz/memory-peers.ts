import type { Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import type { ServicePeers } from 'waku-light'
import type { ServicePeer } from 'waku-light/internal'
import { Deadline } from '../../src/base/lib/async/deadline.ts'
import { exchange } from '../../src/base/peers/requests/request.ts'
import { FakePeers, listedPeer } from '../helpers/fake-peers.ts'
import { connectInMemory, type MemoryConnection } from '../node/helpers/memory-connection.ts'
import { assertInvariant } from './assertions.ts'
import type { Random } from './random.ts'
import { SCRIPTS } from './stream-scripts.ts'

type Request = Parameters<ServicePeers['request']>[1]
type Reply = Awaited<ReturnType<ServicePeers['request']>>

/** A client that sends more requests than this is considered to be in an endless loop. */
const MAX_REQUESTS = 3_000

/** How the remote peers respond. */
export interface RemoteBehaviour {
  /** The protocol of each peer. Streams in memory are not negotiated. */
  readonly protocols: readonly string[]
  /** Returns the response, which may be forged, without its length prefix. */
  readonly answer: (protocol: string, request: Uint8Array) => Uint8Array
  /** Picks a script from {@link SCRIPTS} for the next stream. */
  readonly script: () => string
  /** Called when a peer will send nothing more. */
  readonly onSilence: () => void
}

/** Service peers over real muxers in memory. The {@link RemoteBehaviour} runs a script on each stream. */
export class MemoryPeers extends FakePeers {
  readonly #remote: RemoteBehaviour
  readonly #random: Random
  readonly #connections = new Map<string, MemoryConnection>()

  constructor(random: Random, remote: RemoteBehaviour) {
    super(remote.protocols.map((_, index) => listedPeer(`peer-${index}`)))
    this.#random = random
    this.#remote = remote
    for (const [index, protocol] of remote.protocols.entries()) {
      this.#connect(`peer-${index}`, protocol)
    }
  }

  override async request(
    { peerId }: ServicePeer,
    request: Request,
    signal: AbortSignal
  ): Promise<Reply> {
    assertInvariant(this.requests.length < MAX_REQUESTS, 'a client never stops sending requests')
    const { connection } = this.#connections.get(peerId) as MemoryConnection
    const reply = await new Deadline([signal]).run((deadline) =>
      exchange(connection, request, deadline)
    )
    return { ...reply, peerId }
  }

  /** Closes all connections. */
  async close(): Promise<void> {
    await Promise.all(Array.from(this.#connections.values(), (memory) => memory.close()))
  }

  /** Connects or reconnects to a remote peer. */
  #connect(peerId: string, protocol: string): void {
    const { answer, script, onSilence } = this.#remote
    const random = this.#random
    const serve = async (stream: Stream): Promise<void> => {
      const bytes = (await lpStream(stream).read()).subarray()
      const { signal } = new AbortController()
      const index = this.requests.length
      this.requests.push({ index, peerId, protocol, bytes: new Uint8Array(bytes), signal })
      const body = new Uint8Array(answer(protocol, bytes))
      await SCRIPTS[script()]?.({ random, stream, body, onSilence, breakOff })
    }
    const memory = connectInMemory(serve, [protocol])
    const breakOff = (): void => {
      memory.breakOff()
      memory.close().catch(() => undefined)
      this.#connect(peerId, protocol)
    }
    this.#connections.set(peerId, memory)
  }
}
