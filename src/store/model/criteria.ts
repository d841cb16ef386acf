import { sha256 } from '@noble/hashes/sha2.js'
import { encodeText, toHex } from '../../base/lib/bytes.ts'
import { assertText, DERIVED } from '../../base/lib/checks.ts'
import { groupBy } from '../../base/lib/group-by.ts'
import { type TimeInput, toNanoseconds, toTimestamp } from '../../base/lib/time.ts'
import {
  assertTopic,
  type NetworkConfig,
  toContentTopics,
  toPubsubTopic
} from '../../base/message/topics.ts'
import { InvalidArgumentError } from '../../errors.ts'

/** Largest number of content topics in one request (13/WAKU2-STORE). */
const MAX_CONTENT_TOPICS = 10

/** Selects the messages to read. With empty criteria, store nodes return their entire history. */
export interface StoreCriteria {
  /**
   * The content topics to match. You can list any number of them. An empty list matches nothing,
   * and sends no request. Omit the key to match all topics: `undefined` is an error.
   */
  readonly contentTopics?: readonly string[]
  /** The pubsub topic (shard) to read from. By default, it is derived from each content topic. */
  readonly pubsubTopic?: string | undefined
  /** The start of the time range, inclusive. */
  readonly timeStart?: TimeInput | undefined
  /** The end of the time range, exclusive. */
  readonly timeEnd?: TimeInput | undefined
}

/** Validated criteria: unique sorted content topics, times in nanoseconds. */
export interface Criteria {
  /** Undefined for all topics. */
  readonly contentTopics?: readonly string[]
  readonly pubsubTopic?: string
  readonly timeStart?: bigint
  readonly timeEnd?: bigint
  readonly [DERIVED]?: true
}

/** Longest time range that nodes accept if both bounds are given: 24 hours, in nanoseconds (logos-delivery since v0.39.1). */
const MAX_RANGE = 86_400_000_000_000n

/** True if nodes refuse the time range. They accept it if one bound is left out. */
export function isLongRange({
  timeStart,
  timeEnd
}: Pick<Criteria, 'timeStart' | 'timeEnd'>): boolean {
  return timeStart !== undefined && timeEnd !== undefined && timeEnd - timeStart > MAX_RANGE
}

/** The topics of one request. */
export interface SubQuery {
  readonly pubsubTopic?: string
  /** Empty for all topics, as on the wire. */
  readonly contentTopics: readonly string[]
}

/**
 * Validates the values of criteria.
 *
 * @throws an {@link InvalidArgumentError} naming the invalid field
 */
export function normalizeCriteria(input: StoreCriteria): Criteria {
  const { contentTopics, pubsubTopic, timeStart, timeEnd } = input
  const [check, toTime] = DERIVED in input ? [() => {}, toTimestamp] : [assertTopic, toNanoseconds]
  // Sorted, so that the same topics are always split into the same requests. Cursors are valid for the same request
  // only.
  const topics = toContentTopics(contentTopics, pubsubTopic, 'criteria.contentTopics', check)
  if (pubsubTopic !== undefined) {
    assertText('criteria.pubsubTopic', pubsubTopic)
  }
  const start = timeStart === undefined ? undefined : toTime(timeStart, 'criteria.timeStart')
  const end = timeEnd === undefined ? undefined : toTime(timeEnd, 'criteria.timeEnd')
  if (start !== undefined && end !== undefined && end < start) {
    throw new InvalidArgumentError('criteria.timeEnd', 'must not be before timeStart')
  }
  const checked = { contentTopics: contentTopics && topics, pubsubTopic }
  return { ...checked, timeStart: start, timeEnd: end, [DERIVED]: true }
}

/**
 * Splits criteria into requests: one for each pubsub topic and ten content topics. Content topics are never sent
 * without their pubsub topic (13/WAKU2-STORE).
 *
 * @throws an {@link InvalidArgumentError} if a pubsub topic cannot be derived
 */
export function toSubQueries(
  { contentTopics, pubsubTopic }: Criteria,
  network: NetworkConfig
): SubQuery[] {
  if (contentTopics === undefined) {
    return [{ pubsubTopic, contentTopics: [] }]
  }
  const groups = groupBy(
    contentTopics,
    (topic) => pubsubTopic ?? toPubsubTopic(topic, network, 'criteria.contentTopics')
  )
  const subQueries: SubQuery[] = []
  for (const [topic, topics] of groups) {
    for (let index = 0; index < topics.length; index += MAX_CONTENT_TOPICS) {
      subQueries.push({
        pubsubTopic: topic,
        contentTopics: topics.slice(index, index + MAX_CONTENT_TOPICS)
      })
    }
  }
  return subQueries
}

/** A digest of everything that a position depends on: criteria, direction, and whether only hashes are requested. */
export function digestCriteria(criteria: Criteria, forward: boolean, includeData: boolean): string {
  const { contentTopics = [], pubsubTopic, timeStart, timeEnd } = criteria
  return digest([
    includeData ? forward : Number(forward),
    pubsubTopic,
    timeStart?.toString(),
    timeEnd?.toString(),
    ...contentTopics
  ])
}

/** A digest of the requests that criteria are split into. It depends on the network's shards. */
export function digestSplit(subQueries: readonly SubQuery[]): string {
  return digest(subQueries.map(({ pubsubTopic, contentTopics }) => [pubsubTopic, ...contentTopics]))
}

export function digest(value: unknown): string {
  return toHex(sha256(encodeText(JSON.stringify(value))).subarray(0, 8))
}
