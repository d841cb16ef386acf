import type { Connection, Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import type { WakuMessage } from 'waku-light/message'
import {
  decodeFilterSubscribeResponse,
  decodeMessagePush,
  decodeWakuMessage,
  encodeFilterSubscribeRequest,
  FILTER_PUSH_PROTOCOL,
  FILTER_SUBSCRIBE_PROTOCOL,
  type FilterSubscribeRequest,
  type FilterSubscribeResponse
} from 'waku-light/wire'
import type { Client } from './client.ts'
import { CONTENT_TOPIC, TOPIC } from './messages.ts'

/** Sends a filter request. By default it subscribes to `CONTENT_TOPIC`. */
export async function askFilter(
  client: Client,
  address: string | undefined,
  request: Partial<FilterSubscribeRequest> = {}
): Promise<FilterSubscribeResponse> {
  const type = request.type ?? 'subscribe'
  const criteria = { pubsubTopic: TOPIC, contentTopics: [CONTENT_TOPIC] }
  const body = encodeFilterSubscribeRequest({
    requestId: 'f1',
    type,
    ...(type === 'subscribe' || type === 'unsubscribe' ? criteria : { contentTopics: [] }),
    ...request
  })
  return decodeFilterSubscribeResponse(
    await client.request(address, FILTER_SUBSCRIBE_PROTOCOL, body)
  )
}

/** The pushes that a subscriber received. */
export interface Pushes {
  readonly messages: WakuMessage[]
  readonly texts: string[]
  readonly pubsubTopics: (string | undefined)[]
  readonly streams: Stream[]
}

/**
 * Accepts pushes, and reads each stream to its end by default.
 *
 * @param read - replaces the default reader; `next` reads one frame
 */
export async function takePushes(
  client: Client,
  read: (
    next: () => Promise<void>,
    stream: Stream,
    connection: Connection
  ) => Promise<void> = readAll
): Promise<Pushes> {
  const pushes: Pushes = { messages: [], texts: [], pubsubTopics: [], streams: [] }
  await client.libp2p.handle(
    FILTER_PUSH_PROTOCOL,
    async (stream, connection) => {
      pushes.streams.push(stream)
      const frames = lpStream(stream)
      const next = async (): Promise<void> => {
        const { message, pubsubTopic } = decodeMessagePush((await frames.read()).subarray())
        const decoded = decodeWakuMessage(message)
        pushes.messages.push(decoded)
        pushes.pubsubTopics.push(pubsubTopic)
        pushes.texts.push(new TextDecoder().decode(decoded.payload))
      }
      await read(next, stream, connection).catch(() => undefined)
    },
    { maxInboundStreams: 1000 }
  )
  return pushes
}

async function readAll(next: () => Promise<void>): Promise<void> {
  for (;;) {
    await next()
  }
}
