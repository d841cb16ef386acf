import { lpStream } from '@libp2p/utils'
import { messageHash, toHex } from 'waku-light/message'
import {
  decodeFilterSubscribeRequest,
  decodeLightPushRequest,
  decodeStoreQueryRequest,
  decodeWakuMessage,
  encodeFilterSubscribeResponse,
  encodeLightPushResponse,
  encodeStoreQueryResponse,
  encodeWakuMessage,
  encodeWakuMessageKeyValue,
  FILTER_SUBSCRIBE_PROTOCOL,
  LIGHT_PUSH_3_PROTOCOL,
  STORE_QUERY_3_PROTOCOL,
  type StoreQueryRequest,
  type StoreQueryResponse
} from 'waku-light/wire'
import { startScriptedNode } from '../node/helpers/scripted-node.ts'
import { onCleanUp, TOPIC } from './command.ts'

/** Starts a node of cluster 66 that answers every request with one status, apart from the queries that `query` answers. */
export async function startAnswering(
  status: { statusCode: number; statusDesc: string },
  query?: (request: StoreQueryRequest) => Partial<StoreQueryResponse>
): Promise<string> {
  const node = await startScriptedNode({ clusterId: 66, shards: [0] })
  onCleanUp(() => node.stop())
  const answers: Record<string, (bytes: Uint8Array) => Uint8Array> = {
    [LIGHT_PUSH_3_PROTOCOL]: (bytes) =>
      encodeLightPushResponse({ requestId: decodeLightPushRequest(bytes).requestId, ...status }),
    [FILTER_SUBSCRIBE_PROTOCOL]: (bytes) =>
      encodeFilterSubscribeResponse({
        requestId: decodeFilterSubscribeRequest(bytes, 100).requestId,
        ...status
      }),
    [STORE_QUERY_3_PROTOCOL]: (bytes) => {
      const request = decodeStoreQueryRequest(bytes, 100)
      return encodeStoreQueryResponse({
        requestId: request.requestId,
        messages: [],
        ...status,
        ...query?.(request)
      })
    }
  }
  for (const [protocol, answer] of Object.entries(answers)) {
    await node.libp2p.handle(protocol, async (stream) => {
      const frames = lpStream(stream)
      await frames.write(answer((await frames.read()).subarray()))
      await stream.close()
    })
  }
  return node.address
}

/** Starts a node with an empty store that drops every push of its first message without an answer, and accepts all others. */
export async function startLosingFirstMessage() {
  const node = await startScriptedNode({ clusterId: 66, shards: [0] })
  onCleanUp(() => node.stop())
  const timestamps = new Set<bigint | undefined>()
  await node.libp2p.handle(LIGHT_PUSH_3_PROTOCOL, async (stream) => {
    const frames = lpStream(stream)
    const { requestId, message } = decodeLightPushRequest((await frames.read()).subarray())
    if (timestamps.add(decodeWakuMessage(message).timestamp).size > 1) {
      await frames.write(encodeLightPushResponse({ requestId, statusCode: 200, relayPeerCount: 1 }))
    }
    await stream.close()
  })
  await node.libp2p.handle(STORE_QUERY_3_PROTOCOL, async (stream) => {
    const frames = lpStream(stream)
    const { requestId } = decodeStoreQueryRequest((await frames.read()).subarray(), 100)
    await frames.write(encodeStoreQueryResponse({ requestId, statusCode: 200, messages: [] }))
    await stream.close()
  })
  return { address: node.address, timestamps }
}

/** Starts a store node with messages of 300 bytes. It is ready long before a database would be filled. It ignores all criteria. */
export async function startWithHistory(count: number, spacingNs: bigint): Promise<string> {
  const pubsubTopic = '/waku/2/rs/66/0'
  const first = BigInt(Date.now()) * 1_000_000n
  const entries = Array.from({ length: count }, (_, index) => {
    const payload = Buffer.alloc(300, `${index} `)
    const message = { contentTopic: TOPIC, payload, timestamp: first + BigInt(index) * spacingNs }
    const hash = messageHash(pubsubTopic, message)
    const entry = { messageHash: hash, pubsubTopic, message: encodeWakuMessage(message) }
    return { hash, bytes: encodeWakuMessageKeyValue(entry) }
  })
  if (spacingNs === 0n) {
    entries.sort((a, b) => Buffer.compare(a.hash, b.hash))
  }
  const indexes = new Map(entries.map(({ hash }, index) => [toHex(hash), index]))
  return await startAnswering({ statusCode: 200, statusDesc: '' }, (request) => {
    const { paginationCursor, paginationForward } = request
    const cursor = paginationCursor && indexes.get(toHex(paginationCursor))
    const [from, to] = paginationForward
      ? [(cursor ?? -1) + 1, (cursor ?? -1) + 101]
      : [(cursor ?? count) - 100, cursor ?? count]
    const page = entries.slice(Math.max(from, 0), to)
    const next = paginationForward ? to < count && page.at(-1) : from > 0 && page[0]
    return {
      messages: page.map(({ bytes }) => bytes),
      ...(next && { paginationCursor: next.hash })
    }
  })
}
