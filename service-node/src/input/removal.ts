// A removal cannot be undone, so this guesses nothing. Its errors do not quote a value, which may be a stray part of a password.
import { createHash } from 'node:crypto'
import { isUint8Array } from 'node:util/types'
import { InvalidArgumentError } from 'waku-light/errors'
import { MESSAGE_HASH_BYTES, type TimeInput, toHex, toNanoseconds } from 'waku-light/message'
import { unwrap } from './text.ts'

/** The messages of a content topic, on all shards. */
export interface TopicRange {
  readonly contentTopic: string
  /** Only messages with this timestamp or a later one. */
  readonly since?: TimeInput | undefined
  /** Only messages with an earlier timestamp. */
  readonly until?: TimeInput | undefined
}

/**
 * The messages to remove: those of a content topic, or one or more single messages. Name a message by
 * its `anchor`, a link that contains the anchor, or its hash as bytes or in hex.
 */
export type RemoveTarget = TopicRange | string | Uint8Array | readonly (string | Uint8Array)[]

/** Options of {@link ServiceNode.remove}. */
export interface RemoveOptions {
  /** Count the messages without removing them. @default false */
  readonly dryRun?: boolean | undefined
}

/** A checked {@link RemoveTarget}. The hashes are distinct and in hex. */
export type Selection =
  | { readonly hashes: readonly string[] }
  | { readonly contentTopic: string; readonly since?: bigint; readonly until?: bigint }

// The layout of an anchor is in `src/base/message/anchor.ts` of waku-light.
const ANCHORS = /(?<![\w-])[\w-]{64}(?![\w-])/g
const MESSAGE_VERSION = 2
const HASH_AT = 9
const CHECKSUM_AT = 42

/** @throws {@link InvalidArgumentError} if the target is not valid */
export function toSelection(target: RemoveTarget): Selection {
  if (typeof target === 'object' && target && !Array.isArray(target) && !isUint8Array(target)) {
    return toRange(target as TopicRange)
  }
  const messages: unknown[] = [target].flat()
  const toName = (index: number): string =>
    messages.length === 1 ? 'the message to remove' : `message ${index + 1} of ${messages.length}`
  return { hashes: [...new Set(messages.map((one, index) => toHash(one, toName(index))))] }
}

/** @throws {@link InvalidArgumentError} if an option is not valid */
export function isDryRun(options: RemoveOptions): boolean {
  const { dryRun = false, ...others } = Object(options) as RemoveOptions
  if (typeof options !== 'object' || typeof dryRun !== 'boolean' || Object.keys(others).length) {
    throw new InvalidArgumentError('options', 'can only be { dryRun: true } or { dryRun: false }')
  }
  return dryRun
}

function toRange({ contentTopic, since, until, ...others }: TopicRange): Selection {
  // A whole message has a content topic too, and a misspelled time would select all times.
  const [unknown] = Object.keys(others)
  if (unknown !== undefined) {
    const problem = `has the field ${unknown}. Pass a message's anchor or hash, or { contentTopic, since, until }`
    throw new InvalidArgumentError('target', problem)
  }
  if (typeof contentTopic !== 'string' || contentTopic === '') {
    throw new InvalidArgumentError('contentTopic', 'must be a topic such as /my-app/1/lobby/json')
  }
  const from = since === undefined ? undefined : toNanoseconds(since, 'since')
  const to = until === undefined ? undefined : toNanoseconds(until, 'until')
  if (from !== undefined && to !== undefined && from >= to) {
    throw new InvalidArgumentError('until', 'must be later than since')
  }
  return { contentTopic, since: from, until: to }
}

function toHash(message: unknown, name: string): string {
  if (isUint8Array(message) && message.length === MESSAGE_HASH_BYTES) {
    return toHex(message)
  }
  const text = typeof message === 'string' ? unwrap(message) : ''
  if (/^(0x)?[0-9a-f]{64}$/i.test(text)) {
    return text.slice(-64).toLowerCase()
  }
  const [anchor, ...others] = [...new Set(text.match(ANCHORS))]
    .map((digits) => Buffer.from(digits, 'base64url'))
    .filter(hasChecksum)
  if (anchor === undefined || others.length > 0) {
    const problem =
      'is not a valid anchor or message hash. Each has 64 characters: check that you have copied exactly one'
    throw new InvalidArgumentError(name, problem)
  }
  if (anchor[0] !== MESSAGE_VERSION) {
    const problem =
      "is a page's cursor, which lies between two messages. Pass the anchor of the message itself"
    throw new InvalidArgumentError(name, problem)
  }
  return toHex(anchor.subarray(HASH_AT, HASH_AT + MESSAGE_HASH_BYTES))
}

function hasChecksum(anchor: Buffer): boolean {
  const digest = createHash('sha256').update(anchor.subarray(0, CHECKSUM_AT)).digest()
  return anchor.subarray(CHECKSUM_AT).equals(digest.subarray(0, anchor.length - CHECKSUM_AT))
}
