import { setImmediate } from 'node:timers/promises'
import type { Connection, PeerId, Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { expect } from 'chai'
import { decodeMessagePush, decodeWakuMessage, FILTER_PUSH_PROTOCOL } from 'waku-light/wire'
import { isLong } from '../../test/helpers/property.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import {
  closeMemoryConnections,
  connectInMemory
} from '../../test/node/helpers/memory-connection.ts'
import { toArchivedMessage } from '../src/archive/archived-message.ts'
import { FilterSubscriptions } from '../src/filter/subscriptions.ts'
import { DEFAULT_OPTIONS } from '../src/options.ts'
import { CONTENT_TOPIC, encodeMessage, TOPIC } from './helpers/messages.ts'

const SUBSCRIBERS = isLong ? 2_000 : 200
const MESSAGES = 2

describe('FilterSubscriptions', () => {
  afterEach(closeMemoryConnections)

  it('pushes each message to many subscribers without blocking the event loop [FI-5] [long]', async () => {
    let pushed = 0
    let streams = 0
    const connections = new Map<string, Connection>()
    const subscriptions = new FilterSubscriptions({
      limits: { ...DEFAULT_OPTIONS.filter, maxSubscribers: SUBSCRIBERS },
      idleTimeoutMs: DEFAULT_OPTIONS.idleTimeoutMs,
      nowMs: () => 0,
      connectionTo: (peer) => connections.get(peer.toString()),
      onPushed: () => pushed++,
      onDropped: (reason) => expect.fail(reason)
    })
    const received = Array.from({ length: SUBSCRIBERS }, (): string[] => [])
    for (const [index, texts] of received.entries()) {
      const peer = { toString: () => `peer-${index}` } as PeerId
      const read = async (stream: Stream): Promise<void> => {
        streams++
        for (const frames = lpStream(stream); ;) {
          const { message } = decodeMessagePush((await frames.read()).subarray())
          texts.push(new TextDecoder().decode(decodeWakuMessage(message).payload))
        }
      }
      const { connection } = connectInMemory(read, [FILTER_PUSH_PROTOCOL])
      connections.set(peer.toString(), connection)
      expect(subscriptions.subscribe(peer, TOPIC, [CONTENT_TOPIC])).to.equal('subscribed')
    }
    await waitFor('the streams', () => streams === SUBSCRIBERS)
    await setImmediate()
    const sent = Array.from({ length: MESSAGES }, (_, index) => `message ${index}`)
    for (const [index, text] of sent.entries()) {
      const encoded = encodeMessage({ payload: new TextEncoder().encode(text) })
      subscriptions.push(toArchivedMessage(TOPIC, decodeWakuMessage(encoded), encoded, 0n))
      await setImmediate()
      expect(pushed).to.be.lessThan((index + 1) * SUBSCRIBERS)
      const isComplete = () => received.every((texts) => texts.length > index)
      await waitFor('the message at every subscriber', isComplete)
    }
    expect(new Set(received.map((texts) => texts.join()))).to.deep.equal(new Set([sent.join()]))
    subscriptions.close()
  })

  it('opens the stream ahead, and repeats a push if the connection is found dead 80 s later', async () => {
    let [nowMs, streams, frames] = [0, 0, 0]
    const connect = (): Connection =>
      connectInMemory(
        async (stream) => {
          streams++
          await lpStream(stream).read()
          frames++
        },
        [FILTER_PUSH_PROTOCOL]
      ).connection
    let connection = connect()
    const subscriptions = new FilterSubscriptions({
      limits: DEFAULT_OPTIONS.filter,
      idleTimeoutMs: 80_000,
      nowMs: () => nowMs,
      connectionTo: () => connection,
      onPushed() {},
      onDropped: (reason) => expect.fail(reason)
    })
    const peer = { toString: () => 'peer' } as PeerId
    subscriptions.subscribe(peer, TOPIC, [CONTENT_TOPIC])
    await waitFor('the stream', () => streams === 1)
    const encoded = encodeMessage()
    subscriptions.push(toArchivedMessage(TOPIC, decodeWakuMessage(encoded), encoded, 0n))
    await waitFor('the push', () => frames === 1)
    nowMs += 80_000
    connection = connect()
    subscriptions.refresh(peer)
    await waitFor('the repetition', () => frames === 2)
    expect(streams).to.equal(2)
    subscriptions.close()
  })
})
