// Uses the types of ReliableChannel as OpChan does. It compiles with @waku/sdk and with ours.
import {
  type IDecodedMessage,
  type LightNode,
  ReliableChannel,
  type ReliableChannelEvent,
  type ReliableChannelEvents,
  type ReliableChannelOptions
} from '@waku/sdk'

export async function join(
  node: LightNode,
  options: ReliableChannelOptions,
  show: (type: ReliableChannelEvent, payload: Uint8Array) => void
): Promise<ReliableChannel<IDecodedMessage>> {
  const topic = { contentTopic: '/a/1/b/c' }
  const [encoder, decoder] = [node.createEncoder(topic), node.createDecoder(topic)]
  const channel = await ReliableChannel.create(node, 'room', 'me', encoder, decoder, options)
  channel.addEventListener('message-received', (event: ReliableChannelEvents['message-received']) =>
    show(event.type, event.detail.payload)
  )
  // @ts-expect-error -- fails only if the types of SDS are found
  channel.messageChannel.channelId satisfies number
  return channel
}
