import { sha256 } from '@noble/hashes/sha2.js'
import { hexToBytes } from '@noble/hashes/utils.js'
import { messageHash, toHex, type WakuMessage } from 'waku-light/message'
import {
  decodeHistoryIndex,
  decodeHistoryIndexBeta2,
  decodeHistoryQuery,
  decodeHistoryQueryBeta2,
  decodeStoreQueryRequest,
  encodeHistoryIndex,
  encodeHistoryIndexBeta2,
  encodeHistoryResponse,
  encodeHistoryResponseBeta2,
  encodeStoreQueryRequest,
  encodeStoreQueryResponse,
  encodeWakuMessage,
  encodeWakuMessageKeyValue,
  STORE_BETA2_PROTOCOL,
  STORE_BETA4_PROTOCOL,
  STORE_QUERY_3_PROTOCOL
} from 'waku-light/wire'

/** All protocols that {@link Archive} supports. */
export const STORE_PROTOCOLS = [STORE_QUERY_3_PROTOCOL, STORE_BETA4_PROTOCOL, STORE_BETA2_PROTOCOL]

/** The reference node's error for an unknown cursor. */
const UNKNOWN_CURSOR = 'BAD_RESPONSE: archive error: DRIVER_ERROR: cursor not found'

/** An archived message with the keys that the protocols sort by. */
export interface Stored {
  readonly message: WakuMessage
  readonly pubsubTopic: string
  /**
   * In hexadecimal, like all keys here, so that comparing strings gives the same order as comparing
   * bytes.
   */
  readonly hash: string
  readonly digest: string
  /** The message's timestamp, or its time of arrival if it has none. */
  readonly storedTime: bigint
  /** In seconds, as a 32-bit float. */
  readonly receivedTime: number
}

/** Options of {@link Archive}. */
export interface ArchiveInit {
  /** @default 100 */
  readonly maxPage?: number
  /**
   * Marks the last page in beta4: `absent` omits the paging info; `cursor` includes the cursor of
   * the last message, as nwaku did up to 0.11.
   */
  readonly lastPage?: 'absent' | 'cursor'
  /**
   * Whether `timeEnd` is exclusive as specified, or inclusive as before logos-delivery 0.39.1.
   *
   * @default true
   */
  readonly isEndExclusive?: boolean
  /** Whether to accept time ranges of any length, as nodes did before logos-delivery 0.39.1. */
  readonly acceptsLongRanges?: boolean
}

/** Longest time range that store-query accepts if both ends are given. */
const MAX_RANGE = 86_400_000_000_000n

interface Filter {
  readonly pubsubTopic?: string
  readonly contentTopics: readonly string[]
  readonly from?: bigint
  readonly to?: bigint
}

interface Page {
  /** Oldest first. */
  readonly rows: readonly Stored[]
  /** The last matching row in the direction of the query. */
  readonly final: Stored | undefined
  readonly more: boolean
}

type Order = (a: Stored, b: Stored) => number

const byText = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0)
const byTime = (a: bigint, b: bigint): number => (a < b ? -1 : a > b ? 1 : 0)

/** Sort order of store-query 3. */
export const inHashOrder: Order = (a, b) =>
  byTime(a.message.timestamp ?? 0n, b.message.timestamp ?? 0n) || byText(a.hash, b.hash)
/** Sort order of beta4. */
export const inDigestOrder: Order = (a, b) =>
  byTime(a.storedTime, b.storedTime) || byText(a.digest, b.digest)
/** Sort order of beta2. */
export const inReceivedOrder: Order = (a, b) =>
  a.receivedTime - b.receivedTime || byText(a.digest, b.digest)

/**
 * A small in-memory archive that answers queries of three store protocols like the reference nodes.
 */
export class Archive {
  readonly rows: Stored[] = []
  readonly #hashes = new Set<string>()
  /** For each store-query cursor that was given out, the requests that it answered. */
  readonly #cursors = new Map<string, Set<string>>()
  /** Caches the sorted rows until a message is added. */
  #sorted: [Order, Stored[]][] = []
  maxPage: number
  /**
   * Whether every store-query cursor is unknown, as after a node lost its history and recovered it.
   */
  forgetsCursors = false
  readonly #lastPage: 'absent' | 'cursor'
  readonly #isEndExclusive: boolean
  readonly #acceptsLongRanges: boolean

  constructor(init: ArchiveInit = {}) {
    this.maxPage = init.maxPage ?? 100
    this.#lastPage = init.lastPage ?? 'absent'
    this.#isEndExclusive = init.isEndExclusive ?? true
    this.#acceptsLongRanges = init.acceptsLongRanges ?? false
  }

  /** Stores a message unless it is already stored. */
  add(message: WakuMessage, pubsubTopic: string, arrivedAt = 0n): Stored {
    const hash = toHex(messageHash(pubsubTopic, message))
    const storedTime = message.timestamp ? message.timestamp : arrivedAt
    let digest: string | undefined
    const stored: Stored = {
      message,
      pubsubTopic,
      hash,
      // Only the earlier protocols need it, and hashing is most of the work for a large message.
      get digest() {
        const topic = new TextEncoder().encode(message.contentTopic)
        return (digest ??= toHex(sha256.create().update(topic).update(message.payload).digest()))
      },
      storedTime,
      receivedTime: Math.fround(Number(storedTime) / 1e9)
    }
    if (!this.#hashes.has(hash)) {
      this.#hashes.add(hash)
      this.#sorted = []
      this.rows.push(stored)
    }
    return stored
  }

  /** Removes all but the newest messages, as retention does. */
  keep(count: number): void {
    this.rows.sort(inHashOrder).splice(0, Math.max(0, this.rows.length - count))
    this.#sorted = []
  }

  /** Removes the messages with a text, as an operator does. They can be added again. */
  remove(text: string): void {
    const isMeant = ({ message }: Stored) => new TextDecoder().decode(message.payload) === text
    for (const row of this.rows.filter(isMeant)) {
      this.rows.splice(this.rows.indexOf(row), 1)
      this.#hashes.delete(row.hash)
    }
    this.#sorted = []
  }

  answer(protocol: string, bytes: Uint8Array): Uint8Array {
    switch (protocol) {
      case STORE_QUERY_3_PROTOCOL:
        return this.#answerQuery3(bytes)
      case STORE_BETA4_PROTOCOL:
        return this.#answerBeta4(bytes)
      default:
        return this.#answerBeta2(bytes)
    }
  }

  #answerQuery3(bytes: Uint8Array): Uint8Array {
    const query = decodeStoreQueryRequest(bytes, 1000)
    const { requestId, paginationCursor, paginationForward: forward, messageHashes } = query
    const { timeStart, timeEnd } = query
    const range = timeStart === undefined || timeEnd === undefined ? 0n : timeEnd - timeStart
    if (range > MAX_RANGE && !this.#acceptsLongRanges) {
      const statusDesc = 'time range exceeds 24h'
      return encodeStoreQueryResponse({ requestId, statusCode: 400, statusDesc, messages: [] })
    }
    const cursor = paginationCursor && toHex(paginationCursor)
    const at = cursor === undefined ? undefined : this.rows.find(({ hash }) => hash === cursor)
    if (paginationCursor !== undefined && (this.forgetsCursors || at === undefined)) {
      return encodeStoreQueryResponse({
        requestId,
        statusCode: 300,
        statusDesc: UNKNOWN_CURSOR,
        messages: []
      })
    }
    // 13/WAKU2-STORE: a request with a cursor must equal the one before it.
    const fields = toHex(
      encodeStoreQueryRequest({ ...query, requestId: '', paginationCursor: undefined })
    )
    if (cursor !== undefined && this.#cursors.get(cursor)?.has(fields) === false) {
      throw new Error('the request has changed under its cursor')
    }
    const asked = new Set(messageHashes.map(toHex))
    const filter = { ...query, from: query.timeStart, to: query.timeEnd }
    const matching = this.#matching(filter, inHashOrder).filter(
      ({ hash }) => asked.size === 0 || asked.has(hash)
    )
    const { rows, final, more } = this.#page(matching, {
      forward,
      limit: query.paginationLimit,
      isBeyond: (row) => at === undefined || inHashOrder(row, at) * (forward ? 1 : -1) > 0
    })
    if (more && final) {
      this.#cursors.set(
        final.hash,
        (this.#cursors.get(final.hash) ?? new Set<string>()).add(fields)
      )
    }
    return encodeStoreQueryResponse({
      requestId,
      statusCode: 200,
      statusDesc: 'OK',
      messages: rows.map(({ hash, message, pubsubTopic }) =>
        encodeWakuMessageKeyValue({
          messageHash: hexToBytes(hash),
          ...(query.includeData ? { message: encodeWakuMessage(message), pubsubTopic } : undefined)
        })
      ),
      paginationCursor: more && final ? hexToBytes(final.hash) : undefined
    })
  }

  #answerBeta4(bytes: Uint8Array): Uint8Array {
    const query = decodeHistoryQuery(bytes)
    const { requestId, cursor, forward } = query
    const index = cursor && decodeHistoryIndex(cursor)
    const at = index && { storedTime: index.receiverTime, digest: toHex(index.digest) }
    const matching = this.#matching(
      { ...query, from: query.startTime, to: query.endTime },
      inDigestOrder,
      true
    )
    const { rows, final, more } = this.#page(matching, {
      forward,
      limit: query.pageSize,
      isBeyond: (row) =>
        at === undefined || inDigestOrder(row, { ...row, ...at }) * (forward ? 1 : -1) > 0
    })
    const next =
      final &&
      encodeHistoryIndex({
        digest: hexToBytes(final.digest),
        receiverTime: final.storedTime,
        senderTime: final.message.timestamp ?? 0n,
        pubsubTopic: final.pubsubTopic
      })
    return encodeHistoryResponse({
      requestId,
      messages: rows.map(({ message }) => encodeWakuMessage(message)),
      cursor: more ? next : this.#lastPage === 'absent' ? undefined : (next ?? cursor),
      error: 0
    })
  }

  #answerBeta2(bytes: Uint8Array): Uint8Array {
    const { requestId, topics, pageSize, cursor, forward } = decodeHistoryQueryBeta2(bytes)
    const index = cursor && decodeHistoryIndexBeta2(cursor)
    const at = index && { receivedTime: index.receivedTime, digest: toHex(index.digest) }
    const { rows, final } = this.#page(this.#matching({ contentTopics: topics }, inReceivedOrder), {
      forward,
      limit: pageSize,
      isBeyond: (row) =>
        at === undefined || inReceivedOrder(row, { ...row, ...at }) * (forward ? 1 : -1) > 0
    })
    return encodeHistoryResponseBeta2({
      requestId,
      messages: rows.map(({ message }) => encodeWakuMessage(message)),
      pagingInfo: {
        pageSize: BigInt(rows.length),
        forward,
        cursor: final
          ? encodeHistoryIndexBeta2({
              digest: hexToBytes(final.digest),
              receivedTime: final.receivedTime
            })
          : cursor
      }
    })
  }

  /** Beta4, which filters by the stored time, always includes both ends of a time range. */
  #matching(
    { pubsubTopic, contentTopics, from, to }: Filter,
    order: Order,
    stored = false
  ): Stored[] {
    return this.#rowsIn(order).filter((row) => {
      const time = stored ? row.storedTime : (row.message.timestamp ?? 0n)
      return (
        (pubsubTopic === undefined || row.pubsubTopic === pubsubTopic) &&
        (contentTopics.length === 0 || contentTopics.includes(row.message.contentTopic)) &&
        (from ?? time) <= time &&
        (to ?? time) >= time &&
        (stored || !this.#isEndExclusive || to === undefined || time < to)
      )
    })
  }

  #rowsIn(order: Order): Stored[] {
    const [, known] = this.#sorted.find(([one]) => one === order) ?? []
    const rows = known ?? this.rows.toSorted(order)
    if (known === undefined) this.#sorted.push([order, rows])
    return rows
  }

  #page(
    matching: Stored[],
    walk: {
      readonly forward: boolean
      readonly limit: bigint | undefined
      readonly isBeyond: (row: Stored) => boolean
    }
  ): Page {
    const beyond = matching.filter(walk.isBeyond)
    const ahead = walk.forward ? beyond : beyond.reverse()
    const rows = ahead.slice(0, Math.min(Number(walk.limit || 20n), this.maxPage))
    const final = rows.at(-1)
    return {
      rows: walk.forward ? rows : rows.reverse(),
      final,
      more: ahead.length > rows.length
    }
  }
}
