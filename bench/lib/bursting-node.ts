// Runs a service node that pushes COUNT messages, as fast as the client takes them, to whoever subscribes: `bursting-node.ts COUNT`.
// Sends its address to its parent process.
import { lpStream } from '@libp2p/utils'
import {
  decodeFilterSubscribeRequest,
  encodeFilterSubscribeResponse,
  encodeMessagePush,
  encodeWakuMessage,
  FILTER_PUSH_PROTOCOL,
  FILTER_SUBSCRIBE_PROTOCOL
} from 'waku-light/wire'
import { ReferenceNode } from '../../service-node/test/reference-node/reference-node.ts'

const PAYLOAD_BYTES = 300

const count = Number(process.argv[2])
const node = await ReferenceNode.start({
  clusterId: 66,
  shards: [0, 1, 2, 3, 4, 5, 6, 7],
  services: ['light-push', 'store']
})
await node.libp2p.handle(FILTER_SUBSCRIBE_PROTOCOL, async (stream, connection) => {
  const frames = lpStream(stream)
  const request = decodeFilterSubscribeRequest((await frames.read()).subarray())
  const { requestId, type, pubsubTopic, contentTopics } = request
  await frames.write(encodeFilterSubscribeResponse({ requestId, statusCode: 200 }))
  await stream.close()
  if (type === 'subscribe') {
    const pushes = lpStream(await connection.newStream(FILTER_PUSH_PROTOCOL))
    for (let index = 0; index < count; index++) {
      const message = encodeWakuMessage({
        contentTopic: contentTopics[0] ?? '',
        payload: crypto.getRandomValues(new Uint8Array(PAYLOAD_BYTES)),
        timestamp: BigInt(Date.now()) * 1_000_000n
      })
      await pushes.write(encodeMessagePush({ message, pubsubTopic }))
    }
  }
})
process.on('disconnect', () => process.exit())
process.send?.(node.address)
