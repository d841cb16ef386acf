import {
  type AbortOptions,
  type ConnectionEncrypter,
  InvalidPeerIdError,
  type MessageStream,
  type MultiaddrConnection,
  type PeerId,
  type SecuredConnection,
  type StreamMuxerFactory,
  UnexpectedPeerError
} from '@libp2p/interface'
import { select } from '@libp2p/multistream-select'
import { peerIdFromString } from '@libp2p/peer-id'
import { CODE_P2P, type Multiaddr } from '@multiformats/multiaddr'
import { createNamedError } from './named-error.ts'

/** The host's own id and modules. */
export interface HandshakeComponents {
  readonly peerId: PeerId
  readonly encrypter: ConnectionEncrypter
  readonly muxerFactory: StreamMuxerFactory
}

/** The result of a handshake. */
export interface Handshake {
  /** The connection below the encryption. */
  readonly wire: MultiaddrConnection
  readonly secured: MessageStream
  readonly remotePeer: PeerId
  readonly encryption: string
  readonly muxerFactory: StreamMuxerFactory
}

/** Returns the peer id that an address ends with, if it has one. */
export function peerIdIn(address: Multiaddr): PeerId | undefined {
  const text = address.getComponents().find(({ code }) => code === CODE_P2P)?.value
  return text === undefined ? undefined : peerIdFromString(text)
}

/** Encrypts an outbound connection, checks the peer id, and agrees on the muxer. If this fails, the caller must abort the connection. */
export async function shakeHands(
  { peerId, encrypter, muxerFactory }: HandshakeComponents,
  wire: MultiaddrConnection,
  { signal }: AbortOptions
): Promise<Handshake> {
  const expected = peerIdIn(wire.remoteAddr)
  const { connection, remotePeer, streamMuxer } = await encrypt(encrypter, wire, expected, signal)
  // Noise only compares ids that contain their key, which those of RSA keys do not.
  if (expected !== undefined && !expected.equals(remotePeer)) {
    throw new UnexpectedPeerError(
      `expected the peer id ${expected.toString()}, but the node has ${remotePeer.toString()}`
    )
  }
  if (remotePeer.equals(peerId)) {
    throw new InvalidPeerIdError('the node has the same peer id as this client')
  }
  const factory = streamMuxer ?? (await selectMuxer(muxerFactory, connection, signal))
  return {
    wire,
    secured: connection,
    remotePeer,
    encryption: encrypter.protocol,
    muxerFactory: factory
  }
}

async function encrypt(
  encrypter: ConnectionEncrypter,
  wire: MultiaddrConnection,
  remotePeer: PeerId | undefined,
  signal: AbortSignal | undefined
): Promise<SecuredConnection> {
  try {
    await select(wire, encrypter.protocol, { signal })
    return await encrypter.secureOutbound(wire, { remotePeer, signal })
  } catch (cause) {
    throw createNamedError('EncryptionFailedError', (cause as Error).message, { cause })
  }
}

async function selectMuxer(
  factory: StreamMuxerFactory,
  secured: MessageStream,
  signal: AbortSignal | undefined
): Promise<StreamMuxerFactory> {
  try {
    await select(secured, factory.protocol, { signal })
    return factory
  } catch (cause) {
    throw createNamedError('MuxerUnavailableError', String(cause), { cause })
  }
}
