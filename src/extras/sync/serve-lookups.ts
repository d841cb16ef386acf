import { withDeadline } from '../../base/lib/async/deadline.ts'
import { isSame } from '../../base/lib/bytes.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { compareMessages } from '../../base/message/order.ts'
import type { Frames } from '../../base/peers/transport/frames.ts'
import { encodeWakuMessage } from '../../base/wire/message.ts'
import {
  decodeStoreQueryRequest,
  encodeStoreQueryResponse,
  encodeWakuMessageKeyValue,
  type StoreQueryResponse
} from '../../base/wire/store-query-3.ts'
import type { SyncContext } from './context.ts'
import { REPLY_TIMEOUT_MS } from './limits.ts'
import type { SyncArchive } from './options.ts'

/** The largest request to read. 256 hashes take 9 kB. */
export const MAX_LOOKUP_BYTES = 16 * 1024

const MAX_HASHES = 256
const DEFAULT_PAGE_MESSAGES = 20
const MAX_PAGE_MESSAGES = 100
/** Other clients read frames of up to 4 MiB. */
const MAX_PAGE_BYTES = 4_000_000

/** Answers a store query by hash from a peer that has a session. */
export async function serveLookup(
  { archive, sessions, signal }: SyncContext,
  frames: Frames,
  peerId: string
): Promise<void> {
  await withDeadline('lookup', { signal }, REPLY_TIMEOUT_MS, async ({ signal: within }) => {
    const request = await frames.read(within)
    const hasSession = sessions.forPeer(peerId).length > 0
    if (request !== undefined) {
      await frames.write(await answerLookup(request, hasSession ? archive : undefined), within)
    }
    await frames.close(within)
  })
}

/**
 * Answers a store query by hash. Refuses all other queries.
 *
 * @param archive - undefined if the peer may not ask
 * @throws an {@link InvalidMessageError} or {@link LimitExceededError} if the request does not
 * decode; the archive's error
 * @see 13/WAKU2-STORE
 */
export async function answerLookup(
  bytes: Uint8Array,
  archive: Pick<SyncArchive, 'get'> | undefined
): Promise<Uint8Array> {
  const request = decodeStoreQueryRequest(bytes, MAX_HASHES)
  const { requestId, messageHashes, paginationCursor: cursor, paginationForward } = request
  const answer = (
    statusCode: number,
    statusDesc: string,
    page: Pick<StoreQueryResponse, 'messages' | 'paginationCursor'> = { messages: [] }
  ): Uint8Array => encodeStoreQueryResponse({ requestId, statusCode, statusDesc, ...page })
  if (archive === undefined) {
    return answer(503, 'SERVICE_UNAVAILABLE: no sync session')
  }
  if (messageHashes.length === 0 || messageHashes.some(({ length }) => length !== 32)) {
    return answer(400, 'BAD_REQUEST: only lookups by message hash')
  }
  const found = (await archive.get(messageHashes)).filter((message) => message !== undefined)
  const rows = found.sort(compareMessages)
  if (!paginationForward) {
    rows.reverse()
  }
  const first = rows.findIndex(({ messageHash }) => isSame(messageHash, cursor)) + 1
  if (cursor !== undefined && first === 0) {
    return answer(400, 'BAD_REQUEST: unknown cursor')
  }
  const limit = Number(request.paginationLimit ?? 0n) || DEFAULT_PAGE_MESSAGES
  const { messages, last } = encodePage(
    rows.slice(first, first + Math.min(limit, MAX_PAGE_MESSAGES)),
    request.includeData
  )
  return answer(200, 'OK', {
    messages: paginationForward ? messages : messages.reverse(),
    paginationCursor: last === rows.at(-1) ? undefined : last?.messageHash
  })
}

/** Encodes as many messages as fit into a frame, and at least one. `last` is the last of them. */
function encodePage(
  rows: readonly StoredMessage[],
  includeData: boolean
): { readonly messages: Uint8Array<ArrayBuffer>[]; readonly last: StoredMessage | undefined } {
  const messages: Uint8Array<ArrayBuffer>[] = []
  let last: StoredMessage | undefined
  let sizeBytes = 0
  for (const row of rows) {
    const { messageHash, pubsubTopic } = row
    const data = includeData ? { message: encodeWakuMessage(row), pubsubTopic } : {}
    const entry = encodeWakuMessageKeyValue({ messageHash, ...data })
    sizeBytes += entry.length
    if (sizeBytes > MAX_PAGE_BYTES && messages.length > 0) {
      break
    }
    messages.push(entry)
    last = row
  }
  return { messages, last }
}
