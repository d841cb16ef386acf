import {
  decodeHistoryIndexBeta2,
  decodeHistoryQueryBeta2,
  encodeHistoryIndexBeta2,
  encodeHistoryResponseBeta2,
  type HistoryQueryBeta2,
  type HistoryResponseBeta2,
  STORE_BETA2_PROTOCOL
} from 'waku-light/wire'
import { Refusal } from '../access/refusal.ts'
import type { Pages } from '../archive/archive.ts'
import type { ArchiveKey } from '../archive/order.ts'
import type { PageRow } from '../archive/page-reader.ts'
import { errorMessage } from '../errors.ts'
import { readCursorDigest, toCursorDigest } from './legacy-cursor.ts'
import type { Service } from './service.ts'
import {
  MAX_CONTENT_TOPICS,
  MAX_STORE_REQUEST_BYTES,
  pageLimit,
  type StoreConfig
} from './store-config.ts'

// If the client does not paginate, the archive is read in batches of this many messages, up to the limit in bytes.
const BATCH_MESSAGES = 1000

/**
 * Serves store 2.0.0-beta2, as specified at that time.
 *
 * The protocol has no error responses, and an empty page means the end of the history. So the stream is reset if a query cannot be decoded,
 * has too many topics, has an unknown cursor or is refused.
 */
export function storeBeta2(config: StoreConfig): Service {
  return {
    protocol: STORE_BETA2_PROTOCOL,
    maxRequestBytes: MAX_STORE_REQUEST_BYTES,
    rateLimits: config.rateLimits,
    async respond(bytes, log, caller) {
      const query = decodeHistoryQueryBeta2(bytes)
      if (query.pageSize < 0n || query.topics.length > MAX_CONTENT_TOPICS) {
        return undefined
      }
      try {
        const pages = await config.open(caller, query.topics)
        const after =
          query.cursor === undefined ? undefined : await findCursor(query.cursor, pages, config)
        if (after === 'unknown') {
          return undefined
        }
        const response = await readPage(query, after, config, pages)
        return { frame: encodeHistoryResponseBeta2(response), status: 'answered' }
      } catch (error) {
        if (error instanceof Refusal) {
          return { frame: undefined, status: String(error.statusCode) }
        }
        log.error({ reason: errorMessage(error) }, 'store query failed')
        return { frame: undefined, status: 'failed' }
      }
    }
  }
}

async function readPage(
  query: HistoryQueryBeta2,
  after: ArchiveKey | undefined,
  config: StoreConfig,
  pages: Pages
): Promise<HistoryResponseBeta2> {
  const { requestId, forward } = query
  const { rows, last, next } = await readRows(query, after, config, pages)
  const messages = (forward ? rows : rows.reverse()).map(
    ({ message }) => message as Uint8Array<ArrayBuffer>
  )
  const cursor =
    last === undefined
      ? query.cursor
      : encodeHistoryIndexBeta2({
          digest: toCursorDigest(last, next),
          receivedTime: Number(last.time)
        })
  return { requestId, messages, pagingInfo: { pageSize: BigInt(messages.length), forward, cursor } }
}

interface Rows {
  /** In query direction. */
  readonly rows: PageRow[]
  readonly last?: PageRow
  readonly next?: ArchiveKey
}

async function readRows(
  query: HistoryQueryBeta2,
  start: ArchiveKey | undefined,
  config: StoreConfig,
  pages: Pages
): Promise<Rows> {
  const { forward, pageSize, topics } = query
  const isUnpaged = pageSize === 0n
  const rows: PageRow[] = []
  let bytesLeft = config.maxPageBytes
  let after = start
  for (;;) {
    const page = await pages.readPage({
      order: 'received-digest',
      contentTopics: topics,
      after,
      forward,
      limit: isUnpaged ? BATCH_MESSAGES : pageLimit(pageSize, config),
      includeData: true,
      maxBytes: bytesLeft
    })
    rows.push(...(forward ? page.rows : [...page.rows].reverse()))
    bytesLeft -= page.rows.reduce((sum, { message }) => sum + (message?.length ?? 0), 0)
    const wasCut = page.rows.length < BATCH_MESSAGES
    if (!isUnpaged || wasCut || page.next === undefined || bytesLeft <= 0) {
      return { rows, last: page.last ?? rows.at(-1), next: page.next }
    }
    after = page.last
  }
}

/** A received time is rounded by up to 64 s, and a message's timestamp may be 20 s ahead of it. */
function toLatestTimestamp(receivedTime: number): bigint {
  return BigInt(Math.ceil(receivedTime) + 84) * 1_000_000_000n
}

async function findCursor(
  bytes: Uint8Array,
  pages: Pages,
  config: StoreConfig
): Promise<ArchiveKey | 'unknown'> {
  let index: ReturnType<typeof decodeHistoryIndexBeta2>
  try {
    index = decodeHistoryIndexBeta2(bytes)
  } catch {
    return 'unknown'
  }
  const { digest, receivedTime: time } = index
  const key = Number.isFinite(time) ? readCursorDigest(digest) : undefined
  return key !== undefined &&
    ((await pages.hasReceivedDigest(time, key.digest)) ||
      (await config.mayBeRemoved(toLatestTimestamp(time))))
    ? { time, ...key }
    : 'unknown'
}
