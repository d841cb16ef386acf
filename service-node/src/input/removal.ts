// A removal cannot be undone, so this guesses nothing. Its errors do not quote a value, which may be a stray part of a password.
import { createHash } from 'node:crypto'
import { isUint8Array } from 'node:util/types'
import { InvalidArgumentError } from 'waku-light/errors'
import { MESSAGE_HASH_BYTES, type TimeInput, toHex, toNanoseconds } from 'waku-light/message'
import { unwrap } from './text.ts'

/** Selects the messages on a content topic, across all shards. */
export interface TopicRange {
  readonly contentTopic: string
  /** Selects only messages with a timestamp at or after this time. */
  readonly since?: TimeInput | undefined
  /** Selects only messages with a timestamp before this time. */
  readonly until?: TimeInput | undefined
}

/**
 * The messages to remove: either the messages on a content topic, or individual messages. You can
 * specify a message by its `anchor` (the cursor that apps use to link to it), by a URL that
 * contains the anchor, or by its hash (as bytes or a hex string).
 */
export type RemoveTarget = TopicRange | string | Uint8Array | readonly (string | Uint8Array)[]

/** Options for {@link ServiceNode.remove}. */
export interface RemoveOptions {
  /** Count the messages without removing them. @default false */
  readonly dryRun?: boolean | undefined
}

/** A checked {@link RemoveTarget}. The hashes are distinct and in hex. */
export type Selection =
  | { readonly hashes: readonly string[] }
  | { readonly contentTopic: string; readonly since?: bigint; readonly until?: bigint }

// The layout of an anchor is in `src/base/message/anchor.ts` of waku-light.
const ANCHOR_CANDIDATES = /(?=(A[\w-]{63}))/g
const MESSAGE_VERSION = 2
const HASH_AT = 9
const CHECKSUM_AT = 42

/** In nanoseconds, this is in 1973. In microseconds or larger units, it is far in the future. */
const MIN_TIME = 10n ** 17n

/** @throws an {@link InvalidArgumentError} if the target is not valid */
export function toSelection(target: RemoveTarget): Selection {
  if (typeof target === 'object' && target !== null && 'contentTopic' in target) {
    return toRange(target)
  }
  const messages: unknown[] = [target].flat()
  const toName = (index: number): string =>
    messages.length === 1 ? 'the message to remove' : `message ${index + 1} of ${messages.length}`
  return { hashes: [...new Set(messages.map((one, index) => toHash(one, toName(index))))] }
}

/** @throws an {@link InvalidArgumentError} if an option is not valid */
export function isDryRun(options: RemoveOptions): boolean {
  const { dryRun = false, ...others } = Object(options) as RemoveOptions
  if (typeof options !== 'object' || typeof dryRun !== 'boolean' || Object.keys(others).length) {
    throw new InvalidArgumentError('options', 'must be { dryRun: true } or { dryRun: false }')
  }
  return dryRun
}

function toRange({ contentTopic, since, until, ...others }: TopicRange): Selection {
  // A whole message has a content topic too, and a misspelled time would select all times.
  const [unknown] = Object.keys(others)
  if (unknown !== undefined) {
    const problem = `has an unknown field '${unknown}'. Pass a message's anchor or hash, or { contentTopic, since, until }`
    throw new InvalidArgumentError('target', problem)
  }
  if (typeof contentTopic !== 'string' || contentTopic === '') {
    throw new InvalidArgumentError('contentTopic', 'must be a topic such as /my-app/1/lobby/json')
  }
  const [from, to] = [toTime(since, 'since'), toTime(until, 'until')]
  if (from !== undefined && to !== undefined && from >= to) {
    throw new InvalidArgumentError('until', 'must be later than the start of the range')
  }
  return { contentTopic, since: from, until: to }
}

function toTime(time: TimeInput | undefined, name: string): bigint | undefined {
  if (typeof time === 'bigint' && time > 0n && time < MIN_TIME) {
    throw new InvalidArgumentError(
      name,
      'is too small to be a Unix timestamp in nanoseconds. Pass a Date instead'
    )
  }
  return time === undefined ? undefined : toNanoseconds(time, name)
}

function toHash(message: unknown, name: string): string {
  if (isUint8Array(message) && message.length === MESSAGE_HASH_BYTES) {
    return toHex(message)
  }
  const text = typeof message === 'string' ? unwrap(message) : ''
  if (/^(0x)?[0-9a-f]{64}$/i.test(text)) {
    return text.slice(-64).toLowerCase()
  }
  const candidates = new Set([...text.matchAll(ANCHOR_CANDIDATES)].map(([, digits = '']) => digits))
  const anchors = [...candidates].map((one) => Buffer.from(one, 'base64url')).filter(hasChecksum)
  const [anchor, ...others] = anchors.filter(([version]) => version === MESSAGE_VERSION)
  if (anchor === undefined || others.length > 0) {
    const problem =
      anchor === undefined && anchors.length > 0
        ? "is a page cursor, which points between two messages. Pass the message's own anchor (message.anchor)"
        : 'is not a valid anchor or message hash. Expected a single 64-character value'
    throw new InvalidArgumentError(name, problem)
  }
  return toHex(anchor.subarray(HASH_AT, HASH_AT + MESSAGE_HASH_BYTES))
}

function hasChecksum(anchor: Buffer): boolean {
  const digest = createHash('sha256').update(anchor.subarray(0, CHECKSUM_AT)).digest()
  return anchor.subarray(CHECKSUM_AT).equals(digest.subarray(0, anchor.length - CHECKSUM_AT))
}
