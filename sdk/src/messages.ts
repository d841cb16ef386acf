import type {
  EncoderOptions,
  IDecodedMessage,
  IDecoder,
  IEncoder,
  IMessage,
  IMetaSetter,
  IProtoMessage,
  IRateLimitProof,
  IRoutingInfo
} from '@waku/interfaces'
import { InvalidArgumentError } from 'waku-light/errors'
import { NANOSECONDS_PER_MS } from 'waku-light/internal'
import { messageHash, toDate, toHex } from 'waku-light/message'
import type { StoredMessage } from 'waku-light/store'
import { decodeWakuMessage } from 'waku-light/wire'
import { encodeProto, toProto } from './proto.ts'
import { refuse } from './routing.ts'
import { warn } from './unsupported.ts'

/** A message that was received. */
export class DecodedMessage implements IDecodedMessage {
  pubsubTopic: string
  contentTopic: string
  payload: Uint8Array
  version: number
  timestamp: Date | undefined
  meta: Uint8Array | undefined
  ephemeral: boolean
  rateLimitProof: IRateLimitProof | undefined
  hash: Uint8Array
  hashStr: string

  constructor(
    pubsubTopic: string,
    proto: Partial<IProtoMessage> & Pick<IProtoMessage, 'payload' | 'contentTopic'>
  ) {
    this.pubsubTopic = pubsubTopic
    this.contentTopic = proto.contentTopic
    this.payload = proto.payload
    this.version = proto.version ?? 0
    this.timestamp = proto.timestamp ? toDate(proto.timestamp) : undefined
    this.meta = proto.meta
    this.ephemeral = proto.ephemeral ?? false
    this.rateLimitProof = proto.rateLimitProof
    this.hash = messageHash(pubsubTopic, proto)
    this.hashStr = toHex(this.hash)
  }
}

/** The base class of encoders and decoders. */
class Topic {
  contentTopic: string
  routingInfo: IRoutingInfo

  constructor(contentTopic: string, routingInfo: IRoutingInfo) {
    this.contentTopic = contentTopic || refuse('contentTopic', 'Content topic must be specified')
    this.routingInfo = routingInfo
  }

  get pubsubTopic(): string {
    return this.routingInfo.pubsubTopic
  }
}

/** Encodes unencrypted messages for one content topic. */
export class Encoder extends Topic implements IEncoder {
  ephemeral: boolean
  metaSetter?: IMetaSetter | undefined

  constructor(
    contentTopic: string,
    ephemeral: boolean | undefined,
    routingInfo: IRoutingInfo,
    metaSetter?: IMetaSetter
  ) {
    super(contentTopic, routingInfo)
    this.ephemeral = ephemeral ?? false
    this.metaSetter = metaSetter
  }

  async toProtoObj({ payload, timestamp, rateLimitProof }: IMessage): Promise<IProtoMessage> {
    const { contentTopic, ephemeral } = this
    const time = BigInt(new Date(timestamp ?? Date.now()).getTime()) * NANOSECONDS_PER_MS
    const proto = { payload, contentTopic, version: 0, timestamp: time, ephemeral, rateLimitProof }
    return { ...proto, meta: this.metaSetter?.({ ...proto, meta: undefined }) }
  }

  async toWire(message: IMessage): Promise<Uint8Array> {
    return encodeProto(await this.toProtoObj(message))
  }
}

/** Decodes unencrypted messages for one content topic. */
export class Decoder extends Topic implements IDecoder<IDecodedMessage> {
  async fromWireToProtoObj(bytes: Uint8Array): Promise<IProtoMessage | undefined> {
    return toProto({ ephemeral: false, ...decodeWakuMessage(bytes) })
  }

  /**
   * Converts a protobuf message object to a decoded message. Resolves with `undefined` if the
   * message is encrypted.
   */
  async fromProtoObj(
    pubsubTopic: string,
    proto: IProtoMessage
  ): Promise<IDecodedMessage | undefined> {
    return proto.version ? undefined : new DecodedMessage(pubsubTopic, proto)
  }
}

/** Creates an {@link Encoder} without requiring a light node. */
export function createEncoder(options: EncoderOptions): Encoder {
  const { contentTopic, ephemeral, routingInfo, metaSetter } = options
  return new Encoder(contentTopic, ephemeral, routingInfo, metaSetter)
}

/** Creates a {@link Decoder} without requiring a light node. */
export function createDecoder(contentTopic: string, routingInfo: IRoutingInfo): Decoder {
  return new Decoder(contentTopic, routingInfo)
}

/** @throws an {@link InvalidArgumentError} unless an encoder or decoder has both of its topics */
function assertTopics(coder: Pick<IEncoder, 'contentTopic' | 'pubsubTopic'>): void {
  for (const name of ['contentTopic', 'pubsubTopic'] as const) {
    if (typeof coder?.[name] !== 'string' || coder[name] === '') {
      throw new InvalidArgumentError(
        name,
        'is missing; use node.createEncoder({ contentTopic }) and node.createDecoder({ contentTopic })'
      )
    }
  }
}

/** Checks one decoder or several, and returns a list. */
export function toDecoders<T extends IDecodedMessage>(
  decoders: IDecoder<T> | IDecoder<T>[]
): [IDecoder<T>, ...IDecoder<T>[]] {
  const [first, ...others] = [decoders].flat()
  if (first === undefined) {
    throw new InvalidArgumentError('decoders', 'must not be empty')
  }
  assertTopics(first)
  others.forEach(assertTopics)
  return [first, ...others]
}

/** The hashes of decoded messages. Those of 0.0.34 do not keep theirs, and it cannot be computed from a decrypted payload. */
export const hashes = /* @__PURE__ */ new WeakMap<object, Uint8Array>()

/** Returns undefined if the decoder cannot read the message, even if it throws: anybody can publish on a topic. */
export async function decode<T extends IDecodedMessage>(
  decoder: IDecoder<T> | undefined,
  message: StoredMessage
): Promise<T | undefined> {
  try {
    const decoded = await decoder?.fromProtoObj(message.pubsubTopic, toProto(message))
    if (typeof decoded === 'object') {
      hashes.set(decoded, message.messageHash)
    }
    return decoded
  } catch (error) {
    warn(`skipped a message because its decoder threw an error: ${String(error)}`)
    return undefined
  }
}
