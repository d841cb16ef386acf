import type { Connection, Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { expect } from 'chai'
import type { StoredMessage } from 'waku-light'
import { FilterClient, type FilterProgress } from 'waku-light/filter'
import type { LightNode } from 'waku-light/node'
import {
  decodeFilterSubscribeRequest,
  encodeFilterSubscribeResponse,
  FILTER_PUSH_PROTOCOL,
  FILTER_SUBSCRIBE_PROTOCOL
} from 'waku-light/wire'
import { isLong } from '../../helpers/property.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { closeLightNodes, startLightNode } from '../../node/helpers/light-node.ts'
import {
  type ScriptedNode,
  startScriptedNode,
  stopScriptedNodes
} from '../../node/helpers/scripted-node.ts'
import { encodePushFrame } from './scripted-nodes.ts'

const CONTENT_TOPIC = '/chat/1/lobby/proto'
const PUBSUB_TOPIC = '/waku/2/rs/1/0'

/** What a hostile node does with a push stream. */
const ATTACKS: readonly ((stream: Stream) => void)[] = [
  (stream) => stream.send(Uint8Array.of(5, 1, 2, 3, 4, 5)), // a frame that does not decode
  (stream) => stream.send(Uint8Array.of(0xff, 0xff, 0xff, 0x7f)), // a frame of 256 MiB
  (stream) => stream.send(makePush(0, '/chat/1/other/proto')),
  (stream) => stream.abort(new Error('reset')),
  () => undefined // left open
]

const CLOSED_TOPIC = '/chat/1/closed/proto'

/** What a hostile node does for as long as the test runs, and the event that reports it. */
const MISBEHAVIOUR: Readonly<
  Record<string, readonly [FilterProgress['type'], (connection: Connection) => Promise<void>]>
> = {
  'resets every stream': [
    'filter:push-rejected',
    async (connection) => {
      const stream = await openPushStream(connection)
      stream.send(makePush(0).subarray(0, 100))
      stream.abort(new Error('reset'))
    }
  ],
  'sends random bytes': [
    'filter:push-rejected',
    async (connection) => {
      const stream = await openPushStream(connection)
      stream.send(crypto.getRandomValues(new Uint8Array(60_000)))
    }
  ],
  'sends one message after another of a topic that was just closed': [
    'filter:node-failed',
    async (connection) => {
      const stream = await openPushStream(connection)
      for (let index = 0; index < 1_000; index++) {
        stream.send(makePush(index, CLOSED_TOPIC, 10))
      }
    }
  ],
  'never finishes a message': [
    'filter:node-failed',
    async (connection) => {
      const stream = await openPushStream(connection)
      for (const byte of makePush(0).subarray(0, 100)) {
        stream.send(Uint8Array.of(byte))
        await new Promise((resolve) => setTimeout(resolve))
      }
    }
  ]
}

describe('FilterClient, with hostile nodes', () => {
  afterEach(async () => {
    await closeLightNodes()
    await stopScriptedNodes()
  })

  it('receives 300 messages of one node while another one opens hundreds of bad streams [FI-12] [FI-14] [slow]', async () => {
    const [good, bad] = await Promise.all([startFilterNode(), startFilterNode()])
    const node = await startLightNode([good.address, bad.address])
    const received: StoredMessage[] = []
    const rejected = new Set<string>()
    const subscription = await new FilterClient(node).subscribe(
      { contentTopics: [CONTENT_TOPIC], pubsubTopic: PUBSUB_TOPIC },
      (message) => {
        received.push(message)
        block(1)
      },
      {
        onProgress: ({ type, detail }) =>
          type === 'filter:push-rejected' && rejected.add(detail.peerId)
      }
    )
    await waitFor('both nodes push', () => subscription.state.peerIds.length === 2)

    const attacks = attack(connectionOf(bad))
    const stream = await openPushStream(connectionOf(good))
    let answerBytes = 0
    stream.addEventListener('message', ({ data }) => {
      answerBytes += data.byteLength
    })
    for (let index = 0; index < 300; index++) {
      if (!stream.send(makePush(index))) {
        await stream.onDrain()
      }
    }
    await waitFor('all messages are received', () => received.length === 300)
    await attacks
    expect(received.map(({ payload }) => payload[0]! + 256 * payload[1]!)).to.deep.equal(
      Array.from({ length: 300 }, (_, index) => index)
    )
    expect([...rejected]).to.deep.equal([bad.peerId])
    expect(answerBytes).to.equal(0)
    expect(subscription.state.peerIds).to.include(good.peerId)

    await subscription.close()
    await waitFor('no push stream is left', () =>
      [good, bad].every((peer) =>
        peer.libp2p
          .getConnections()
          .every(({ streams }) =>
            streams.every(({ protocol }) => protocol !== FILTER_PUSH_PROTOCOL)
          )
      )
    )
  })

  it('holds back a node that pushes faster than the listener takes the messages [FI-12] [slow]', async () => {
    const count = isLong ? 150 : 80
    const far = await startFilterNode()
    const node = await startLightNode([far.address])
    let sentBytes = 0
    let receivedBytes = 0
    let maxUnreadBytes = 0
    const subscription = await new FilterClient(node).subscribe(
      { contentTopics: [CONTENT_TOPIC], pubsubTopic: PUBSUB_TOPIC },
      ({ payload }) => {
        block(2)
        receivedBytes += payload.length
        maxUnreadBytes = Math.max(
          maxUnreadBytes,
          sentBytes - stream.writeBufferLength - receivedBytes
        )
      }
    )
    const stream = await openPushStream(connectionOf(far))
    for (let index = 0; index < count; index++) {
      const push = makePush(index, CONTENT_TOPIC, 100_000)
      sentBytes += push.length
      if (!stream.send(push)) {
        await stream.onDrain()
      }
    }
    await waitFor('all messages are received', () => receivedBytes === count * 100_000)
    expect(maxUnreadBytes).to.be.below(4_000_000)
    await subscription.close()
  })

  it('closes the streams of a node beyond the first 512, and keeps receiving from another one [FI-14] [slow]', async () => {
    const [good, bad] = await Promise.all([startFilterNode(), startFilterNode()])
    const node = await startLightNode([good.address, bad.address])
    const received: StoredMessage[] = []
    const subscription = await new FilterClient(node).subscribe(
      { contentTopics: [CONTENT_TOPIC], pubsubTopic: PUBSUB_TOPIC },
      (message) => received.push(message)
    )
    await waitFor('both nodes push', () => subscription.state.peerIds.length === 2)
    const connection = connectionOf(bad)
    await Promise.allSettled(
      Array.from({ length: isLong ? 900 : 550 }, () => openPushStream(connection))
    )
    await waitFor('the other streams are closed', () => pushStreamsOf(node).length <= 512)
    expect(pushStreamsOf(node)).to.not.have.length(0)
    const stream = await openPushStream(connectionOf(good))
    stream.send(makePush(1))
    await waitFor('the message is received', () => received.length === 1)
    await subscription.close()
  })

  for (const [what, [event, misbehave]] of Object.entries(MISBEHAVIOUR)) {
    it(`reports a node that ${what}, and keeps receiving from another one [FI-14]`, async () => {
      const [good, bad] = await Promise.all([startFilterNode(), startFilterNode()])
      const node = await startLightNode([good.address, bad.address])
      let nowMs = Date.now()
      const client = new FilterClient(node, { platform: { now: () => nowMs } })
      const received: number[] = []
      const reported = new Set<string>()
      const pubsubTopic = PUBSUB_TOPIC
      const subscription = await client.subscribe(
        { contentTopics: [CONTENT_TOPIC], pubsubTopic },
        ({ payload }) => received.push(payload[0] as number),
        { onProgress: ({ type, detail }) => reported.add(`${type} ${detail.peerId}`) }
      )
      const late: StoredMessage[] = []
      const closed = await client.subscribe(
        { contentTopics: [CLOSED_TOPIC], pubsubTopic },
        (message) => late.push(message)
      )
      await waitFor('both nodes push', () => closed.state.peerIds.length === 2)
      await closed.close()

      const stream = await openPushStream(connectionOf(good))
      let count = 0
      while (!reported.has(`${event} ${bad.peerId}`)) {
        await misbehave(connectionOf(bad)).catch(() => undefined) // the light node refuses some streams
        nowMs += 10_000
        stream.send(makePush(count++, CONTENT_TOPIC, 2, nowMs))
        await waitFor('the message is received', () => received.length === count)
      }
      expect(received).to.deep.equal(received.map((_, index) => index))
      expect(late).to.deep.equal([])
      expect(
        [...reported].filter((text) => !/subscribed/.test(text) && text.includes(good.peerId))
      ).to.deep.equal([])
      await subscription.close()
    })
  }

  it('receives 300 messages on a stream each, which the node leaves open [FI-12] [slow]', async () => {
    const far = await startFilterNode()
    const node = await startLightNode([far.address])
    const received: StoredMessage[] = []
    const subscription = await new FilterClient(node).subscribe(
      { contentTopics: [CONTENT_TOPIC], pubsubTopic: PUBSUB_TOPIC },
      (message) => received.push(message)
    )
    await Promise.all(
      Array.from({ length: 300 }, async (_, index) => {
        const stream = await openPushStream(connectionOf(far))
        stream.send(makePush(index))
      })
    )
    await waitFor('all messages are received', () => received.length === 300)
    await subscription.close()
  })
})

/** A node that accepts all filter requests. */
async function startFilterNode(): Promise<ScriptedNode> {
  const node = await startScriptedNode()
  await node.libp2p.handle(FILTER_SUBSCRIBE_PROTOCOL, async (stream) => {
    const frames = lpStream(stream)
    const { requestId } = decodeFilterSubscribeRequest((await frames.read()).subarray())
    await frames.write(encodeFilterSubscribeResponse({ requestId, statusCode: 200 }))
    await stream.close()
  })
  return node
}

function connectionOf(node: ScriptedNode): Connection {
  const [connection] = node.libp2p.getConnections()
  if (connection === undefined) {
    throw new Error('the light node is not connected')
  }
  return connection
}

function pushStreamsOf(node: LightNode): readonly Stream[] {
  return node.streamHost
    .getConnections()
    .flatMap(({ streams }) => streams)
    .filter(({ protocol, status }) => protocol === FILTER_PUSH_PROTOCOL && status === 'open')
}

function openPushStream(connection: Connection): Promise<Stream> {
  return connection.newStream(FILTER_PUSH_PROTOCOL, { maxOutboundStreams: 2_000 })
}

/** Keeps the thread busy, as a slow listener does. */
function block(ms: number): void {
  for (const end = performance.now() + ms; performance.now() < end;) {
    // busy
  }
}

function makePush(
  index: number,
  contentTopic = CONTENT_TOPIC,
  payloadBytes = 1_000,
  sentMs = index / 1e6
): Uint8Array {
  const payload = new Uint8Array(payloadBytes)
  payload.set([index & 0xff, index >> 8])
  const timestamp = BigInt(Math.round(sentMs * 1e6))
  return encodePushFrame({ payload, contentTopic, timestamp }, PUBSUB_TOPIC)
}

/** Opens hundreds of streams, fifty at a time. */
async function attack(connection: Connection): Promise<void> {
  for (let batch = 0; batch < (isLong ? 20 : 5); batch++) {
    await Promise.all(
      Array.from({ length: 50 }, async (_, index) => {
        const stream = await openPushStream(connection)
        ATTACKS[index % ATTACKS.length]?.(stream)
      })
    ).catch(() => undefined) // the light node refuses some
  }
}
