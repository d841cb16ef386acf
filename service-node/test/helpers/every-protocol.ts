import type { WakuMessage } from 'waku-light/message'
import {
  decodeHistoryResponse,
  decodeHistoryResponseBeta2,
  decodeLegacyPushResponse,
  decodeWakuMessage,
  decodeWakuMessageKeyValue,
  encodeHistoryQuery,
  encodeHistoryQueryBeta2,
  encodeLegacyPushRequest,
  LIGHT_PUSH_2_PROTOCOL,
  STORE_BETA2_PROTOCOL,
  STORE_BETA4_PROTOCOL
} from 'waku-light/wire'
import type { Client } from './client.ts'
import { TOPIC } from './messages.ts'
import { query } from './store.ts'

type Bytes = Uint8Array<ArrayBuffer>

/** Pushes by light push 2, and returns the text of the response. */
export async function push2(
  client: Client,
  address: string | undefined,
  message: Bytes
): Promise<string | undefined> {
  const body = encodeLegacyPushRequest({ requestId: 'r', pubsubTopic: TOPIC, message })
  return decodeLegacyPushResponse(await client.request(address, LIGHT_PUSH_2_PROTOCOL, body)).info
}

export interface PageRequest {
  readonly contentTopics?: string[]
  readonly cursor?: Bytes | undefined
  readonly forward?: boolean
}

/** A page of up to two messages, or the error of the protocol. */
export interface StorePage {
  readonly error?: number | 'reset' | undefined
  readonly messages: WakuMessage[]
  readonly cursor?: Bytes | undefined
}

type ReadPage = (
  client: Client,
  address: string | undefined,
  request?: PageRequest
) => Promise<StorePage>

/** Reads a page in each store protocol. */
export const STORES: Record<'v3' | 'beta4' | 'beta2', ReadPage> = {
  async v3(client, address, { contentTopics = [], cursor, forward = true } = {}) {
    const page = await query(client, address, {
      contentTopics,
      paginationCursor: cursor,
      paginationForward: forward,
      paginationLimit: 2n
    })
    return {
      error: page.statusCode === 200 ? undefined : page.statusCode,
      messages: page.messages.map((row) =>
        decodeWakuMessage(decodeWakuMessageKeyValue(row).message!)
      ),
      cursor: page.paginationCursor
    }
  },
  async beta4(client, address, { contentTopics = [], cursor, forward = true } = {}) {
    const body = encodeHistoryQuery({
      requestId: 'q',
      contentTopics,
      cursor,
      forward,
      pageSize: 2n
    })
    const page = decodeHistoryResponse(await client.request(address, STORE_BETA4_PROTOCOL, body))
    return {
      error: page.error || undefined,
      messages: page.messages.map(decodeWakuMessage),
      cursor: page.cursor
    }
  },
  async beta2(client, address, { contentTopics: topics = [], cursor, forward = true } = {}) {
    const body = encodeHistoryQueryBeta2({ requestId: 'q', topics, cursor, forward, pageSize: 2n })
    const answer = await client.request(address, STORE_BETA2_PROTOCOL, body).catch(() => undefined)
    if (answer === undefined) {
      return { error: 'reset', messages: [] }
    }
    const { messages, pagingInfo } = decodeHistoryResponseBeta2(answer)
    return {
      messages: messages.map(decodeWakuMessage),
      cursor: messages.length > 0 ? pagingInfo?.cursor : undefined
    }
  }
}
