import {
  assertInteger,
  assertKnownKeys,
  assertTopicsDefined,
  DERIVED,
  definedOnly,
  isBytes
} from '../../base/lib/checks.ts'
import { cutRanges, type TimeRange } from '../../base/lib/ranges.ts'
import { type TimeInput, toNanoseconds, toTimestamp } from '../../base/lib/time.ts'
import { MESSAGE_HASH_BYTES, type StoredMessage } from '../../base/message/message.ts'
import { warnAboutTopic } from '../../base/message/topics.ts'
import { InvalidArgumentError } from '../../errors.ts'
import type {
  ArchiveCriteria,
  ArchivedMessage,
  ArchiveKey,
  ArchivePosition,
  Coverage,
  CoverageUpdate,
  PruneLimits,
  PutOptions
} from './archive.ts'

/** The smallest timestamp. */
export const MIN_TIME: bigint = -(2n ** 63n)
/** Larger than every timestamp. */
export const MAX_TIME: bigint = 2n ** 63n

const CRITERIA: readonly (keyof ArchiveCriteria)[] = [
  'contentTopics',
  'pubsubTopic',
  'timeStart',
  'timeEnd',
  'direction'
]

/** Checked arguments of {@link Archive.putMany}. */
export interface PutInput {
  /** As given, without the ephemeral ones. */
  readonly messages: readonly StoredMessage[]
  /** Copies of `messages`, at the same indices. */
  readonly entries: readonly ArchivedMessage[]
  /** Hashes of the messages that a store node has. */
  readonly confirmed: readonly Uint8Array<ArrayBuffer>[]
  readonly marks: readonly [string, unknown][]
  readonly coverage: readonly [string, CoverageUpdate][]
}

/** Checked {@link ArchiveCriteria}. */
export interface Selection {
  readonly forward: boolean
  /** Set if exactly one content topic matches. */
  readonly topic: string | undefined
  /** Inclusive. */
  readonly from: bigint
  /** Exclusive. */
  readonly to: bigint
  matches(message: ArchivePosition & { pubsubTopic: string; contentTopic: string }): boolean
}

/** The timestamp that a message is sorted by. */
export function timeOf({ timestamp = 0n }: ArchivePosition): bigint {
  return timestamp
}

/** Checks and copies the arguments of {@link Archive.putMany}. */
export function toPutInput(
  given: readonly StoredMessage[],
  { marks = {}, coverage = {}, confirmed = [] }: PutOptions
): PutInput {
  if (!Array.isArray(given)) {
    throw new InvalidArgumentError('messages', 'must be an array')
  }
  const messages = (given as readonly StoredMessage[]).filter((message) => !message?.ephemeral)
  return {
    messages,
    entries: messages.map(copyMessage),
    confirmed: toHashes(confirmed.map(({ messageHash }) => messageHash)),
    marks: copyMarks(marks),
    coverage: Object.entries(coverage)
  }
}

/** Checks and copies message hashes. */
export function toHashes(hashes: readonly Uint8Array[]): Uint8Array<ArrayBuffer>[] {
  if (!Array.isArray(hashes)) {
    throw new InvalidArgumentError('hashes', 'must be an array')
  }
  return (hashes as readonly Uint8Array[]).map((hash) => copyHash(hash, 'hashes'))
}

/** Checks the criteria of a walk. */
export function toSelection(criteria: ArchiveCriteria = {}): Selection {
  assertKnownKeys(criteria, CRITERIA, 'criteria.')
  assertTopicsDefined(criteria, 'criteria.')
  const toBound = DERIVED in criteria ? toTimestamp : toNanoseconds
  const { contentTopics = [], pubsubTopic, direction = 'forward' } = criteria
  const forward = direction === 'forward'
  if (!forward && direction !== 'backward') {
    throw new InvalidArgumentError('criteria.direction', "must be 'forward' or 'backward'")
  }
  if (!Array.isArray(contentTopics)) {
    throw new InvalidArgumentError('criteria.contentTopics', 'must be an array')
  }
  const from = toTime(criteria.timeStart, 'criteria.timeStart', toBound) ?? MIN_TIME
  const to = toTime(criteria.timeEnd, 'criteria.timeEnd', toBound) ?? MAX_TIME
  if (to < from) {
    throw new InvalidArgumentError('criteria.timeEnd', 'must not be before timeStart')
  }
  const isAll = criteria.contentTopics === undefined
  const topics = new Set(contentTopics)
  for (const topic of topics) {
    warnAboutTopic(topic)
  }
  warnAboutTopic(pubsubTopic, 'pubsubTopic')
  return {
    forward,
    topic: topics.size === 1 ? String(contentTopics[0]) : undefined,
    from,
    to,
    matches: (message) =>
      timeOf(message) >= from &&
      timeOf(message) < to &&
      (isAll || topics.has(message.contentTopic)) &&
      (pubsubTopic === undefined || message.pubsubTopic === pubsubTopic)
  }
}

/** Checks the limits of {@link Archive.prune}. */
export function toPruneLimits({ before, maxCount = Infinity, ...unknown }: PruneLimits): {
  before: bigint
  maxCount: number
} {
  assertKnownKeys(unknown, ['before', 'maxCount'], 'limits.')
  if (before === undefined && maxCount === Infinity) {
    throw new InvalidArgumentError('limits', 'must include `before` or `maxCount`')
  }
  if (maxCount !== Infinity) {
    assertInteger('limits.maxCount', maxCount, 0)
  }
  return { before: toTime(before, 'limits.before') ?? MIN_TIME, maxCount }
}

/** Removes everything before a time from a coverage. */
export function cutCoverage(coverage: Coverage, start: bigint): Coverage {
  return {
    ...mapRanges(coverage, (ranges) => cutRanges(ranges, start)),
    since: coverage.since < start ? start : coverage.since
  }
}

/** Changes each list of ranges in a coverage. */
export function mapRanges(
  coverage: Coverage,
  change: (ranges: readonly TimeRange[]) => readonly TimeRange[]
): Coverage {
  const lists = Object.entries(coverage).filter(([, value]) => Array.isArray(value))
  return {
    ...coverage,
    ...Object.fromEntries(lists.map(([key, ranges]) => [key, change(ranges as TimeRange[])]))
  }
}

/** Removes the content from a walk. */
export async function* toArchiveKeys(
  messages: AsyncIterable<StoredMessage>
): AsyncGenerator<ArchiveKey> {
  for await (const { timestamp = 0n, messageHash, pubsubTopic, contentTopic } of messages) {
    yield { timestamp, messageHash, pubsubTopic, contentTopic }
  }
}

/** Copies the bytes as well: a view into a received frame would keep the whole frame, in memory and in a database. */
function copyMessage(message: ArchivedMessage): ArchivedMessage {
  const { messageHash, pubsubTopic, contentTopic, payload, version, timestamp } = message ?? {}
  const { meta, rateLimitProof, isLate, originalHash } = message ?? {}
  if (typeof contentTopic !== 'string' || typeof pubsubTopic !== 'string') {
    throw new InvalidArgumentError('message', 'must have a content topic and a pubsub topic')
  }
  return definedOnly({
    messageHash: copyHash(messageHash, 'message.messageHash'),
    pubsubTopic,
    contentTopic,
    payload: copyBytes(payload, 'payload'),
    timestamp: toTime(timestamp, 'message.timestamp', toTimestamp),
    version,
    meta: meta === undefined ? undefined : copyBytes(meta, 'meta'),
    rateLimitProof:
      rateLimitProof === undefined ? undefined : copyBytes(rateLimitProof, 'rateLimitProof'),
    originalHash: originalHash && copyHash(originalHash, 'message.originalHash'),
    isLate: isLate ? true : undefined
  })
}

function copyHash(hash: Uint8Array, parameter: string): Uint8Array<ArrayBuffer> {
  if (!(isBytes(hash) && hash.length === MESSAGE_HASH_BYTES)) {
    throw new InvalidArgumentError(parameter, `must be a Uint8Array of ${MESSAGE_HASH_BYTES} bytes`)
  }
  return new Uint8Array(hash)
}

function copyBytes(bytes: Uint8Array<ArrayBuffer>, field: string): Uint8Array<ArrayBuffer> {
  if (!isBytes(bytes)) {
    throw new InvalidArgumentError(`message.${field}`, 'must be a Uint8Array')
  }
  return new Uint8Array(bytes)
}

function copyMarks(marks: Readonly<Record<string, unknown>>): [string, unknown][] {
  try {
    return Object.entries(structuredClone(marks))
  } catch {
    throw new InvalidArgumentError(
      'marks',
      'must contain only values that structuredClone() can copy'
    )
  }
}

function toTime(
  time: TimeInput | undefined,
  parameter: string,
  convert = toNanoseconds
): bigint | undefined {
  return time === undefined ? undefined : convert(time, parameter)
}
