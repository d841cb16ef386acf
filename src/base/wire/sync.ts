import { InvalidArgumentError, InvalidMessageError } from '../../errors.ts'
import { encodeText } from '../lib/bytes.ts'
import { assertInteger } from '../lib/checks.ts'
import { decodeText } from './protobuf.ts'
import {
  assertHash,
  assertLimit,
  assertSyncTime,
  HASH_BYTES,
  SyncReader,
  SyncWriter
} from './sync-bytes.ts'
import {
  compareSyncIds,
  type EmptySyncPayload,
  type ItemSetRange,
  type ShardScope,
  SYNC_PAYLOAD_LIMITS,
  type SyncId,
  type SyncPayload,
  type SyncPayloadLimits,
  type SyncRange,
  type TopicScope
} from './sync-payload.ts'

/** The protocol id for Waku Sync reconciliation. It is the same for all payload layouts. */
export const RECONCILIATION_PROTOCOL = '/vac/waku/reconciliation/1.0.0'

const NO_RANGES = 0
const RANGE_TYPES = ['skip', 'fingerprint', 'item-set'] as const
/** Sorts before every hash. */
const NO_HASH = /* @__PURE__ */ new Uint8Array()
const UNPRINTABLE = 'an empty or unprintable topic'

type Layout = SyncPayload['scope']['layout']

const LAYOUTS: readonly Layout[] = ['topics', 'spec', 'shards']

/**
 * Encodes a Waku Sync reconciliation payload.
 *
 * The reference node (logos-delivery) cannot read a payload that ends with a timestamp before 1972.
 * Such a timestamp is encoded in fewer than nine bytes, and the node expects at least nine.
 *
 * @throws an {@link InvalidArgumentError} if the ranges are not contiguous and ascending, if an
 * item is out of order or outside its range, or if a timestamp, hash or topic is invalid
 * @see WAKU-STORE-SYNC
 */
export function encodeSyncPayload(
  payload: SyncPayload | EmptySyncPayload
): Uint8Array<ArrayBuffer> {
  if (typeof payload === 'string') {
    return new Uint8Array(payload === 'mismatch' ? 0 : 1)
  }
  const { scope, ranges } = payload
  const writer = new SyncWriter()
  writeScope(writer, scope)
  const [first] = ranges
  if (first === undefined) {
    if (scope.layout !== 'spec') {
      throw new InvalidArgumentError('payload.ranges', 'must not be empty')
    }
    return writer.toBytes()
  }
  assertSyncTime(first.lower)
  if (scope.layout !== 'spec' || first.lower > 0n) {
    writer.varint(first.lower)
  }
  if (scope.layout === 'spec' && first.lower > 0n) {
    writer.varint(RANGE_TYPES.indexOf('skip'))
  }
  let previous = first.lower
  for (const range of ranges) {
    writeRange(writer, range, previous)
    previous = range.upper
  }
  return writer.toBytes()
}

/**
 * Decodes a Waku Sync reconciliation payload.
 *
 * There are three wire formats, called layouts: `shards` in logos-delivery before v0.37, `topics`
 * up to v0.39, and `spec` since v0.40. A payload doesn't state which one it uses. If you omit
 * `layout`, the function detects it from the content by trying `topics`, `spec` and `shards` in
 * turn. Detection works whenever the payload's first range is wider than 2 ns.
 *
 * @throws an {@link InvalidMessageError} if the bytes are not valid in any layout
 * @throws a {@link LimitExceededError} if the payload exceeds a limit. Limits are checked before
 * memory is allocated.
 */
export function decodeSyncPayload(
  bytes: Uint8Array,
  limits: SyncPayloadLimits = SYNC_PAYLOAD_LIMITS,
  layout?: Layout
): SyncPayload | EmptySyncPayload {
  if (layout !== 'spec' && bytes.length === 0) {
    return 'mismatch'
  }
  if (layout !== 'spec' && bytes.length === 1 && bytes[0] === NO_RANGES) {
    return 'no-ranges'
  }
  assertLimit(bytes.length, limits.maxPayloadBytes, 'bytes in a sync payload')
  let failure: unknown
  for (const candidate of layout === undefined ? LAYOUTS : [layout]) {
    try {
      return decodeLayout(bytes, limits, candidate)
    } catch (error) {
      failure ??= error
    }
  }
  throw failure
}

function decodeLayout(bytes: Uint8Array, limits: SyncPayloadLimits, layout: Layout): SyncPayload {
  const reader = new SyncReader(bytes)
  const scope = readScope(reader, limits, layout)
  let lower = layout === 'spec' ? 0n : reader.time(0n)
  const ranges: SyncRange[] = []
  let items = 0
  while (!reader.isAtEnd) {
    assertLimit(ranges.length + 1, limits.maxRanges, 'ranges')
    const range = readRange(reader, lower, items, limits.maxItems)
    ranges.push(range)
    items += range.type === 'item-set' ? range.items.length : 0
    lower = range.upper
  }
  // In this layout, every payload starts with a skipped range from time 0 to its window.
  if (layout === 'spec' && ranges[0]?.type === 'skip') {
    ranges.shift()
  }
  return { scope, ranges }
}

function writeScope(writer: SyncWriter, scope: TopicScope | ShardScope): void {
  if (scope.layout === 'topics') {
    for (const topics of [scope.pubsubTopics, scope.contentTopics]) {
      writer.varint(topics.length)
      for (const topic of topics) {
        const text = encodeText(topic)
        if (!isTopic(topic)) {
          throw new InvalidArgumentError('payload.scope', `has ${UNPRINTABLE}`)
        }
        writer.varint(text.length)
        writer.put(text)
      }
    }
  } else {
    const { clusterId, shards } = scope
    for (const number of [clusterId, shards.length, ...shards]) {
      assertInteger('payload.scope', number, 0, 0xffff)
      writer.varint(number)
    }
  }
}

function readScope(
  reader: SyncReader,
  { maxTopics, maxTopicBytes }: SyncPayloadLimits,
  layout: Layout
): TopicScope | ShardScope {
  const listOf = <T>(read: () => T): readonly T[] =>
    Array.from({ length: reader.count(maxTopics, 'topics or shards') }, read)
  const readTopic = (): string => {
    const bytes = reader.view(reader.count(maxTopicBytes, 'bytes in a topic'))
    const topic = decodeText(bytes, 'a topic')
    if (!isTopic(topic)) {
      throw new InvalidMessageError(`a sync payload has ${UNPRINTABLE}`)
    }
    return topic
  }
  const readNumber = (): number => reader.number(0xffff)
  return layout === 'topics'
    ? { layout, pubsubTopics: listOf(readTopic), contentTopics: listOf(readTopic) }
    : { layout, clusterId: readNumber(), shards: listOf(readNumber) }
}

/** A list of shards reads as topics of control characters. That is how {@link decodeSyncPayload} tells the layouts apart. */
function isTopic(topic: string): boolean {
  return topic !== '' && !/\p{Cc}/u.test(topic)
}

/** Writes a range. `previous` is the upper bound of the range before it. */
function writeRange(writer: SyncWriter, range: SyncRange, previous: bigint): void {
  const { lower, upper, upperHash, type } = range
  assertSyncTime(upper)
  if (lower !== previous || !isAscending(range)) {
    throw new InvalidArgumentError('payload.ranges', 'must be contiguous and ascending')
  }
  writer.varint(upper - lower)
  if (upperHash !== undefined) {
    assertHash(upperHash)
    const length = upperHash.findLastIndex((byte) => byte !== 0) + 1
    writer.varint(length)
    writer.put(upperHash.subarray(0, length))
  }
  writer.varint(RANGE_TYPES.indexOf(type))
  if (type === 'fingerprint') {
    assertHash(range.fingerprint)
    writer.put(range.fingerprint)
  } else if (type === 'item-set') {
    writeItems(writer, range)
  }
}

function writeItems(writer: SyncWriter, { items, reconciled }: ItemSetRange): void {
  writer.varint(items.length)
  let previous = 0n
  for (const { timestamp, hash } of items) {
    assertHash(hash)
    writer.varint(timestamp - previous)
    writer.put(hash)
    previous = timestamp
  }
  writer.varint(reconciled ? 1 : 0)
}

/** Reads the range that starts at `lower`. `itemsBefore` counts the items of earlier ranges towards `maxItems`. */
function readRange(
  reader: SyncReader,
  lower: bigint,
  itemsBefore: number,
  maxItems: number
): SyncRange {
  const upper = reader.time(lower)
  const bounds = { lower, upper, ...(upper === lower && { upperHash: readUpperHash(reader) }) }
  const type = RANGE_TYPES[reader.number(2)]
  const range: SyncRange =
    type === 'item-set'
      ? { ...bounds, type, ...readItems(reader, itemsBefore, maxItems) }
      : type === 'fingerprint'
        ? { ...bounds, type, fingerprint: reader.hash() }
        : { ...bounds, type: 'skip' }
  if (!isAscending(range)) {
    throw new InvalidMessageError('a sync range has bounds or items that are out of order')
  }
  return range
}

function readUpperHash(reader: SyncReader): Uint8Array {
  const upperHash = new Uint8Array(HASH_BYTES)
  upperHash.set(reader.view(reader.number(HASH_BYTES)))
  return upperHash
}

function readItems(
  reader: SyncReader,
  itemsBefore: number,
  maxItems: number
): Pick<ItemSetRange, 'items' | 'reconciled'> {
  const count = reader.count(maxItems, 'items', itemsBefore)
  reader.expect(count * (HASH_BYTES + 1))
  const items: SyncId[] = []
  for (let timestamp = 0n; items.length < count;) {
    timestamp = reader.time(timestamp)
    items.push({ timestamp, hash: reader.hash() })
  }
  return { items, reconciled: reader.number(1) === 1 }
}

/** True if the bounds and the items between them ascend. The reference node includes an item that equals an upper hash. */
function isAscending(range: SyncRange): boolean {
  const { lower, upper, upperHash } = range
  let previous: SyncId = { timestamp: lower, hash: NO_HASH }
  const end: SyncId = { timestamp: upper, hash: upperHash ?? NO_HASH }
  const follows = (item: SyncId): boolean => {
    const isNext = compareSyncIds(previous, item) < 0 && compareSyncIds(item, end) <= 0
    previous = item
    return isNext
  }
  return (
    upper >= lower &&
    (upper === lower) === (upperHash !== undefined) &&
    !upperHash?.every((byte) => byte === 0) &&
    (range.type !== 'item-set' || range.items.every(follows))
  )
}
