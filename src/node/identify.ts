import { publicKeyToProtobuf } from '@libp2p/crypto/keys'
import type {
  Connection,
  Libp2p,
  Libp2pEvents,
  NodeInfo,
  PeerStore,
  PrivateKey,
  Startable,
  Stream,
  TypedEventTarget
} from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { concat } from 'uint8arrays/concat'
import { timeoutSignal } from '../base/lib/async/clock.ts'
import { encodeText } from '../base/lib/bytes.ts'
import { hooksOf } from '../base/peers/transport/connection-hooks.ts'
import { createFrames } from '../base/peers/transport/frames.ts'
import { type Fields, readFields } from '../base/wire/protobuf.ts'
import { writeFields } from '../base/wire/protobuf-writer.ts'

/** The components of libp2p that {@link identify} needs. */
export interface IdentifyComponents {
  readonly events: TypedEventTarget<Libp2pEvents>
  readonly nodeInfo: Pick<NodeInfo, 'userAgent'>
  readonly peerStore: PeerStore
  readonly privateKey: PrivateKey
  readonly registrar: Pick<Libp2p, 'handle' | 'getProtocols'>
}

/** The identify message, without the fields that describe addresses. */
interface Identity {
  publicKey: Uint8Array
  protocols: string[]
  protocolVersion: string
  agentVersion?: string
}

const IDENTITY_FIELDS: Fields = {
  1: ['publicKey', 'bytes'],
  3: ['protocols', 'string', true],
  5: ['protocolVersion', 'string'],
  6: ['agentVersion', 'string']
}

const PROTOCOL = '/ipfs/id/1.0.0'
const PUSH_PROTOCOL = '/ipfs/id/push/1.0.0'

/** How long a peer may take for a stream that it has opened, in milliseconds. */
const TIMEOUT_MS = 5_000

/** Limit of other implementations for one message, in bytes. */
const MAX_MESSAGE_BYTES = 8 * 1024

/** A peer may split its identity into this many messages. */
const MAX_MESSAGES = 10

/** Limits the protocols of a peer, because each read of the node's state scans them. The reference node lists 13. */
const MAX_PROTOCOLS = 1_000

/**
 * Exchanges protocols and versions with each new peer, for libp2p's `services`. @libp2p/identify also exchanges addresses, which a
 * light node does not need. Verifying their signature takes a seventh of the CPU time of a cold start.
 *
 * @param spareKeyAt - returns the key that the handshake at an address has proved, unless that is our own
 * @see https://github.com/libp2p/specs/blob/master/identify/README.md
 */
export function identify(
  components: IdentifyComponents,
  spareKeyAt?: (address: Multiaddr) => Promise<PrivateKey> | undefined
): Startable {
  const { events, nodeInfo, peerStore, privateKey, registrar } = components

  /** Waits as long as the connection lasts. Nobody asks again, and without the answer the node never gets ready. */
  const ask = async (connection: Connection): Promise<void> => {
    const { signal } = new AbortController()
    await receive(await connection.newStream(PROTOCOL, { signal }), connection, signal)
  }

  /** Reads until the peer closes the stream, and reports each message at once. */
  const receive = async (
    stream: Stream,
    connection: Connection,
    signal = timeoutSignal(TIMEOUT_MS)
  ): Promise<void> => {
    const frames = createFrames(stream, MAX_MESSAGE_BYTES)
    try {
      let received = new Uint8Array(0)
      for (let count = 0; count < MAX_MESSAGES; count++) {
        const message = await frames.read(signal)
        if (message === undefined) {
          break
        }
        received = concat([received, message]) // protobuf messages in a row are one message
        await report(connection, readFields<Identity>(received, IDENTITY_FIELDS, MAX_PROTOCOLS))
      }
      await frames.close(signal)
    } catch {
      frames.abort()
    }
  }

  const report = async (
    connection: Connection,
    { protocols, agentVersion }: Identity
  ): Promise<void> => {
    const peerId = connection.remotePeer
    hooksOf(connection).agentVersion = agentVersion
    hooksOf(connection).onIdentified?.()
    if (protocols.length > 0) {
      await peerStore.patch(peerId, { protocols })
      events.safeDispatchEvent('peer:identify', {
        detail: { peerId, protocols, listenAddrs: [], connection }
      })
    }
    if (agentVersion !== undefined) {
      await peerStore.merge(peerId, { metadata: { AgentVersion: encodeText(agentVersion) } })
    }
  }

  const answer = async (stream: Stream, connection: Connection): Promise<void> => {
    hooksOf(connection).onAsked?.()
    const { publicKey } = (await spareKeyAt?.(connection.remoteAddr)) ?? privateKey
    const identity = {
      publicKey: publicKeyToProtobuf(publicKey),
      protocols: registrar.getProtocols(),
      protocolVersion: 'ipfs/0.1.0',
      agentVersion: nodeInfo.userAgent
    }
    const signal = timeoutSignal(TIMEOUT_MS)
    const frames = createFrames(stream, 0)
    await frames.write(writeFields<Identity>(identity, IDENTITY_FIELDS), signal)
    await frames.close(signal)
  }

  return {
    start: async () => {
      await registrar.handle(PROTOCOL, answer)
      await registrar.handle(PUSH_PROTOCOL, receive)
      events.addEventListener('connection:open', ({ detail }) => {
        ask(detail).catch(() => undefined) // the connection broke
      })
    },
    stop: () => undefined
  }
}
