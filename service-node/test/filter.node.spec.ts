import { expect } from 'chai'
import { fromHex, toHex } from 'waku-light/message'
import { decodeFilterSubscribeResponse, FILTER_SUBSCRIBE_PROTOCOL } from 'waku-light/wire'
import type { ServiceNode } from 'waku-light-service-node'
import { failure } from '../../test/helpers/collect.ts'
import { isLong } from '../../test/helpers/property.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { generateKey } from '../src/input/key-file.ts'
import type { Client } from './helpers/client.ts'
import { askFilter, type Pushes, takePushes } from './helpers/filter.ts'
import { CLUSTER, CONTENT_TOPIC, encodeMessage, NOW, TOPIC } from './helpers/messages.ts'
import { metric } from './helpers/metric.ts'
import { push } from './helpers/push.ts'
import { recorded } from './helpers/recorded.ts'
import { Resources } from './helpers/resources.ts'

const MINUTE_NS = 60_000_000_000n

/** Status codes that intentionally differ from those of the reference node. */
const DIFFERENT_STATUS: Record<string, number> = {
  'filter.empty-pubsub-topic': 400,
  'filter.bad-shard': 421,
  'filter.bad-cluster': 421,
  'filter.nonsense-topic': 421
}

/** Answers that depend on earlier requests that were not recorded. */
const WITHOUT_CONTEXT = [
  'filter.1001st-criterion',
  'filter.repeat-at-the-limit',
  'filter.reference-client-4'
]

describe('filter requests, against recorded answers of the reference node [FI-1] [FI-2] [FI-3]', () => {
  const resources = new Resources()
  let node: ServiceNode
  let client: Client

  before(async () => {
    node = await resources.node({ clusterId: 16, shards: [0, 1] })
    client = await resources.client({ clusterId: 16 })
  })
  after(() => resources.release())

  it('resets a stream whose request does not decode', async () => {
    const [undecodable] = recorded('filter.undecodable')
    const bytes = fromHex(undecodable?.request ?? '')
    const error = await failure(() =>
      client.exchangeRaw(node.multiaddrs[0], FILTER_SUBSCRIBE_PROTOCOL, bytes)
    )
    expect((error as Error).name).to.equal('StreamResetError')
  })

  for (const { id, request, response, node: other } of recorded('filter.')) {
    if (typeof response !== 'string' || other !== undefined || WITHOUT_CONTEXT.includes(id)) {
      continue
    }
    it(id, async () => {
      const answer = await client.exchangeRaw(
        node.multiaddrs[0],
        FILTER_SUBSCRIBE_PROTOCOL,
        fromHex(request ?? '')
      )
      const status = DIFFERENT_STATUS[id]
      if (status === undefined) {
        expect(toHex(answer)).to.equal(response)
      } else {
        expect(decodeFilterSubscribeResponse(answer.subarray(1)).statusCode).to.equal(status)
      }
    })
  }
})

describe('filter subscriptions', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  const statusOf = async (...args: Parameters<typeof askFilter>): Promise<number> =>
    (await askFilter(...args)).statusCode

  it('allows a client a thousand content topics, and accepts repeats at the limit [FI-8]', async () => {
    const node = await resources.node()
    const client = await resources.client()
    const topics = Array.from({ length: 1000 }, (_, index) => `/app/1/${index}/proto`)
    const subscribe = (contentTopics: string[]) =>
      statusOf(client, node.multiaddrs[0], { contentTopics })
    for (let start = 0; start < 1000; start += 100) {
      expect(await subscribe(topics.slice(start, start + 100))).to.equal(200)
    }
    expect(await subscribe(['/app/1/more/proto'])).to.equal(503)
    expect(await subscribe(topics.slice(0, 100))).to.equal(200)
  })

  it('applies the configured limits [FI-2]', async () => {
    const filter = { maxSubscribers: 1, maxCriteria: 3, maxContentTopics: 2 }
    const node = await resources.node({ filter })
    const [one, two] = [await resources.client(), await resources.client()]
    const [address] = node.multiaddrs
    expect(await statusOf(one, address, { contentTopics: ['a', 'b', 'c'] })).to.equal(400)
    expect(await statusOf(one, address, { contentTopics: ['a', 'b'] })).to.equal(200)
    expect(await statusOf(one, address, { contentTopics: ['c', 'd'] })).to.equal(503)
    expect(await askFilter(two, address)).to.deep.equal({
      requestId: 'f1',
      statusCode: 503,
      statusDesc: 'SERVICE_UNAVAILABLE: node has reached maximum number of subscriptions: 1'
    })
    expect(await statusOf(one, address, { type: 'unsubscribe-all' })).to.equal(200)
    expect(await statusOf(two, address)).to.equal(200)
  })

  it('refuses requests over the rate limit of a client without reading them [FI-8]', async () => {
    const rateLimits = { filter: { perPeer: { count: 1, periodMs: 1000 } } }
    const node = await resources.node({ rateLimits, now: () => NOW })
    const client = await resources.client()
    expect(await statusOf(client, node.multiaddrs[0])).to.equal(200)
    expect(await askFilter(client, node.multiaddrs[0])).to.deep.equal({
      requestId: 'N/A',
      statusCode: 429,
      statusDesc: 'filter request rejected due rate limit exceeded'
    })
  })

  it('accepts an unsubscribe request if the client is subscribed to at least one of its topics [FI-4]', async () => {
    const node = await resources.node()
    const client = await resources.client()
    const [address] = node.multiaddrs
    await askFilter(client, address, { contentTopics: ['a', 'b'] })
    const unsubscribe = (contentTopics: string[]) =>
      statusOf(client, address, { type: 'unsubscribe', contentTopics })
    expect(await unsubscribe(['never', 'a'])).to.equal(200)
    expect(await unsubscribe(['a'])).to.equal(404)
    const criteria = { pubsubTopic: TOPIC, contentTopics: ['never'] }
    expect(await statusOf(client, address, { type: 'ping', ...criteria })).to.equal(200)
    expect(await unsubscribe(['b'])).to.equal(200)
    expect(await statusOf(client, address, { type: 'ping' })).to.equal(404)
  })

  it('drops a subscription five minutes after the last request [FI-7]', async () => {
    let now = NOW
    const node = await resources.node({ now: () => now, standalone: true })
    const client = await resources.client()
    const [address] = node.multiaddrs
    const pushes = await takePushes(client)
    const text = async (payload: string) =>
      push(client, address, encodeMessage({ payload: new TextEncoder().encode(payload) }))
    await askFilter(client, address)
    now += 4n * MINUTE_NS
    await text('after 4 minutes')
    expect(await statusOf(client, address, { type: 'ping' })).to.equal(200)
    now += 5n * MINUTE_NS - 1_000_000n
    await text('a moment before 5 more')
    now += 1_000_000n
    await text('too late')
    expect(await statusOf(client, address, { type: 'ping' })).to.equal(404)
    await askFilter(client, address)
    await text('subscribed again')
    await waitFor('the last message', () => pushes.texts.includes('subscribed again'))
    expect(pushes.texts).to.deep.equal([
      'after 4 minutes',
      'a moment before 5 more',
      'subscribed again'
    ])
  })
})

describe('filter pushes', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  const toMessage = (text: string, fields = {}) =>
    encodeMessage({ payload: new TextEncoder().encode(text), ...fields })

  /** Subscribes a new client and collects the messages pushed to it. */
  async function subscribe(
    node: ServiceNode,
    read?: Parameters<typeof takePushes>[1]
  ): Promise<Pushes & { readonly client: Client }> {
    const client = await resources.client()
    const pushes = await takePushes(client, read)
    expect((await askFilter(client, node.multiaddrs[0])).statusCode).to.equal(200)
    return { client, ...pushes }
  }

  it('delivers messages from relay and light push, on the subscribed topics only [FI-5] [FI-6]', async () => {
    const a = await resources.node({ shards: [0, 1] })
    const b = await resources.node({ shards: [0, 1], peers: [a.multiaddrs[0] ?? ''] })
    await waitFor('the nodes joined', () =>
      [a, b].every((node) => node.pubsubTopics.every((topic) => node.relayPeerCount(topic) > 0))
    )
    const { client, messages, texts, pubsubTopics } = await subscribe(a)
    await push(client, a.multiaddrs[0], toMessage('of another topic', { contentTopic: '/b/1/c/d' }))
    await push(client, a.multiaddrs[0], toMessage('of another shard'), '/waku/2/rs/42/1')
    const meta = Uint8Array.of(7)
    await push(client, a.multiaddrs[0], toMessage('pushed', { meta, ephemeral: true }))
    await waitFor('the pushed message', () => texts.length > 0)
    await push(client, b.multiaddrs[0], toMessage('relayed'))
    await waitFor('the relayed message', () => texts.length > 1)
    expect(texts).to.deep.equal(['pushed', 'relayed'])
    expect(pubsubTopics).to.deep.equal([TOPIC, TOPIC])
    expect(messages[0]).to.deep.include({ meta, ephemeral: true, contentTopic: CONTENT_TOPIC })
  })

  it('sends messages in order on one stream while the client keeps it open [slow]', async () => {
    const node = await resources.node({ standalone: true, admin: { port: 0 } })
    const { client, texts, streams } = await subscribe(node)
    const sent = Array.from({ length: 50 }, (_, index) => `message ${index}`)
    for (const text of sent) {
      await push(client, node.multiaddrs[0], toMessage(text))
    }
    await waitFor('all messages', () => texts.length === sent.length)
    expect(texts).to.deep.equal(sent)
    expect(streams).to.have.lengthOf(1)
    expect(await metric(node, 'waku_filter_subscribers')).to.equal(1)
    expect(await metric(node, 'waku_filter_criteria')).to.equal(1)
    expect(await metric(node, 'waku_filter_pushes_total')).to.equal(sent.length)
  })

  it('reaches a client that reads one message per stream, as go-waku does [long]', async () => {
    const node = await resources.node({ standalone: true })
    const { client, texts } = await subscribe(node, async (next, stream) => {
      await next()
      await stream.closeRead()
      await stream.close()
    })
    const sent = Array.from({ length: isLong ? 100 : 20 }, (_, index) => `message ${index}`)
    await Promise.all(sent.map((text) => push(client, node.multiaddrs[0], toMessage(text))))
    await waitFor('all messages', () => new Set(texts).size === sent.length)
    expect(texts).to.have.members(sent)
  })

  it('retries when a client resets streams that come too fast, as go-waku does', async () => {
    const node = await resources.node({ standalone: true })
    let count = 0
    const { client, texts } = await subscribe(node, async (next, stream) => {
      if (++count % 3 === 0) {
        stream.abort(new Error('too fast'))
      }
      await next()
      await stream.close()
    })
    const sent = ['one', 'two', 'three', 'four', 'five', 'six']
    await Promise.all(sent.map((text) => push(client, node.multiaddrs[0], toMessage(text))))
    await waitFor('all messages', () => new Set(texts).size === sent.length)
  })

  it('does not send the same message twice within two minutes', async () => {
    let now = NOW
    const node = await resources.node({ standalone: true, now: () => now })
    const { client, texts } = await subscribe(node)
    const message = toMessage('again', { timestamp: NOW })
    const pushAll = async (...messages: Uint8Array<ArrayBuffer>[]) => {
      for (const one of messages) {
        await push(client, node.multiaddrs[0], one)
      }
    }
    await pushAll(message, message, toMessage('first'))
    now += 2n * MINUTE_NS
    await pushAll(message, toMessage('last'))
    await waitFor('the last message', () => texts.includes('last'))
    expect(texts).to.deep.equal(['again', 'first', 'again', 'last'])
  })

  it('keeps messages for a client that reconnects [FI-7]', async () => {
    const node = await resources.node({ standalone: true })
    const { client, texts } = await subscribe(node)
    const writer = await resources.client()
    await push(writer, node.multiaddrs[0], toMessage('before'))
    await waitFor('the first message', () => texts.length > 0)
    for (const connection of client.libp2p.getConnections()) {
      await connection.close()
    }
    await push(writer, node.multiaddrs[0], toMessage('meanwhile'))
    expect((await askFilter(client, node.multiaddrs[0], { type: 'ping' })).statusCode).to.equal(200)
    await push(writer, node.multiaddrs[0], toMessage('after'))
    await waitFor('the last message', () => texts.includes('after'))
    expect(texts.slice(-2)).to.deep.equal(['meanwhile', 'after'])
  })

  it('uses the newest connection when an older one is dead but not closed [slow]', async () => {
    const node = await resources.node({ standalone: true })
    const privateKey = await generateKey()
    const texts: string[][] = []
    for (const text of ['first', 'second']) {
      const client = await resources.client({ clusterId: CLUSTER, privateKey })
      texts.push((await takePushes(client)).texts)
      await askFilter(client, node.multiaddrs[0])
      await push(await resources.client(), node.multiaddrs[0], toMessage(text))
      await waitFor(text, () => texts.at(-1)?.includes(text))
    }
    // The first message is sent again because it may not have arrived.
    expect(texts).to.deep.equal([['first'], ['first', 'second']])
  })

  it('keeps ten messages of the largest size for a client that has not read any yet', async () => {
    const node = await resources.node({ standalone: true })
    const resume = Promise.withResolvers<void>()
    const { client, texts } = await subscribe(node, async (next, stream) => {
      stream.pause()
      await resume.promise
      stream.resume()
      for (;;) {
        await next()
      }
    })
    const sent = Array.from({ length: 10 }, (_, index) => `${index}`.padEnd(150_000))
    for (const text of sent) {
      await push(client, node.multiaddrs[0], toMessage(text))
    }
    resume.resolve()
    await waitFor('the last message', () => texts.at(-1) === sent.at(-1))
    expect(texts.map(Number)).to.deep.equal(sent.map(Number))
  })

  it('buffers messages for a slow client up to a limit, without delaying other clients [slow]', async () => {
    const node = await resources.node({
      standalone: true,
      admin: { port: 0 },
      filter: { maxBufferBytes: 500_000 }
    })
    const resume = Promise.withResolvers<void>()
    const slow = await subscribe(node, async (next, stream) => {
      stream.pause()
      await resume.promise
      stream.resume()
      for (;;) {
        await next()
      }
    })
    const fast = await subscribe(node)
    const padding = '.'.repeat(100_000)
    const sent = Array.from({ length: 40 }, (_, index) => `${index}${padding}`)
    for (const text of sent) {
      await push(fast.client, node.multiaddrs[0], toMessage(text))
    }
    await waitFor('all messages at the fast client', () => fast.texts.length === sent.length)
    const dropped = () => metric(node, 'waku_filter_drops_total{reason="buffer-full"}')
    expect(await dropped()).to.be.within(30, 39)
    resume.resolve()
    await waitFor('the last message', () => slow.texts.at(-1) === sent.at(-1))
    expect(slow.texts).to.have.lengthOf(sent.length - (await dropped()))
  })

  it('keeps the connection and the subscription of a client that refuses messages', async () => {
    const node = await resources.node({ standalone: true, admin: { port: 0 } })
    const client = await resources.client()
    await askFilter(client, node.multiaddrs[0])
    const connections = client.libp2p.getConnections()
    await push(client, node.multiaddrs[0], toMessage('no handler'))
    const refused = () => metric(node, 'waku_filter_drops_total{reason="refused"}')
    await waitFor('a drop', async () => (await refused()) === 1)
    let resets = true
    const { texts, streams } = await takePushes(client, async (next, stream) => {
      if (resets) {
        stream.abort(new Error('reset by the client'))
      }
      for (;;) {
        await next()
      }
    })
    await push(client, node.multiaddrs[0], toMessage('reset'))
    await waitFor('another drop', async () => (await refused()) === 2)
    expect(streams).to.have.lengthOf(4)
    resets = false
    await push(client, node.multiaddrs[0], toMessage('taken'))
    await waitFor('a message', () => texts.length > 0)
    expect(texts).to.deep.equal(['taken'])
    expect(client.libp2p.getConnections()).to.deep.equal(connections)
  })

  it('stops sending and closes the stream when the client unsubscribes [FI-5]', async () => {
    const node = await resources.node({ standalone: true })
    const { client, texts, streams } = await subscribe(node)
    await push(client, node.multiaddrs[0], toMessage('wanted'))
    await waitFor('a message', () => texts.length > 0)
    await askFilter(client, node.multiaddrs[0], { type: 'unsubscribe' })
    await waitFor('the end of the stream', () => streams[0]?.remoteWriteStatus === 'closed')
    await push(client, node.multiaddrs[0], toMessage('unwanted'))
    await askFilter(client, node.multiaddrs[0])
    await push(client, node.multiaddrs[0], toMessage('wanted again'))
    await waitFor('a message', () => texts.length > 1)
    expect(texts).to.deep.equal(['wanted', 'wanted again'])
  })
})
