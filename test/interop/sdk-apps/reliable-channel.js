import {
  bytesToUtf8,
  createLightNode,
  ReliableChannel,
  ReliableChannelEvent,
  utf8ToBytes
} from '@waku/sdk'

const node = await createLightNode({ defaultBootstrap: true })
if (nick === 'late') {
  await node.waitForPeers()
  await new Promise((resolve) => setTimeout(resolve, 500))
}
const topic = { contentTopic: '/app/1/room/plain' }
const channel = await ReliableChannel.create(
  node,
  'room',
  nick,
  node.createEncoder(topic),
  node.createDecoder(topic),
  { retryIntervalMs: 0, syncMinIntervalMs: 0 } // so that each message is published once
)
channel.addEventListener(ReliableChannelEvent.MessageReceived, ({ detail }) =>
  seen.push(bytesToUtf8(detail.payload))
)
channel.addEventListener(ReliableChannelEvent.MessageAcknowledged, () => {
  globalThis.isAcknowledged = true
})
globalThis.send = (text) => channel.send(utf8ToBytes(text))
