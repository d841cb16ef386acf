import { InvalidMessageError } from '../../errors.ts'
import { encodeText } from '../lib/bytes.ts'
import type { WakuMessage } from '../message/message.ts'
import { decodeWakuMessage, encodeWakuMessage } from './message.ts'
import { decodeText, type Fields, readFields } from './protobuf.ts'
import { writeFields } from './protobuf-writer.ts'
import { assertLimit } from './sync-bytes.ts'

/** Protocol id of Waku Sync's transfer. The peer that has a message pushes it, one message per frame. */
export const TRANSFER_PROTOCOL = '/vac/waku/transfer/1.0.0'

/** The largest frame that the reference node reads by default. It closes the stream on a larger one. */
export const MAX_TRANSFER_BYTES = 153_600

/** A transferred message. It carries no hash: the receiver computes it. */
export interface TransferredMessage {
  readonly pubsubTopic: string
  readonly message: WakuMessage
}

/** The size limit of a transfer. */
export interface TransferLimit {
  /** The largest frame. @default {@link MAX_TRANSFER_BYTES} */
  readonly maxBytes?: number | undefined
}

/** The two fields, in the order of their numbers. Implementations disagree on which of them is the message. */
interface EncodedTransfer {
  readonly first: Uint8Array
  readonly second: Uint8Array
}

const TRANSFER_FIELDS: Fields = { 1: ['first', 'bytes'], 2: ['second', 'bytes'] }
const SLASH = 0x2f

/**
 * Encodes a transferred message.
 *
 * @param isSpecLayout - true: field 1 is the message and field 2 the pubsub topic, as WAKU-SYNC and reference nodes since v0.40 have
 * them. Older ones have them the other way round. @default false
 * @throws a {@link LimitExceededError} if the frame exceeds `maxBytes`
 */
export function encodeTransfer(
  { pubsubTopic, message }: TransferredMessage,
  isSpecLayout = false,
  { maxBytes = MAX_TRANSFER_BYTES }: TransferLimit = {}
): Uint8Array<ArrayBuffer> {
  const [topic, encoded] = [encodeText(pubsubTopic), encodeWakuMessage(message)]
  const frame = writeFields<EncodedTransfer>(
    isSpecLayout ? { first: encoded, second: topic } : { first: topic, second: encoded },
    TRANSFER_FIELDS
  )
  assertLimit(frame.length, maxBytes, 'bytes in a frame')
  return frame
}

/**
 * Decodes a transferred message, with its fields in either order. The field that starts with a slash is the pubsub topic: no
 * encoded message starts with that byte.
 *
 * @throws an {@link InvalidMessageError} if the bytes do not decode, or the topic or message is
 * missing
 * @throws a {@link LimitExceededError} if the frame exceeds `maxBytes`
 */
export function decodeTransfer(bytes: Uint8Array, limit: TransferLimit): TransferredMessage
/** Decodes a transferred message of at most {@link MAX_TRANSFER_BYTES}. */
export function decodeTransfer(bytes: Uint8Array): TransferredMessage
export function decodeTransfer(
  bytes: Uint8Array,
  { maxBytes = MAX_TRANSFER_BYTES }: TransferLimit = {}
): TransferredMessage {
  assertLimit(bytes.length, maxBytes, 'bytes in a frame')
  const { first, second } = readFields<Partial<EncodedTransfer>>(bytes, TRANSFER_FIELDS)
  if (first === undefined || second === undefined) {
    throw new InvalidMessageError('a transfer has no topic or no message')
  }
  const [topic, message] =
    second[0] === SLASH && first[0] !== SLASH ? [second, first] : [first, second]
  return { pubsubTopic: decodeText(topic, 'a topic'), message: decodeWakuMessage(message) }
}
