import { lpStream } from '@libp2p/utils'
import {
  decodeFilterSubscribeRequest,
  decodeLightPushRequest,
  decodeStoreQueryRequest,
  encodeFilterSubscribeResponse,
  encodeLightPushResponse,
  encodeStoreQueryResponse,
  FILTER_SUBSCRIBE_PROTOCOL,
  LIGHT_PUSH_3_PROTOCOL,
  STORE_QUERY_3_PROTOCOL,
  type StoreQueryRequest,
  type StoreQueryResponse
} from 'waku-light/wire'
import { startScriptedNode } from '../node/helpers/scripted-node.ts'
import { onCleanUp } from './command.ts'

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
