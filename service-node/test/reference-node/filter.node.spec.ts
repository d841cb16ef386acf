import { yamux } from '@chainsafe/libp2p-yamux'
import { expect } from 'chai'
import { FILTER_PUSH_PROTOCOL } from 'waku-light/wire'
import { waitFor } from '../../../test/helpers/wait-for.ts'
import { askFilter, takePushes } from '../helpers/filter.ts'
import { CLUSTER, CONTENT_TOPIC, encodeMessage, TOPIC } from '../helpers/messages.ts'
import { Resources } from '../helpers/resources.ts'
import { ReferenceNode } from './reference-node.ts'
import type { Release } from './releases.ts'

/** A muxer whose flow-control windows do not grow. */
const FIXED_WINDOWS = yamux({ streamOptions: { maxStreamWindowSize: 256 * 1024 } })

describe('filter at the scripted reference node [slow]', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  /** Starts a node whose clock stands still, and a client that has subscribed at it. */
  const start = async (release?: Release) => {
    const clock = { nowMs: 0 }
    const now = (): number => clock.nowMs
    const node = await ReferenceNode.start({ clusterId: CLUSTER, shards: [0], release, now })
    resources.add(() => node.stop())
    const client = await resources.client({ clusterId: CLUSTER, muxers: [FIXED_WINDOWS] })
    const received = await takePushes(client)
    const ask = async (request?: Parameters<typeof askFilter>[2]): Promise<number> =>
      (await askFilter(client, node.address, request)).statusCode
    await ask()
    const [connection] = node.libp2p.getConnections()
    await waitFor('the end of identify and metadata', () => connection!.streams.length === 0)
    const counts = { pushed: 0 }
    const publish = (count: number, bytes = 1): void => {
      for (let index = 0; index < count; index++) {
        const message = encodeMessage({ payload: new Uint8Array(bytes) })
        node.filter.push(TOPIC, CONTENT_TOPIC, message, () => counts.pushed++)
      }
    }
    const untilReceived = (count: number) =>
      waitFor(`${count} pushes`, () => received.messages.length >= count)
    return { clock, connection: connection!, counts, received, ask, publish, untilReceived }
  }

  const makeTopics = (count: number, first = 0): string[] =>
    Array.from({ length: count }, (_, index) => `/app/1/${first + index}/proto`)

  it('sends a burst on one stream, without waiting for its negotiation', async () => {
    const { counts, received, publish, untilReceived } = await start()
    publish(600)
    await new Promise(process.nextTick)
    expect([counts.pushed, received.streams.length]).to.deep.equal([600, 0])
    await untilReceived(600)
    expect(received.streams).to.have.length(1)
  })

  it('waits with a push that does not fit into the window', async () => {
    const { counts, publish, untilReceived } = await start()
    publish(1)
    await untilReceived(1)
    publish(2, 150_000)
    expect(counts.pushed).to.equal(2)
    await waitFor('the window', () => counts.pushed === 3)
  })

  it('before 0.41, opens a stream for each push until one is negotiated, and then no more', async () => {
    const { received, publish, untilReceived } = await start('0.40')
    publish(100)
    await untilReceived(100)
    publish(100)
    await untilReceived(200)
    expect(received.streams).to.have.length(100)
  })

  it('does not use a stream that the client has closed', async () => {
    const { received, ask, publish, untilReceived } = await start()
    publish(1)
    await untilReceived(1)
    await received.streams[0]!.close()
    await ask({ type: 'ping' })
    publish(1)
    await untilReceived(2)
    expect(received.streams).to.have.length(2)
  })

  it('resets requests while 256 streams are open', async () => {
    const { connection, ask, publish, untilReceived } = await start('0.40')
    publish(256)
    await untilReceived(256)
    expect(await ask({ type: 'ping' }).catch(() => 'reset')).to.equal('reset')
    expect(connection.status).to.equal('open')
  })

  it('before 0.41, closes the connection when a push needs more than 256 streams', async () => {
    const { connection, publish } = await start('0.40')
    publish(257)
    await waitFor('the end of the connection', () => connection.status !== 'open')
  })

  it('drops a push that has waited for 20 s', async () => {
    const { clock, received, publish, untilReceived } = await start()
    publish(1)
    await untilReceived(1)
    publish(2, 150_000) // more than the window
    publish(1, 2)
    clock.nowMs += 1
    publish(1, 3)
    clock.nowMs += 19_999
    await untilReceived(4)
    const lengths = received.messages.map(({ payload }) => payload.length)
    expect(lengths).to.deep.equal([1, 150_000, 150_000, 3])
  })

  it('resets a stream whose queue exceeds a window, and opens another one', async () => {
    const { connection, received, publish, untilReceived } = await start()
    publish(1)
    await untilReceived(1)
    const stream = connection.streams.find(({ protocol }) => protocol === FILTER_PUSH_PROTOCOL)
    publish(10, 50_000) // five fit into the window
    expect(stream?.status).to.equal('open')
    publish(1, 50_000)
    expect(stream?.status).to.equal('aborted')
    publish(1, 2)
    await waitFor('the last push', () => received.messages.at(-1)?.payload.length === 2)
    expect(received.streams).to.have.length(2)
  })

  it('answers 100 requests of a peer a second', async () => {
    const { clock, ask } = await start()
    for (let count = 1; count < 100; count++) {
      expect(await ask({ type: 'ping' })).to.equal(200)
    }
    expect(await ask({ type: 'ping' })).to.equal(429)
    clock.nowMs += 10
    expect([await ask({ type: 'ping' }), await ask({ type: 'ping' })]).to.deep.equal([200, 429])
  })

  it('takes 100 topics a request and 1,000 a peer, and counts repeated ones as new', async () => {
    const { ask } = await start()
    expect(await ask({ contentTopics: [] })).to.equal(400)
    expect(await ask({ contentTopics: makeTopics(101) })).to.equal(400)
    for (let first = 0; first < 900; first += 100) {
      expect(await ask({ contentTopics: makeTopics(100, first) })).to.equal(200)
    }
    expect(await ask({ contentTopics: makeTopics(100) })).to.equal(503)
    expect(await ask({ contentTopics: makeTopics(99, 900) })).to.equal(200)
  })

  it('unsubscribes from the topics that a peer has, and answers 404 only if it has none', async () => {
    const { ask } = await start()
    const request = {
      type: 'unsubscribe',
      contentTopics: [...makeTopics(1), CONTENT_TOPIC]
    } as const
    expect([await ask(request), await ask(request)]).to.deep.equal([200, 404])
  })

  it('forgets a subscription five minutes after the last request', async () => {
    const { clock, received, ask, publish, untilReceived } = await start()
    clock.nowMs += 300_000
    expect(await ask({ type: 'ping' })).to.equal(200)
    clock.nowMs += 300_000
    publish(1)
    await untilReceived(1)
    clock.nowMs += 1
    publish(1)
    expect(await ask({ type: 'ping' })).to.equal(404)
    expect(received.messages).to.have.length(1)
  })
})
