import { fromBase64, toBase64 } from '../../base/lib/base64url.ts'
import { compareBytes, encodeText, isSame } from '../../base/lib/bytes.ts'
import { unwrap } from '../../base/lib/input.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { compareMessages, type SortKey } from '../../base/message/order.ts'
import { InvalidArgumentError } from '../../errors.ts'
import type { StoreProtocol } from './protocol-version.ts'

/**
 * How many hashes a position remembers for one timestamp. Timestamps are nanoseconds, so more than one is
 * rare.
 */
const MAX_HASHES_PER_TIMESTAMP = 32

/** How far one request of a walk got. */
export interface RequestPosition {
  /** The cursor of the current page; undefined for the first page. */
  readonly cursor?: Uint8Array<ArrayBuffer>
  /** The page size that the cursor is valid with; undefined in tokens of version 1. */
  readonly limit?: number
  /** The time from which the node was asked, if that is not a bound of the criteria. */
  readonly bound?: bigint
  /** Hash of the last message of that page that was delivered; undefined if none was. */
  readonly after?: Uint8Array<ArrayBuffer>
}

/** The part of a position that only one node understands. */
export interface NodePosition {
  readonly peerId: string
  readonly protocol: string
  /** Digest of the requests that the criteria were split into. Cursors are valid for the same requests only. */
  readonly split: string
  readonly requests: readonly RequestPosition[]
}

/** The last delivered message. Any node that filters by time can continue from here. */
export interface LastDelivered {
  /** Nanoseconds; 0 for a message without a timestamp. */
  readonly time: bigint
  /** The hash or digest by which the protocol sorts messages with the same timestamp. */
  readonly tie: Uint8Array
  readonly protocol: string
  /** Hashes of all delivered messages with this timestamp; undefined if there are too many. */
  readonly hashes?: readonly Uint8Array<ArrayBuffer>[]
  /**
   * If `hashes` is undefined: the hashes of delivered messages that may sort after `tie`. They came from another node.
   * A merge with an old node also keeps those without a timestamp here.
   */
  readonly beyond?: readonly Uint8Array<ArrayBuffer>[]
}

/** How far a walk got. */
export interface WalkPosition {
  /** Digest of criteria and direction. The position is invalid if either changes. */
  readonly digest: string
  readonly node?: NodePosition
  readonly last?: LastDelivered
  /** Messages after `last` that were delivered too: their names of eight characters, and times that are not before theirs. */
  readonly recent?: ReadonlyMap<string, bigint>
  readonly gap?: Gap | undefined
  /** Set if a codec has skipped messages after the token `since` (null for the beginning). `keys` is a digest of its keys. */
  readonly skip?: readonly [since: string | null, keys: string] | undefined
}

/** The part of a walk that was read without some of the listed nodes. */
export interface Gap {
  /** The token of the last position before it. */
  readonly since: string
  /** Their places in the app's list, since a node that can't be reached may not have told its id. */
  readonly listIndexes: readonly number[]
  /** From this time on, a walk that resumes goes back to `since` if one of them answers. */
  readonly retryAtMs: number
}

/**
 * Advances `before` past the newly delivered `messages`. Messages with the same timestamp may span
 * several pages.
 */
export function toLastDelivered(
  messages: readonly StoredMessage[],
  version: Pick<StoreProtocol, 'protocol' | 'sortKey'>,
  before: LastDelivered | undefined,
  forward: boolean,
  maxHashes = MAX_HASHES_PER_TIMESTAMP
): LastDelivered | undefined {
  const final = messages.at(-1)
  if (final === undefined) {
    return before
  }
  const { protocol } = version
  const { timestamp: time = 0n, messageHash: tie } = version.sortKey(final)
  const first = messages.findLastIndex(({ timestamp = 0n }) => timestamp !== time) + 1
  const carried: Pick<LastDelivered, 'hashes' | 'beyond'> =
    first === 0 && before?.time === time ? before : { hashes: [] }
  const earlier = carried.hashes ?? carried.beyond ?? []
  const hashes = [...earlier, ...messages.slice(first).map(({ messageHash }) => messageHash)]
  if (carried.hashes !== undefined && hashes.length <= maxHashes) {
    return { time, tie, protocol, hashes }
  }
  const sign = forward ? 1 : -1
  // A hash does not show where its message sorts by digest, so any of the earlier ones may still be ahead.
  const beyond = isSame(tie, final.messageHash)
    ? hashes.filter((hash) => compareBytes(hash, tie) * sign > 0)
    : earlier
  return {
    time,
    tie,
    protocol,
    ...(beyond.length <= MAX_HASHES_PER_TIMESTAMP ? { beyond } : undefined)
  }
}

/** True if a walk that got to `last` has delivered this message. */
export function wasDelivered(
  { messageHash }: StoredMessage,
  sortKey: SortKey,
  last: LastDelivered,
  forward: boolean
): boolean {
  const isAmong = (hashes: LastDelivered['hashes'] = []): boolean =>
    hashes.some((hash) => isSame(hash, messageHash))
  if ((sortKey.timestamp ?? 0n) === last.time && last.hashes !== undefined) {
    return isAmong(last.hashes)
  }
  const order = compareMessages(sortKey, { timestamp: last.time, messageHash: last.tie })
  return (forward ? order <= 0 : order >= 0) || isAmong(last.beyond)
}

export const SECOND = 1_000_000_000n

/**
 * The JSON in a token. Undefined array elements become null. Version 1 has one `bound` for all requests, and ends before `limit` and
 * `recent`. A word of `recent` is a name, then a time in seconds in base 36. Version 3 adds `gap`, and version 4 `skip`. Each is
 * only written if there is one.
 */
type TokenContent = readonly [
  version: number,
  digest: string,
  node:
    | readonly [
        peerId: string,
        protocol: string,
        split: string,
        bound: Nullable<string>,
        requests: readonly (readonly [
          cursor: Nullable<string>,
          after: Nullable<string>,
          limit?: Nullable<number>,
          bound?: Nullable<string>
        ])[]
      ]
    | null,
  last:
    | readonly [
        time: string,
        tie: string,
        protocol: string,
        hashes: Nullable<readonly string[]>,
        beyond?: Nullable<readonly string[]>
      ]
    | null,
  recent?: string,
  gap?: Nullable<readonly [since: string, retryAtMs: number, ...listIndexes: number[]]>,
  skip?: WalkPosition['skip']
]

type Nullable<T> = T | null | undefined

/** Encodes a position as an opaque token of URL-safe characters. */
export function encodePosition({ digest, node, last, recent, gap, skip }: WalkPosition): string {
  const version = skip ? 4 : gap ? 3 : 2
  const content: TokenContent = [
    version,
    digest,
    node === undefined
      ? null
      : [
          node.peerId,
          node.protocol,
          node.split,
          null,
          node.requests.map(({ cursor, after, limit, bound }) => [
            cursor && toBase64(cursor),
            after && toBase64(after),
            limit,
            bound?.toString()
          ])
        ],
    last === undefined
      ? null
      : [
          last.time.toString(),
          toBase64(last.tie),
          last.protocol,
          last.hashes?.map(toBase64),
          last.beyond?.map(toBase64)
        ],
    Array.from(
      recent ?? [],
      ([name, time]) => name + ((time + SECOND - 1n) / SECOND).toString(36)
    ).join(' '),
    gap && [gap.since, gap.retryAtMs, ...gap.listIndexes],
    skip
  ]
  return toBase64(encodeText(JSON.stringify(content.slice(0, 3 + version))))
}

/**
 * Decodes a token. If it has a `skip`, the result is the position before the skipped messages.
 *
 * @param digest - the digest of the current criteria and direction
 * @throws an {@link InvalidArgumentError} if it is not a token of {@link encodePosition}, or
 * belongs to other criteria
 */
export function decodePosition(token: string, digest: string): WalkPosition {
  const position = parseToken(token)
  if (position === undefined) {
    throw new InvalidArgumentError(
      'position',
      'is not valid; pass page.position unchanged, or undefined to start a new query (for a cursor, use the `before` or `after` option of store.page())'
    )
  }
  if (position.digest !== digest) {
    throw new InvalidArgumentError(
      'position',
      'comes from a query with different criteria or a different direction'
    )
  }
  const [since] = position.skip ?? []
  return since === undefined
    ? position
    : since === null
      ? { digest }
      : decodePosition(since, digest)
}

/** Returns undefined for anything but a token. */
export function parseToken(token: string): WalkPosition | undefined {
  try {
    // Anything that does not have this shape throws below, or its digest differs.
    const [version, digest, node, last, recent = '', gap, skip] = JSON.parse(
      new TextDecoder().decode(fromBase64(unwrap(token)))
    ) as TokenContent
    return [1, 2, 3, 4].includes(version)
      ? {
          digest,
          node: node ? toNode(node) : undefined,
          last: last ? toLast(last) : undefined,
          recent: toRecent(recent),
          ...((version === 3 || gap) && { gap: toGap(gap as NonNullable<typeof gap>, digest) }),
          ...(version === 4 && { skip: [...(skip as NonNullable<typeof skip>)] })
        }
      : undefined
  } catch {
    return undefined
  }
}

function toNode([peerId, protocol, split, common, requests]: NonNullable<
  TokenContent[2]
>): NodePosition {
  return {
    peerId,
    protocol,
    split,
    requests: requests.map(([cursor, after, limit, bound = common]) => ({
      cursor: toBytes(cursor),
      limit: Number.isInteger(limit) ? (limit as number) : undefined,
      bound: typeof bound === 'string' ? BigInt(bound) : undefined,
      after: toBytes(after)
    }))
  }
}

function toLast([time, tie, protocol, hashes, beyond]: NonNullable<
  TokenContent[3]
>): LastDelivered {
  return {
    time: BigInt(time),
    tie: fromBase64(tie),
    protocol,
    hashes: hashes?.map(fromBase64),
    beyond: beyond?.map(fromBase64)
  }
}

function toGap([since, ...numbers]: NonNullable<TokenContent[5]>, digest: string): Gap {
  const [retryAtMs, ...listIndexes] = numbers
  decodePosition(since, digest)
  if (listIndexes.length === 0 || !numbers.every(Number.isFinite)) {
    throw new RangeError()
  }
  return { since, retryAtMs, listIndexes }
}

function toRecent(words: string): WalkPosition['recent'] {
  return new Map(
    words
      .match(/\S+/g)
      ?.map((word) => [word.slice(0, 8), BigInt(parseInt(word.slice(8), 36)) * SECOND])
  )
}

function toBytes(text: Nullable<string>): Uint8Array<ArrayBuffer> | undefined {
  return typeof text === 'string' ? fromBase64(text) : undefined
}
