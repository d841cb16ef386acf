import { expect } from 'chai'
import protobufjs from 'protobufjs'
import { createServicePeers, protobuf } from 'waku-light'
import { createMemoryArchive } from 'waku-light/archive'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import { StoreClient } from 'waku-light/store'
import { createSync } from 'waku-light/sync'
import {
  FILTER_SUBSCRIBE_PROTOCOL,
  LIGHT_PUSH_2_PROTOCOL,
  LIGHT_PUSH_3_PROTOCOL,
  METADATA_PROTOCOL,
  STORE_QUERY_3_PROTOCOL
} from 'waku-light/wire'
import { createServiceNode, type ServiceNode } from 'waku-light-service-node'
import { waitFor } from '../helpers/wait-for.ts'
import { caught } from '../node/helpers/caught.ts'
import { testEncryption } from './lib/encryption.ts'
import { type JsMessage, type JsPages, type JsPush, JsWaku } from './lib/js-waku.ts'
import { errorOf } from './lib/line-peer.ts'
import {
  CLUSTER_ID,
  freshTopic,
  inStoreOrder,
  LARGE_PAYLOAD_BYTES,
  OTHER_CLUSTER_ID,
  SERVICE_NETWORK
} from './lib/network.ts'
import { hashesOf, makeMessages, publishAll } from './lib/publish.ts'
import { Resources } from './lib/resources.ts'

const COUNT = 45
const MS = 1_000_000n

describe("js-waku's libp2p 2", () => {
  it('is refused with the version that is needed', async () => {
    const url = new URL('js-waku/node_modules/libp2p/dist/src/index.js', import.meta.url)
    const streamHost = await (await import(url.href)).createLibp2p({ start: false })
    const calls = [
      () => createServicePeers(streamHost, { serviceNodes: [] }),
      () =>
        createSync(
          { node: { streamHost }, archive: createMemoryArchive() },
          { contentTopics: 'all' }
        )
    ]
    for (const call of calls) {
      expect(String(await caught(call()))).to.match(
        /^UnsupportedError: .*libp2p is too old.* 3\.0 or newer/
      )
    }
  })
})

describe('js-waku: client', () => {
  const resources = new Resources()
  const topic = freshTopic()
  let node: ServiceNode
  let js: JsWaku
  let store: StoreClient
  /** Stored messages as our client reads them, oldest first. */
  let stored: { readonly hash: string; readonly timestamp: bigint }[]

  before(async () => {
    node = await startNode({ standalone: true })
    js = await startJs(node)
    const reader = await createLightNode({ serviceNodes: [addressOf(node)] })
    store = new StoreClient(resources.add(reader))
    const startMs = Date.now()
    for (let index = 0; index < COUNT; index++) {
      const { failures } = await push({
        contentTopic: topic,
        payload: `01${index.toString(16).padStart(2, '0')}`,
        timestampMs: startMs + Math.floor(index / 5)
      })
      expect(failures).to.deep.equal([])
    }
    const messages = await read(topic)
    stored = messages.map(({ messageHash, timestamp = 0n }) => ({
      hash: hashesOf([{ messageHash }])[0] ?? '',
      timestamp
    }))
  })

  after(() => resources.close())

  async function startNode(
    options: Parameters<typeof createServiceNode>[0] = {}
  ): Promise<ServiceNode> {
    return resources.add(await createServiceNode({ ...SERVICE_NETWORK, ...options }))
  }

  async function startJs(of: ServiceNode, network: object = SERVICE_NETWORK): Promise<JsWaku> {
    const address = addressOf(of)
    const peer = resources.add(await JsWaku.start({ ...SERVICE_NETWORK, ...network, address }))
    await peer.call('waitForPeers', { timeoutMs: 10_000 })
    return peer
  }

  async function push(args: object, through = js): Promise<JsPush> {
    return await through.call<JsPush>('lightPush', { payload: '0102', ...args })
  }

  async function query(args: object = {}, through = js): Promise<(JsMessage | null)[][]> {
    const { pages } = await through.call<JsPages>('storeQuery', { contentTopics: [topic], ...args })
    return pages.map((page) => [...page])
  }

  async function read(contentTopic: string) {
    const messages = []
    for await (const message of store.query({ contentTopics: [contentTopic] })) {
      messages.push(message)
    }
    return messages
  }

  it('exchanges protobuf payloads with our codec, in both directions', async () => {
    const proto = 'syntax = "proto3"; message Post { string nick = 1; string text = 2; }'
    const codec = protobuf(protobufjs.parse(proto).root.lookupType('Post'))
    const contentTopic = freshTopic()
    const ours = { nick: 'a', text: 'grüß 👋' }
    const theirs = { nick: 'b', text: 'こんにちは' }
    const writer = resources.add(await createLightNode({ serviceNodes: [addressOf(node)] }))
    await new LightPushClient(writer).push({ contentTopic, data: ours }, { codec })
    expect(await js.call('exchangePosts', { contentTopic, proto, post: theirs })).to.deep.equal([
      ours
    ])
    const { messages } = await store.page({ contentTopics: [contentTopic] }, { codec })
    expect(messages.map(({ data }) => ({ ...data }))).to.have.deep.members([ours, theirs])
  })

  describe(METADATA_PROTOCOL, () => {
    it('uses a node only for the shards that the node reports', async () => {
      const partial = await startNode({ shards: [0, 1], standalone: true })
      const peer = await startJs(partial)
      // autosharding puts myapp on shard 0 and toychat on shard 3
      const served = await push({ contentTopic: freshTopic('myapp') }, peer)
      expect(served).to.deep.include({ successes: [partial.peerId], failures: [] })
      const unserved = await push({ contentTopic: freshTopic('toychat') }, peer)
      expect(unserved).to.deep.include({ successes: [], failures: ['No peer available'] })
    })

    it('cannot use a node of another cluster', async () => {
      const peer = resources.add(
        await JsWaku.start({
          clusterId: OTHER_CLUSTER_ID,
          shardCount: SERVICE_NETWORK.shardCount,
          address: addressOf(node)
        })
      )
      // pushes fail while the client is still connected
      await waitFor('it has no peer', async () => {
        const { successes, failures } = await push({ contentTopic: topic }, peer)
        expect(successes).to.deep.equal([])
        return failures.includes('No peer available')
      })
    })
  })

  for (const { protocol, useLegacy } of [
    { protocol: LIGHT_PUSH_3_PROTOCOL, useLegacy: false },
    { protocol: LIGHT_PUSH_2_PROTOCOL, useLegacy: true }
  ]) {
    describe(protocol, () => {
      it('pushes a message, which is accepted, and archived under the hash that the client computes', async () => {
        const contentTopic = freshTopic()
        const timestampMs = Date.now()
        const sent = await push({ contentTopic, useLegacy, timestampMs })
        expect(sent).to.deep.include({ successes: [node.peerId], failures: [] })
        const [message] = await read(contentTopic)
        expect(message).to.deep.include({
          payload: Uint8Array.of(1, 2),
          timestamp: BigInt(timestampMs) * MS,
          pubsubTopic: sent.pubsubTopic
        })
        const [[found] = []] = await query({ contentTopics: [contentTopic] })
        expect(found?.hash).to.equal(message && hashesOf([message])[0])
      })

      it('derives the same pubsub topic from a content topic', async () => {
        for (const application of ['toychat', 'toychat2', 'myapp', 'statusim', 'waku']) {
          const contentTopic = freshTopic(application)
          const { pubsubTopic, failures } = await push({ contentTopic, useLegacy })
          expect(failures).to.deep.equal([])
          const [message] = await read(contentTopic)
          expect(message?.pubsubTopic).to.equal(pubsubTopic)
        }
      })

      it('pushes a message, which is relayed to other nodes', async () => {
        const first = await startNode()
        const second = await startNode({ peers: first.multiaddrs })
        const peer = await startJs(first)
        await waitFor('a push is relayed', async () => {
          const { successes } = await push({ contentTopic: topic, useLegacy }, peer)
          return successes.length > 0
        })
        await waitFor('it arrives', () => second.messageCount() > 0)
      })

      it('pushes an ephemeral message, which is accepted but not archived', async () => {
        const before = node.messageCount()
        const { successes } = await push({ contentTopic: topic, useLegacy, ephemeral: true })
        expect(successes).to.have.lengthOf(1)
        expect(node.messageCount()).to.equal(before)
      })

      it('gets an error for messages that are too large, have an unserved topic or exceed the rate limit', async () => {
        const large = await push({ contentTopic: topic, useLegacy, payload: '01'.repeat(160_000) })
        const loneNode = await startNode()
        const lone = await push({ contentTopic: topic, useLegacy }, await startJs(loneNode))
        const rateLimits = { lightPush: { perPeer: { count: 1, periodMs: 60_000 } } }
        const busyNode = await startNode({ standalone: true, rateLimits })
        const busy = await startJs(busyNode)
        await push({ contentTopic: topic, useLegacy }, busy)
        const often = await push({ contentTopic: topic, useLegacy }, busy)
        for (const { failures } of [large, lone, often]) {
          expect(failures).to.deep.equal(['Remote peer rejected'])
        }
      })

      it('pushes to a chosen shard with static sharding', async () => {
        const peer = await startJs(node, { shardCount: undefined })
        const contentTopic = freshTopic('toychat')
        const sent = await push({ contentTopic, shardId: 6, useLegacy }, peer)
        expect(sent).to.deep.equal({
          pubsubTopic: `/waku/2/rs/${CLUSTER_ID}/6`,
          successes: [node.peerId],
          failures: []
        })
        const [page = []] = await query({ contentTopics: [contentTopic], shardId: 6 }, peer)
        expect(page.map((message) => message?.pubsubTopic)).to.deep.equal([sent.pubsubTopic])
      })

      it('difference: refuses to send an empty payload', async () => {
        const { failures } = await push({ contentTopic: topic, payload: '', useLegacy })
        expect(failures).to.deep.equal(['Payload is empty'])
      })
    })
  }

  describe('encryption', () => testEncryption(() => js))

  describe(FILTER_SUBSCRIBE_PROTOCOL, () => {
    async function pushedOf(contentTopic: string): Promise<JsMessage[]> {
      const pushed = await js.call<JsMessage[]>('pushed')
      return pushed.filter((message) => message.contentTopic === contentTopic)
    }

    it('receives messages of its topics until it unsubscribes', async () => {
      const [wanted, other] = [freshTopic(), freshTopic()]
      expect(await js.call('filterSubscribe', { contentTopics: [wanted] })).to.equal(true)
      await push({ contentTopic: other })
      const { pubsubTopic } = await push({ contentTopic: wanted, payload: '07', ephemeral: true })
      const [message] = await waitFor('it is pushed', async () => {
        const pushed = await pushedOf(wanted)
        return pushed.length > 0 && pushed
      })
      expect(message).to.include({ payload: '07', pubsubTopic, ephemeral: true })
      expect(await js.call('filterUnsubscribe', { contentTopics: [wanted] })).to.equal(true)
      await push({ contentTopic: wanted })
      expect(await pushedOf(wanted)).to.have.lengthOf(1)
      expect(await pushedOf(other)).to.deep.equal([])
    })

    it('receives every message of a burst, in order', async () => {
      const contentTopic = freshTopic()
      await js.call('filterSubscribe', { contentTopics: [contentTopic] })
      const writer = resources.add(await createLightNode({ serviceNodes: [addressOf(node)] }))
      const messages = makeMessages(contentTopic, 100, BigInt(Date.now()) * MS)
      const published = await publishAll(new LightPushClient(writer), messages)
      await waitFor('all are pushed', async () => {
        return (await pushedOf(contentTopic)).length === published.length
      })
      const hashes = (await pushedOf(contentTopic)).map(({ hash }) => hash)
      expect(hashes).to.deep.equal(published.map(({ hash }) => hash))
    })
  })

  describe(STORE_QUERY_3_PROTOCOL, () => {
    for (const backward of [false, true]) {
      const direction = backward ? 'backward' : 'forward'

      it(`reads each message once and in order, ${direction}`, async () => {
        const pages = await query({ backward, pageLimit: 10 })
        expect(pages.map((page) => page.length)).to.deep.equal([10, 10, 10, 10, 5])
        const walked = (backward ? [...pages].reverse() : pages).flat()
        expect(walked.map((message) => message?.hash)).to.deep.equal(inStoreOrder(stored))
      })

      it(`continues from a cursor in a new query, ${direction}`, async () => {
        const [first = []] = await query({ backward, pageLimit: 7, maxPages: 1 })
        const cursor = first.at(backward ? 0 : -1)?.hash
        const rest = await query({ backward, cursor, pageLimit: 100 })
        expect(rest.map((page) => page.length)).to.deep.equal([COUNT - 7])
        const hashes = [...first, ...rest.flat()].map((message) => message?.hash)
        expect(hashes).to.have.members(stored.map(({ hash }) => hash))
      })
    }

    it('reads forward in pages of twenty by default', async () => {
      const pages = await query()
      expect(pages.map((page) => page.length)).to.deep.equal([20, 20, 5])
      expect(pages[0]?.[0]?.hash).to.equal(inStoreOrder(stored)[0])
    })

    it('filters by one content topic, and by several', async () => {
      const others = [freshTopic(), freshTopic()]
      for (const contentTopic of others) {
        await push({ contentTopic })
      }
      const one = (await query({ contentTopics: others.slice(1) })).flat()
      expect(one.map((message) => message?.contentTopic)).to.deep.equal(others.slice(1))
      expect((await query({ contentTopics: others })).flat()).to.have.lengthOf(2)
      expect(await query({ contentTopics: [freshTopic()] })).to.deep.equal([])
    })

    it('looks messages up by hash', async () => {
      const wanted = [stored[9], stored[3]].map((one) => one?.hash)
      const found = await query({ messageHashes: [...wanted, '00'.repeat(32)], pageLimit: 100 })
      expect(found.map((page) => page.map((message) => message?.hash))).to.deep.equal([
        [...wanted].reverse()
      ])
    })

    it('looks up more hashes than fit on a page', async () => {
      const messageHashes = stored.map(({ hash }) => hash)
      const pages = await query({ messageHashes, pageLimit: 20 })
      expect(pages.map((page) => page.length)).to.deep.equal([20, 20, 5])
      expect(pages.flat().map((message) => message?.hash)).to.deep.equal(inStoreOrder(stored))
    })

    it('gets large messages in pages of at most 4 MB', async () => {
      const contentTopic = freshTopic()
      const writer = resources.add(await createLightNode({ serviceNodes: [addressOf(node)] }))
      await publishAll(
        new LightPushClient(writer),
        Array.from({ length: 40 }, (_, index) => ({
          contentTopic,
          payload: new Uint8Array(LARGE_PAYLOAD_BYTES).fill(index)
        }))
      )
      const pages = await query({ contentTopics: [contentTopic], pageLimit: 100 })
      expect(pages.map((page) => page.length)).to.deep.equal([26, 14])
      expect(new Set(pages.flat().map((message) => message?.hash)).size).to.equal(40)
    })

    it('gets an error for an unknown cursor', async () => {
      expect(await errorOf(query({ cursor: 'ab'.repeat(32) }))).to.include(
        'status code: 300, description: BAD_RESPONSE: archive error: DRIVER_ERROR: cursor not found'
      )
    })

    it('gets an error if it sends too many requests', async () => {
      const rateLimits = { store: { perPeer: { count: 1, periodMs: 60_000 } } }
      const busy = await startJs(await startNode({ standalone: true, rateLimits }))
      await query({}, busy)
      expect(await errorOf(query({}, busy))).to.include('status code: 429')
    })

    it('gets an error for more than ten content topics', async () => {
      const contentTopics = Array.from({ length: 11 }, () => freshTopic())
      expect(await errorOf(query({ contentTopics }))).to.include(
        'status code: 400, description: BAD_REQUEST: too many content topics'
      )
    })

    it('reads messages that our client published', async () => {
      const writer = resources.add(await createLightNode({ serviceNodes: [addressOf(node)] }))
      const contentTopic = freshTopic()
      const message = { contentTopic, payload: Uint8Array.of(3), meta: Uint8Array.of(4) }
      const [sent] = await publishAll(new LightPushClient(writer), [message])
      const [[found] = []] = await query({ contentTopics: [contentTopic] })
      expect(found).to.include({ payload: '03', hash: sent?.hash })
    })

    it('difference: returns nothing for a message with a version above 0', async () => {
      const writer = resources.add(await createLightNode({ serviceNodes: [addressOf(node)] }))
      const contentTopic = freshTopic()
      const message = { contentTopic, payload: Uint8Array.of(3), version: 1 }
      await publishAll(new LightPushClient(writer), [message])
      expect(await query({ contentTopics: [contentTopic] })).to.deep.equal([[null]])
    })

    it('difference: returns nothing for hashes without messages', async () => {
      const messageHashes = stored.slice(0, 2).map(({ hash }) => hash)
      expect(await query({ messageHashes, includeData: false })).to.deep.equal([[null, null]])
    })

    it('difference: rounds the start and end of a time range to a double', async () => {
      // some of the next milliseconds are rounded up, and then exclude a message with exactly that
      // timestamp
      const ms = Array.from({ length: 100 }, (_, index) => Date.now() + index).find(
        (one) => BigInt(one * 1_000_000) > BigInt(one) * MS
      )
      const contentTopic = freshTopic()
      await push({ contentTopic, timestampMs: ms })
      const inRange = { contentTopics: [contentTopic], timeStartMs: ms }
      expect(await query(inRange)).to.deep.equal([])
      const earlier = { ...inRange, timeStartMs: (ms ?? 0) - 1, timeEndMs: (ms ?? 0) + 1 }
      expect((await query(earlier)).flat()).to.have.lengthOf(1)
    })
  })
})

function addressOf(node: ServiceNode): string {
  return node.multiaddrs.find((one) => one.includes('/ws/')) ?? expect.fail('no ws address')
}
