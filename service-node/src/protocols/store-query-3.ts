import { MESSAGE_HASH_BYTES } from 'waku-light/internal'
import {
  decodeStoreQueryRequest,
  encodeStoreQueryResponse,
  encodeWakuMessageKeyValue,
  STORE_QUERY_3_PROTOCOL,
  type StoreQueryRequest,
  type StoreQueryResponse
} from 'waku-light/wire'
import type { Caller } from '../access/caller.ts'
import { Refusal } from '../access/refusal.ts'
import { describeForClient } from '../archive/database-errors.ts'
import type { ArchiveKey } from '../archive/order.ts'
import type { PageRow } from '../archive/page-reader.ts'
import { errorMessage } from '../errors.ts'
import type { Logger } from '../logger.ts'
import { formatDecodeFailure } from './decode-failure.ts'
import type { Service } from './service.ts'
import {
  MAX_CONTENT_TOPICS,
  MAX_STORE_REQUEST_BYTES,
  pageLimit,
  type StoreConfig
} from './store-config.ts'

const MAX_MESSAGE_HASHES = 256

/** Serves store-query 3.0.0. */
export function storeQuery3(config: StoreConfig): Service {
  return {
    protocol: STORE_QUERY_3_PROTOCOL,
    maxRequestBytes: MAX_STORE_REQUEST_BYTES,
    rateLimits: config.rateLimits,
    refusal: encodeStoreQueryResponse(refuse('N/A', 429, 'TOO_MANY_REQUESTS')),
    async respond(bytes, log, caller) {
      const response = await answer(bytes, config, log, caller)
      return { frame: encodeStoreQueryResponse(response), status: String(response.statusCode) }
    }
  }
}

async function answer(
  bytes: Uint8Array,
  config: StoreConfig,
  log: Logger,
  caller: Caller
): Promise<StoreQueryResponse> {
  let request: StoreQueryRequest
  try {
    // This limit is never reached. The numbers of topics and hashes are checked below, where the request id is known for the response.
    request = decodeStoreQueryRequest(bytes, MAX_STORE_REQUEST_BYTES)
  } catch (error) {
    return refuse('', 400, `decoding rpc failed: ${formatDecodeFailure(error)}`)
  }
  const { requestId } = request
  const problem = findProblem(request)
  if (problem !== undefined) {
    return refuse(requestId, 400, `BAD_REQUEST: ${problem}`)
  }
  try {
    return await readPage(request, config, caller)
  } catch (error) {
    if (error instanceof Refusal) {
      return refuse(requestId, error.statusCode, error.message)
    }
    log.error({ reason: errorMessage(error) }, 'store query failed')
    return refuse(requestId, 500, `archive error: ${describeForClient(error)}`)
  }
}

/** Returns why the specification forbids the criteria, or undefined if they are valid. */
function findProblem(request: StoreQueryRequest): string | undefined {
  const { contentTopics, timeStart, timeEnd, messageHashes, paginationCursor } = request
  if (messageHashes.length > 0) {
    // A pubsub topic is allowed, because js-waku always sends one.
    if (contentTopics.length > 0 || timeStart !== undefined || timeEnd !== undefined) {
      return 'message hashes together with other criteria'
    }
    if (messageHashes.length > MAX_MESSAGE_HASHES) {
      return `more than ${MAX_MESSAGE_HASHES} message hashes`
    }
    if (messageHashes.some((hash) => hash.length !== MESSAGE_HASH_BYTES)) {
      return `a message hash is not ${MESSAGE_HASH_BYTES} bytes long`
    }
  }
  if (contentTopics.length > MAX_CONTENT_TOPICS) {
    return 'too many content topics'
  }
  if (timeStart !== undefined && timeEnd !== undefined && timeStart > timeEnd) {
    return 'time_start after time_end'
  }
  if (paginationCursor !== undefined && paginationCursor.length !== MESSAGE_HASH_BYTES) {
    return `the cursor is not ${MESSAGE_HASH_BYTES} bytes long`
  }
  return undefined
}

async function readPage(
  request: StoreQueryRequest,
  config: StoreConfig,
  caller: Caller
): Promise<StoreQueryResponse> {
  const { requestId, includeData, paginationForward: forward, paginationCursor, timeEnd } = request
  const pages = await config.open(caller, request.contentTopics, request.messageHashes.length > 0)
  let after: ArchiveKey | undefined
  if (paginationCursor !== undefined) {
    after =
      (await pages.findHash(paginationCursor)) ?? (await findRemoved(paginationCursor, config))
    if (after === undefined) {
      return refuse(requestId, 300, 'BAD_RESPONSE: archive error: DRIVER_ERROR: cursor not found')
    }
  }
  const { rows, last, next } = await pages.readPage({
    order: 'timestamp-hash',
    pubsubTopic: request.pubsubTopic,
    contentTopics: request.contentTopics,
    hashes: request.messageHashes.length === 0 ? undefined : request.messageHashes,
    timeFrom: request.timeStart,
    timeTo: timeEnd === undefined ? undefined : timeEnd - 1n, // exclusive on the wire
    after,
    forward,
    limit: pageLimit(request.paginationLimit ?? 0n, config),
    includeData,
    maxBytes: config.maxPageBytes
  })
  const messages = rows.map(encodeRow)
  const cursor = next === undefined ? undefined : last?.hash
  return {
    requestId,
    statusCode: 200,
    statusDesc: 'OK',
    messages,
    paginationCursor: cursor && Uint8Array.from(cursor)
  }
}

/** The cursor of a removed message stays valid. */
async function findRemoved(hash: Uint8Array, config: StoreConfig): Promise<ArchiveKey | undefined> {
  const time = await config.findRemoved(hash)
  return time === undefined ? undefined : { time, hash }
}

function encodeRow({ hash, message, pubsubTopic }: PageRow): Uint8Array<ArrayBuffer> {
  return encodeWakuMessageKeyValue({
    messageHash: hash as Uint8Array<ArrayBuffer>,
    message: message as Uint8Array<ArrayBuffer> | undefined,
    pubsubTopic
  })
}

function refuse(requestId: string, statusCode: number, statusDesc: string): StoreQueryResponse {
  return { requestId, statusCode, statusDesc, messages: [] }
}
