import { noise } from '@chainsafe/libp2p-noise'
import { yamux } from '@chainsafe/libp2p-yamux'
import { identify } from '@libp2p/identify'
import type { Connection, Libp2p, PrivateKey, Stream, StreamMuxerFactory } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { lpStream } from '@libp2p/utils'
import { webSockets } from '@libp2p/websockets'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { Uint8ArrayList } from 'uint8arraylist'
import { encodeMetadata, METADATA_PROTOCOL } from 'waku-light/wire'

/** Long enough that only a call that hangs reaches it. */
const TIMEOUT_MS = 50_000

export interface ClientInit {
  /** If undefined, the client does not answer metadata requests. */
  clusterId?: number
  muxers?: (() => StreamMuxerFactory)[]
  privateKey?: PrivateKey
  listen?: string[]
}

/** A plain libp2p client that looks like a light client to the node. */
export class Client {
  readonly libp2p: Libp2p

  private constructor(libp2p: Libp2p) {
    this.libp2p = libp2p
  }

  static async start({
    clusterId,
    muxers = [yamux()],
    privateKey,
    listen = []
  }: ClientInit): Promise<Client> {
    const libp2p = await createLibp2p({
      start: false,
      privateKey,
      addresses: { listen },
      transports: [tcp(), webSockets()],
      connectionEncrypters: [noise()],
      streamMuxers: muxers,
      connectionGater: { denyDialMultiaddr: () => false },
      connectionManager: { addressDialTimeout: TIMEOUT_MS }, // The signal of a dial does not lift this limit.
      connectionMonitor: { enabled: false },
      services: { identify: identify() }
    })
    if (clusterId !== undefined) {
      await libp2p.handle(METADATA_PROTOCOL, async (stream) => {
        const frames = lpStream(stream)
        await frames.read()
        await frames.write(encodeMetadata({ clusterId, shards: [] }))
        await stream.close()
      })
    }
    await libp2p.start()
    return new Client(libp2p)
  }

  /** @param force - opens a further connection if there is one already */
  dial(address: string | undefined, force = false): Promise<Connection> {
    const signal = AbortSignal.timeout(TIMEOUT_MS)
    return this.libp2p.dial(multiaddr(address ?? ''), { signal, force })
  }

  async open(address: string | undefined, protocol: string): Promise<Stream> {
    const connection = await this.dial(address)
    return connection.newStream(protocol, {
      signal: AbortSignal.timeout(TIMEOUT_MS),
      maxOutboundStreams: 1000
    })
  }

  /** Sends a frame and returns the frame that the node answers. */
  async request(
    address: string | undefined,
    protocol: string,
    body: Uint8Array
  ): Promise<Uint8Array> {
    const signal = AbortSignal.timeout(TIMEOUT_MS)
    const stream = await this.open(address, protocol)
    const frames = lpStream(stream, { maxDataLength: 20_000_000, maxBufferSize: 40_000_000 })
    // The node may answer without reading the request.
    await frames.write(body, { signal }).catch(() => undefined)
    const answer = await frames.read({ signal })
    await stream.close({ signal })
    return answer.subarray()
  }

  /** Writes bytes without framing, half-closes the stream, and reads it to the end. */
  async exchangeRaw(
    address: string | undefined,
    protocol: string,
    bytes: Uint8Array
  ): Promise<Uint8Array> {
    const stream = await this.open(address, protocol)
    const read = new Uint8ArrayList()
    const ended = new Promise<void>((resolve, reject) => {
      stream.addEventListener('message', ({ data }) => read.append(data))
      stream.addEventListener('close', ({ error }) =>
        error === undefined ? resolve() : reject(error)
      )
    })
    if (bytes.length > 0) {
      stream.send(bytes)
    }
    await stream.close()
    await ended
    return read.subarray()
  }

  async stop(): Promise<void> {
    await this.libp2p.stop()
  }
}
