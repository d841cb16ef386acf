// The SDK's namespace `waku`.
import { sha256 } from '@noble/hashes/sha2.js'
import type { IDecodedMessage, IProtoMessage } from '@waku/interfaces'
import { fromMilliseconds } from 'waku-light/internal'
import { messageHash as hashOf, toHex } from 'waku-light/message'
import { FILTER_PUSH_PROTOCOL, FILTER_SUBSCRIBE_PROTOCOL } from 'waku-light/wire'
import { OWN_LIBP2P, unsupported } from './unsupported.ts'

export {
  LIGHT_PUSH_2_PROTOCOL as LightPushCodecV2,
  LIGHT_PUSH_3_PROTOCOL as LightPushCodec,
  METADATA_PROTOCOL as MetadataCodec,
  STORE_QUERY_3_PROTOCOL as StoreCodec
} from 'waku-light/wire'
export {
  createDecoder,
  createEncoder,
  type DecodedMessage,
  type Decoder,
  type Encoder
} from './messages.ts'

export const FilterCodecs = { SUBSCRIBE: FILTER_SUBSCRIBE_PROTOCOL, PUSH: FILTER_PUSH_PROTOCOL }

/** Hashes the fields as they are. For a received message use its `hash`, which has the exact timestamp and the encrypted payload. */
export function messageHash(
  pubsubTopic: string,
  message: IProtoMessage | IDecodedMessage
): Uint8Array {
  const { payload, contentTopic, meta, timestamp } = message
  if (!timestamp) {
    // The SDK then hashes no timestamp, where nodes hash eight zero bytes.
    const hash = sha256.create()
    for (const part of [pubsubTopic, payload, contentTopic, meta ?? '']) {
      hash.update(typeof part === 'string' ? new TextEncoder().encode(part) : part)
    }
    return hash.digest()
  }
  return hashOf(pubsubTopic, {
    payload,
    contentTopic,
    meta,
    timestamp: typeof timestamp === 'bigint' ? timestamp : fromMilliseconds(Number(timestamp))
  })
}

/** {@link messageHash} in hexadecimal. */
export function messageHashStr(
  pubsubTopic: string,
  message: IProtoMessage | IDecodedMessage
): string {
  return toHex(messageHash(pubsubTopic, message))
}

const internal = /* @__PURE__ */ unsupported('this part of @waku/core', OWN_LIBP2P)

export {
  internal as ConnectionManager,
  internal as FilterCore,
  internal as LightPushCore,
  internal as StoreCore,
  internal as StreamManager,
  internal as message,
  internal as waku_filter,
  internal as waku_light_push,
  internal as waku_store,
  internal as wakuMetadata
}
