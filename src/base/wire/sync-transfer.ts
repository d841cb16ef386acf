import { InvalidMessageError } from '../../errors.ts'
import { encodeText } from '../lib/bytes.ts'
import type { WakuMessage } from '../message/message.ts'
import { decodeWakuMessage, encodeWakuMessage } from './message.ts'
import { decodeText, type Fields, readFields } from './protobuf.ts'
import { writeFields } from './protobuf-writer.ts'
import { assertLimit } from './sync-bytes.ts'

/**
 * The protocol id for Waku Sync transfers. The peer that has the messages pushes them, one per
 * frame.
 */
export const TRANSFER_PROTOCOL = '/vac/waku/transfer/1.0.0'

/**
 * The maximum size of a transfer frame that the reference node (logos-delivery) accepts before
 * v0.40. It closes the stream if it receives a larger frame.
 */
export const MAX_TRANSFER_BYTES = 153_600

/**
 * A message transferred by Waku Sync. The hash is not included, because the receiver computes it.
 */
export interface TransferredMessage {
  readonly pubsubTopic: string
  readonly message: WakuMessage
}

/** The size limit for a transfer frame. */
export interface TransferLimit {
  /** The maximum size of a frame. Defaults to {@link MAX_TRANSFER_BYTES}. */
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
 * Encodes a message as a Waku Sync transfer frame.
 *
 * @param isSpecLayout - whether to write the message in field 1 and the pubsub topic in field 2.
 * This is the order that WAKU-SYNC specifies, and logos-delivery uses it from v0.40 on. Defaults to
 * false, which swaps the two fields, as older logos-delivery releases expect.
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
 * Decodes a Waku Sync transfer frame.
 *
 * A frame has two fields, the pubsub topic and the message, which can be in either order. The field
 * that starts with a slash is taken to be the pubsub topic, because an encoded message never starts
 * with that byte.
 *
 * @throws an {@link InvalidMessageError} if the frame is malformed, or if the topic or message is
 * missing
 * @throws a {@link LimitExceededError} if the frame exceeds `maxBytes`
 */
export function decodeTransfer(bytes: Uint8Array, limit: TransferLimit): TransferredMessage
/** Decodes a Waku Sync transfer frame, with a size limit of {@link MAX_TRANSFER_BYTES}. */
export function decodeTransfer(bytes: Uint8Array): TransferredMessage
export function decodeTransfer(
  bytes: Uint8Array,
  { maxBytes = MAX_TRANSFER_BYTES }: TransferLimit = {}
): TransferredMessage {
  assertLimit(bytes.length, maxBytes, 'bytes in a frame')
  const { first, second } = readFields<Partial<EncodedTransfer>>(bytes, TRANSFER_FIELDS)
  if (first === undefined || second === undefined) {
    throw new InvalidMessageError('a sync transfer is missing its topic or message')
  }
  const [topic, message] =
    second[0] === SLASH && first[0] !== SLASH ? [second, first] : [first, second]
  return { pubsubTopic: decodeText(topic, 'a topic'), message: decodeWakuMessage(message) }
}
