// An import can only be undone message by message, so this guesses nothing.
import { isDate } from 'node:util/types'
import { InvalidArgumentError } from 'waku-light/errors'
import {
  assertMessage,
  formatPubsubTopic,
  parsePubsubTopic,
  parseTime,
  toNanoseconds
} from 'waku-light/internal'
import { toDate, toShard, type WakuMessage } from 'waku-light/message'
import { isOfApplications } from '../access/applications.ts'
import { findRetentionStart } from '../archive/retention.ts'
import { isCounted } from '../archive/settings.ts'
import type { ResolvedOptions } from '../options.ts'

/**
 * A message for {@link ServiceNode.import}. It needs a topic, a time, and either `text` or
 * `payload`. A message that a `StoreClient` has read fits, and so does a parsed line of
 * `waku-light history --json`. Other fields are ignored.
 */
export interface ImportedMessage {
  readonly contentTopic: string
  /**
   * When the message was written: a `Date`, a string such as `2025-03-01T10:00Z`, or Unix time in
   * seconds or milliseconds.
   */
  readonly time?: Date | string | number | undefined
  /** Unix time in nanoseconds. Takes precedence over `time`. */
  readonly timestamp?: bigint | string | undefined
  /** Stored as UTF-8. Ignored if there is a `payload`. */
  readonly text?: string | undefined
  /** The exact content, as bytes or in base64. */
  readonly payload?: Uint8Array | string | undefined
  /** As bytes or in base64. */
  readonly meta?: Uint8Array | string | undefined
  readonly version?: number | undefined
  /** Only used if it's of the node's cluster, and the node has several `shards` but no `shardCount`. */
  readonly pubsubTopic?: string | undefined
}

/** What the node would keep. */
export type ImportRules = Pick<
  ResolvedOptions,
  'network' | 'shards' | 'applications' | 'maxMessageBytes' | 'retention' | 'now'
>

/** A value, and its name in errors, such as "line 3". */
export type Named = readonly [name: string, value: unknown]

type Fields = Readonly<Record<string, unknown>>

/** Clients and peers ask for no earlier time, because it is usually one in another unit. */
const EARLIEST = 10n ** 18n

/** Numbers the messages that a program has passed. */
export async function* toNamed(
  messages: Iterable<unknown> | AsyncIterable<unknown>
): AsyncGenerator<Named> {
  const isList = [Symbol.iterator, Symbol.asyncIterator].some((key) => key in Object(messages))
  if (!isList || typeof messages === 'string') {
    throw new InvalidArgumentError('messages', 'must be an array or another iterable of messages')
  }
  let number = 0
  for await (const message of messages) {
    yield [`message ${++number}`, message]
  }
}

/** @throws an error that names the field, if the node would not store and serve the message */
export function toImported(
  given: unknown,
  rules: ImportRules
): { pubsubTopic: string; message: WakuMessage } {
  if (typeof given !== 'object' || given === null || Array.isArray(given)) {
    throw new Error('expected an object with contentTopic, time and text')
  }
  const fields = given as Fields
  const contentTopic = fields.contentTopic ?? fields.topic
  if (typeof contentTopic !== 'string') {
    throw new InvalidArgumentError('contentTopic', 'must be a topic such as /my-app/1/lobby/json')
  }
  if (fields.ephemeral === true) {
    throw new InvalidArgumentError('ephemeral', 'is true, and such messages are not stored')
  }
  const message: WakuMessage = {
    contentTopic,
    timestamp: toTimestamp(fields, rules),
    payload: toBytes('payload', fields.payload) ?? toText(fields),
    meta: toBytes('meta', fields.meta),
    version: (fields.version || undefined) as number | undefined
  }
  if (message.payload.length === 0 && fields.text) {
    throw new InvalidArgumentError('payload', 'is empty, but would replace the text. Leave it out')
  }
  assertMessage(message, rules.maxMessageBytes)
  const pubsubTopic = findPubsubTopic(contentTopic, fields.pubsubTopic, rules)
  if (!isOfApplications(contentTopic, rules.applications)) {
    throw new InvalidArgumentError('contentTopic', "is not of the node's --application")
  }
  return { pubsubTopic, message }
}

function toText({ text, version, decrypted }: Fields): Uint8Array<ArrayBuffer> {
  if (version || typeof decrypted === 'string') {
    const problem = 'is missing from an encrypted message, whose text must not be published'
    throw new InvalidArgumentError('payload', problem)
  }
  if (typeof text !== 'string' || /\p{Surrogate}/u.test(text)) {
    throw new InvalidArgumentError('text', 'must be a string of valid Unicode. Stringify an object')
  }
  return Buffer.from(text)
}

/** Leaves other values to `assertMessage`. */
function toBytes(field: string, value: unknown): Uint8Array<ArrayBuffer> | undefined {
  if (typeof value !== 'string') {
    return (value ?? undefined) as Uint8Array<ArrayBuffer> | undefined
  }
  const bytes = Buffer.from(value, 'base64')
  // Node.js skips what it cannot decode. PostgreSQL and MySQL break base64 into lines.
  if (bytes.toString('base64') !== value.replace(/\r?\n/g, '')) {
    throw new InvalidArgumentError(field, 'must be base64, with padding')
  }
  return bytes
}

function toTimestamp(fields: Fields, rules: ImportRules): bigint {
  const timestamp = parse(fields.timestamp ?? fields.time)
  const refuse = (problem: string): never => {
    throw new InvalidArgumentError('time', `${toDate(timestamp).toISOString()} ${problem}`)
  }
  if (timestamp > rules.now()) {
    refuse('is in the future')
  }
  if (timestamp < EARLIEST) {
    refuse('is before 2001-09-10, and clients read no further back')
  }
  if (timestamp < findRetentionStart(rules)) {
    refuse('is older than --retention-hours allows, so the node would delete the message')
  }
  return timestamp
}

function parse(time: unknown): bigint {
  if (typeof time === 'bigint' || isDate(time)) {
    return toNanoseconds(time, 'time')
  }
  // Seconds may have a fraction. A number of nanoseconds is refused, because JSON has rounded it.
  const isSeconds = typeof time === 'number' && time >= 1e9 && time < 1e10
  const exact = isSeconds ? Math.round(time * 1000) : time
  const text = typeof exact === 'string' || Number.isSafeInteger(exact) ? String(exact) : ''
  try {
    const parsed = parseTime('time', text, 0)
    if (parsed > 0n) {
      return parsed // A duration such as 2h gives 0. It would be another time in each run.
    }
  } catch {
    // Its error suggests durations.
  }
  const problem =
    'must be a time such as "2025-03-01T10:00Z", or Unix time in seconds or milliseconds'
  throw new InvalidArgumentError('time', problem)
}

function findPubsubTopic(contentTopic: string, given: unknown, rules: ImportRules): string {
  const { clusterId, shards, isListed } = rules.network
  const named = parsePubsubTopic(String(given))
  const chosen = isListed && named?.clusterId === clusterId ? named.shard : undefined
  if (shards.length > 1 && chosen === undefined && !isCounted(rules.network)) {
    const problem = "must be one of the node's, because the node has no --shard-count"
    throw new InvalidArgumentError('pubsubTopic', problem)
  }
  // With one shard, a topic may have any form.
  const shard = shards.length === 1 ? shards[0] : (chosen ?? toShard(contentTopic, shards))
  if (shard === undefined || !rules.shards.includes(shard)) {
    throw new Error(`the message belongs on shard ${shard}, which the node does not serve`)
  }
  return formatPubsubTopic({ clusterId, shard })
}
