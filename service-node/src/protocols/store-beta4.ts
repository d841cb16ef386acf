import {
  decodeHistoryIndex,
  decodeHistoryQuery,
  encodeHistoryIndex,
  encodeHistoryResponse,
  HISTORY_ERROR,
  type HistoryQuery,
  type HistoryResponse,
  STORE_BETA4_PROTOCOL
} from 'waku-light/wire'
import type { Caller } from '../access/caller.ts'
import { Refusal } from '../access/refusal.ts'
import type { Pages } from '../archive/archive.ts'
import type { ArchiveKey } from '../archive/order.ts'
import type { Page } from '../archive/page-reader.ts'
import { errorMessage } from '../errors.ts'
import type { Logger } from '../logger.ts'
import { readCursorDigest, toCursorDigest } from './legacy-cursor.ts'
import type { Answer, Service } from './service.ts'
import {
  MAX_CONTENT_TOPICS,
  MAX_STORE_REQUEST_BYTES,
  pageLimit,
  type StoreConfig
} from './store-config.ts'

// The specification does not define these codes, but the reference node sends them.
const TOO_MANY_REQUESTS = 429
const SERVICE_UNAVAILABLE = 503

/** Serves store 2.0.0-beta4. As in the reference node, the last page has no paging info. */
export function storeBeta4(config: StoreConfig): Service {
  return {
    protocol: STORE_BETA4_PROTOCOL,
    maxRequestBytes: MAX_STORE_REQUEST_BYTES,
    rateLimits: config.rateLimits,
    refusal: encodeHistoryResponse(refuse('N/A', TOO_MANY_REQUESTS)),
    respond: (bytes, log, caller) => answer(bytes, config, log, caller)
  }
}

async function answer(
  bytes: Uint8Array,
  config: StoreConfig,
  log: Logger,
  caller: Caller
): Promise<Answer> {
  let query: HistoryQuery
  try {
    query = decodeHistoryQuery(bytes)
  } catch {
    // The reference node also sends an empty frame if it cannot decode the query.
    return { frame: new Uint8Array(), status: 'undecodable' }
  }
  const response = await readPage(query, config, log, caller)
  return { frame: encodeHistoryResponse(response), status: String(response.error) }
}

async function readPage(
  query: HistoryQuery,
  config: StoreConfig,
  log: Logger,
  caller: Caller
): Promise<HistoryResponse> {
  const { requestId, contentTopics, cursor } = query
  if (contentTopics.length > MAX_CONTENT_TOPICS) {
    return refuse(requestId, HISTORY_ERROR.INVALID_CURSOR)
  }
  try {
    const pages = await config.open(caller, contentTopics)
    const after = cursor === undefined ? undefined : await findCursor(cursor, pages, config)
    if (after === 'unknown') {
      return refuse(requestId, HISTORY_ERROR.INVALID_CURSOR)
    }
    const page = await pages.readPage({
      order: 'timestamp-digest',
      pubsubTopic: query.pubsubTopic || undefined,
      contentTopics,
      timeFrom: query.startTime,
      timeTo: query.endTime,
      after,
      forward: query.forward,
      limit: pageLimit(query.pageSize, config),
      includeData: true,
      maxBytes: config.maxPageBytes
    })
    const messages = page.rows.map(({ message }) => message as Uint8Array<ArrayBuffer>)
    return { requestId, messages, cursor: toCursor(page), error: HISTORY_ERROR.NONE }
  } catch (error) {
    if (error instanceof Refusal) {
      return refuse(requestId, error.statusCode)
    }
    log.error({ reason: errorMessage(error) }, 'store query failed')
    return refuse(requestId, SERVICE_UNAVAILABLE)
  }
}

function toCursor({ last, next }: Page): Uint8Array<ArrayBuffer> | undefined {
  if (last === undefined || next === undefined) {
    return undefined
  }
  const time = BigInt(last.time)
  const pubsubTopic = last.pubsubTopic ?? ''
  return encodeHistoryIndex({
    digest: toCursorDigest(last, next),
    receiverTime: time,
    senderTime: time,
    pubsubTopic
  })
}

async function findCursor(
  bytes: Uint8Array,
  pages: Pages,
  config: StoreConfig
): Promise<ArchiveKey | 'unknown'> {
  let index: ReturnType<typeof decodeHistoryIndex>
  try {
    index = decodeHistoryIndex(bytes)
  } catch {
    return 'unknown'
  }
  const { digest, receiverTime: time } = index
  const key = readCursorDigest(digest)
  return key !== undefined &&
    ((await pages.hasTimestampDigest(time, key.digest)) || (await config.mayBeRemoved(time)))
    ? { time, ...key }
    : 'unknown'
}

function refuse(requestId: string, error: number): HistoryResponse {
  return { requestId, messages: [], error }
}
