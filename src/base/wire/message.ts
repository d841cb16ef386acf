import { MAX_META_BYTES, type WakuMessage } from '../message/message.ts'
import { createDefectError } from './defects.ts'
import { type WakuMessage as EncodedWakuMessage, WakuMessageFields } from './generated/message.ts'
import { readFields, unlessEmpty } from './protobuf.ts'
import { writeFields } from './protobuf-writer.ts'

/**
 * Encodes a Waku message.
 *
 * The payload and content topic are written even if they are empty, because logos-delivery before
 * v0.40 requires them. Optional fields are omitted if they have their default value.
 *
 * @see 14/WAKU2-MESSAGE
 */
export function encodeWakuMessage(message: WakuMessage): Uint8Array<ArrayBuffer> {
  const { payload, contentTopic, version, timestamp, meta, rateLimitProof, ephemeral } = message
  return writeFields<EncodedWakuMessage>(
    {
      payload,
      contentTopic,
      version: version === 0 ? undefined : version,
      timestamp: timestamp,
      meta: unlessEmpty(meta),
      rateLimitProof: unlessEmpty(rateLimitProof),
      ephemeral: ephemeral === true ? true : undefined
    },
    WakuMessageFields
  )
}

/**
 * Decodes a Waku message.
 *
 * A missing payload or content topic is decoded as empty, and empty optional fields are omitted.
 * The bytes are copied, so that holding on to the message does not keep its whole frame in memory.
 *
 * @throws an {@link InvalidMessageError} if the message is malformed or `meta` is longer than 64
 * bytes
 */
export function decodeWakuMessage(bytes: Uint8Array): WakuMessage {
  const {
    payload,
    contentTopic = '',
    version,
    timestamp,
    meta,
    rateLimitProof,
    ephemeral
  } = readFields<EncodedWakuMessage>(bytes, WakuMessageFields)
  if (meta !== undefined && meta.length > MAX_META_BYTES) {
    throw createDefectError(
      `the meta field is ${meta.length} bytes long, but the limit is ${MAX_META_BYTES}`,
      { kind: 'too-long', field: 'meta' }
    )
  }
  return {
    payload: new Uint8Array(payload ?? []),
    contentTopic,
    ...(version ? { version } : undefined),
    ...(timestamp === undefined ? undefined : { timestamp }),
    ...(meta?.length ? { meta: new Uint8Array(meta) } : undefined),
    ...(rateLimitProof?.length ? { rateLimitProof: new Uint8Array(rateLimitProof) } : undefined),
    ...(ephemeral ? { ephemeral } : undefined)
  }
}
