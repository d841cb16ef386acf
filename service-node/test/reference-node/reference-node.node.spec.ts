import { generateKeyPair } from '@libp2p/crypto/keys'
import { lpStream } from '@libp2p/utils'
import { expect } from 'chai'
import { createMemoryArchive } from 'waku-light/archive'
import { LightPushClient } from 'waku-light/light-push'
import { fromHex, messageHash, toHex } from 'waku-light/message'
import { createLightNode, type LightNode } from 'waku-light/node'
import { StoreClient } from 'waku-light/store'
import { createSync } from 'waku-light/sync'
import {
  decodeLightPushResponse,
  decodeStoreQueryResponse,
  encodeLightPushRequest,
  encodeStoreQueryRequest,
  LIGHT_PUSH_3_PROTOCOL,
  RECONCILIATION_PROTOCOL,
  STORE_QUERY_3_PROTOCOL
} from 'waku-light/wire'
import { waitFor } from '../../../test/helpers/wait-for.ts'
import { askFilter, takePushes } from '../helpers/filter.ts'
import {
  CLUSTER,
  CONTENT_TOPIC,
  encodeMessage,
  makeMessage,
  NOW,
  TOPIC
} from '../helpers/messages.ts'
import { push } from '../helpers/push.ts'
import { Resources } from '../helpers/resources.ts'
import { NO_LIMITS } from './limits.ts'
import { ReferenceNode, type ReferenceNodeOptions } from './reference-node.ts'
import { RELEASES, REPEAT_ANSWERS } from './releases.ts'
import { serveSync } from './sync.ts'

const HOUR_NS = 3_600_000_000_000n

const minutesAgo = (minutes: number): bigint => BigInt(Date.now() - minutes * 60_000) * 1_000_000n

describe('the scripted reference node [slow]', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  const start = async (options: Partial<ReferenceNodeOptions> = {}): Promise<ReferenceNode> => {
    const node = await ReferenceNode.start({ clusterId: CLUSTER, shards: [0], ...options })
    resources.add(() => node.stop())
    return node
  }

  /** Queries the `hours` hours from `NOW` on. */
  const query = async (node: ReferenceNode, hours: bigint) => {
    const client = await resources.client()
    const request = encodeStoreQueryRequest({
      requestId: 'id',
      includeData: true,
      contentTopics: [],
      timeStart: NOW,
      timeEnd: NOW + hours * HOUR_NS,
      messageHashes: [],
      paginationForward: true
    })
    const answer = await client.request(node.address, STORE_QUERY_3_PROTOCOL, request)
    return decodeStoreQueryResponse(answer, 100)
  }

  const connect = async ({ address }: ReferenceNode): Promise<LightNode> => {
    const node = await createLightNode({
      serviceNodes: [address],
      network: { clusterId: CLUSTER, shards: [0] }
    })
    resources.add(() => node.close())
    return node
  }

  for (const release of RELEASES) {
    it(`relays a message from one light node and serves it to another: ${release}`, async () => {
      const [near, far] = [await start({ release, limits: NO_LIMITS }), await start({ release })]
      await near.connect(far.address)
      const lightPush = new LightPushClient(await connect(near))
      await waitFor('a relayed message', async () => {
        const message = { contentTopic: CONTENT_TOPIC, payload: Uint8Array.of(1) }
        expect(await lightPush.push(message)).to.include({ status: 'published' })
        return far.archive.rows.length > 0
      })
      const store = new StoreClient(await connect(far))
      expect(await store.last({ contentTopics: [CONTENT_TOPIC] }, 1)).to.have.length(1)
    })
  }

  it('refuses time ranges of more than a day', async () => {
    const node = await start()
    expect(await query(node, 24n)).to.include({ statusCode: 200 })
    expect(await query(node, 25n)).to.include({ statusCode: 400, requestId: 'id' })
  })

  it('leaves out the end of a time range from 0.39 on', async () => {
    for (const [release, count] of [
      ['0.38', 2],
      ['0.39', 1]
    ] as const) {
      const node = await start({ release, limits: NO_LIMITS })
      node.archive.add(makeMessage({ timestamp: NOW }), TOPIC)
      node.archive.add(makeMessage({ timestamp: NOW + HOUR_NS }), TOPIC)
      expect((await query(node, 1n)).messages).to.have.length(count)
    }
  })

  it('accepts five pushes a second, and stores those that are less than 20 s old', async () => {
    const node = await start({ now: () => Number(NOW / 1_000_000n) })
    const client = await resources.client()
    const statuses: number[] = []
    for (const age of [0n, 19n, 21n, -21n, 0n, 0n]) {
      const message = encodeMessage({ timestamp: NOW - age * 1_000_000_000n })
      statuses.push((await push(client, node.address, message)).statusCode)
    }
    expect(statuses).to.deep.equal([200, 200, 200, 200, 200, 429])
    expect(node.archive.rows).to.have.length(3)
  })

  it('accepts 37 pushes of one client in ten seconds if it has run for a while', async () => {
    let nowMs = Date.now()
    const node = await start({ startsFull: true, now: () => nowMs })
    const client = await resources.client()
    const pushMany = async (count: number): Promise<void> => {
      for (let index = 0; index < count; index++) {
        await push(client, node.address, encodeMessage())
      }
    }
    await pushMany(40)
    nowMs += 9_999
    await pushMany(1)
    expect(node.limiters.lightPush.counts).to.deep.equal({ answers: 37, refusals: 4 })
    nowMs += 1
    await pushMany(1)
    expect(node.archive.rows).to.have.length(38)
  })

  for (const [service, protocol, decode] of [
    ['lightPush', LIGHT_PUSH_3_PROTOCOL, decodeLightPushResponse],
    ['store', STORE_QUERY_3_PROTOCOL, decodeStoreQueryResponse]
  ] as const) {
    it(`takes a token when a stream opens, and refuses without reading a request: ${service}`, async () => {
      const limits = { pushesPerSecond: 1, queriesPerSecond: 1 }
      const { address, limiters } = await start({ limits, now: () => 0 })
      const client = await resources.client()
      await client.open(address, protocol)
      await waitFor('the first token to be taken', () => limiters[service].counts.answers === 1)
      const refusal = await lpStream(await client.open(address, protocol)).read()
      expect(decode(refusal.subarray(), 100)).to.include({ statusCode: 429, requestId: 'N/A' })
      expect(limiters[service].counts).to.deep.equal({ answers: 1, refusals: 1 })
    })
  }

  it('keeps answering after more refusals than it allows open streams', async () => {
    const node = await start({ now: () => 0 })
    const client = await resources.client()
    for (let index = 0; index < 300; index++) {
      await push(client, node.address, encodeMessage())
    }
    expect(node.limiters.lightPush.counts).to.deep.equal({ answers: 5, refusals: 295 })
  })

  it('answers 505 without relay peers, but stores the message and pushes it to filter clients', async () => {
    const node = await start({ needsRelayPeer: true })
    const client = await resources.client()
    const received = await takePushes(client)
    await askFilter(client, node.address)
    const message = encodeMessage()
    expect(await push(client, node.address, message)).to.include({ statusCode: 505 })
    await waitFor('the filter push', () => received.messages.length === 1)
    expect(await push(client, node.address, message)).to.include({ statusCode: 505 })
    await push(client, node.address, encodeMessage({ payload: Uint8Array.of(7) }))
    await waitFor('the next one', () => received.messages.at(-1)?.payload[0] === 7)
    expect(received.messages).to.have.length(2)
    expect(node.archive.rows).to.have.length(2)
  })

  for (const { release, statusCode } of REPEAT_ANSWERS) {
    it(`answers ${statusCode} to a repeated push for two minutes: ${release}`, async () => {
      let nowMs = Date.now()
      const node = await start({ release, now: () => nowMs })
      const client = await resources.client()
      const message = encodeMessage()
      const statuses: number[] = []
      for (const waitMs of [0, 0, 119_999, 1]) {
        nowMs += waitMs
        statuses.push((await push(client, node.address, message)).statusCode)
      }
      expect(statuses).to.deep.equal([200, statusCode, statusCode, 200])
    })
  }

  it('has seen a message once it has relayed it or received it by relay', async () => {
    const options = { needsRelayPeer: true, limits: NO_LIMITS }
    const [near, far] = [await start(options), await start(options)]
    const client = await resources.client()
    const message = encodeMessage()
    expect(await push(client, near.address, message)).to.include({ statusCode: 505 })
    await near.connect(far.address)
    await waitFor(
      'the relay',
      async () => (await push(client, near.address, message)).statusCode === 200
    )
    await waitFor('its arrival', () => far.archive.rows.length === 1)
    for (const { address } of [near, far]) {
      expect(await push(client, address, message)).to.include({
        statusCode: 420,
        statusDesc: 'Dropping already-seen message'
      })
    }
  })

  it('answers 413 to a push that is too large, and 420 before 0.40', async () => {
    const client = await resources.client()
    const older = await start({ maxMessageBytes: 200, release: '0.39' })
    const newer = await start({ maxMessageBytes: 200 })
    const send = ({ address }: ReferenceNode, bytes: number) =>
      push(client, address, encodeMessage({ payload: new Uint8Array(bytes) }))
    expect(await send(older, 200)).to.include({ statusCode: 420 })
    expect(await send(newer, 200)).to.include({ statusCode: 413, requestId: 'req-1' })
    expect(await send(newer, 66_000)).to.include({ statusCode: 413, requestId: 'N/A' })
  })

  it('answers 420 to a proof that it has seen, also after a 505', async () => {
    const node = await start({ needsRelayPeer: true, checkProof: () => true })
    const client = await resources.client()
    const message = makeMessage()
    const pushWith = (proof: number) =>
      push(
        client,
        node.address,
        encodeMessage({ ...message, rateLimitProof: Uint8Array.of(proof) })
      )
    expect(await pushWith(1)).to.include({ statusCode: 505 })
    expect(await pushWith(1)).to.include({ statusCode: 420, statusDesc: 'RLN validation failed' })
    expect(await pushWith(2)).to.include({ statusCode: 505 })
  })

  it('refuses a message that is too large or whose proof fails, also after a restart', async () => {
    const first = await start({ maxMessageBytes: 200, checkProof: () => false })
    const second = await first.restart()
    resources.add(() => second.stop())
    const client = await resources.client()
    const large = encodeMessage({ payload: new Uint8Array(200) })
    expect((await push(client, first.address, large)).statusDesc).to.include('maximum of: 200')
    expect(await push(client, first.address, encodeMessage())).to.include({
      statusCode: 420,
      statusDesc: 'RLN validation failed'
    })
  })

  it('evicts the oldest client of an address, or stops pushing to it if it has a store stream', async () => {
    const { address } = await start({ limits: { peersPerAddress: 1 } })
    const [first, second, third] = [
      await resources.client(),
      await resources.client(),
      await resources.client()
    ]
    const [missed, received] = [await takePushes(second), await takePushes(third)]
    const evicted = await first.dial(address)
    await second.open(address, STORE_QUERY_3_PROTOCOL)
    await askFilter(second, address)
    await waitFor('the eviction', () => evicted.status !== 'open')
    await askFilter(third, address)
    await push(third, address, encodeMessage())
    await push(third, address, encodeMessage())
    await waitFor('the pushes', () => received.messages.length === 2)
    expect(await askFilter(second, address, { type: 'ping' })).to.include({ statusCode: 200 })
    expect(missed.messages).to.have.length(0)
  })

  it('closes a second connection of a peer id without an answer, but executes a push that was sent ahead', async () => {
    const node = await start()
    const privateKey = await generateKeyPair('Ed25519')
    const publish = async (byte: number): Promise<string> => {
      const network = { clusterId: CLUSTER, shards: [0] }
      const client = await createLightNode({ serviceNodes: [node.address], network, privateKey })
      resources.add(() => client.close())
      const message = { contentTopic: CONTENT_TOPIC, payload: Uint8Array.of(byte) }
      return (await new LightPushClient(client).push(message, { maxAttempts: 1 })).status
    }
    expect([await publish(1), await publish(2)]).to.deep.equal(['published', 'unknown'])
    expect(node.archive.rows).to.have.length(2)
    expect(node.counts.connections).to.equal(1)
  })

  it('counts relay peers among the peers of an address, whichever side has dialed', async () => {
    const node = await start({ limits: { peersPerAddress: 2 } })
    const evicted = await (await resources.client()).dial(node.address)
    await (await start()).connect(node.address)
    await node.connect((await start({ host: '127.0.0.2' })).address)
    expect(node.counts.evictions).to.equal(0)
    await node.connect((await start()).address)
    await waitFor('the eviction', () => evicted.status !== 'open')
    expect(node.counts.evictions).to.equal(1)
  })

  it('refuses the relay stream of one peer too many, and disconnects it after a minute', async () => {
    let nowMs = Date.now()
    const node = await start({ limits: { relayPeers: 1 }, now: () => nowMs })
    const [first, second] = [await start(), await start()]
    const relayPeers = () => node.libp2p.services.pubsub.getSubscribers(TOPIC).map(String)
    await first.connect(node.address)
    await waitFor('the first peer', () => relayPeers().length === 1)
    const client = await (await resources.client()).dial(node.address)
    await second.connect(node.address)
    await waitFor('the end of its connection', () => {
      nowMs += 1_000
      return second.libp2p.getConnections().length === 0
    })
    expect(relayPeers()).to.deep.equal([first.peerId])
    expect(client.status).to.equal('open')
  })

  it('relays a push for a shard that only a peer serves, and does not store it', async () => {
    const [near, far] = [await start({ shards: [1] }), await start()]
    const client = await resources.client()
    expect(await push(client, near.address, encodeMessage())).to.include({ statusCode: 505 })
    await near.connect(far.address)
    await waitFor('a relayed message', async () => {
      const { statusCode } = await push(client, near.address, encodeMessage())
      return statusCode === 200 && far.archive.rows.length > 0
    })
    expect(near.archive.rows).to.have.length(0)
  })

  it('derives a missing pubsub topic only with automatic sharding', async () => {
    const [automatic, manual] = [await start({ shards: [], shardsInNetwork: 8 }), await start()]
    const client = await resources.client()
    const request = encodeLightPushRequest({ requestId: 'id', message: encodeMessage() })
    const pushTo = async ({ address }: ReferenceNode) =>
      decodeLightPushResponse(await client.request(address, LIGHT_PUSH_3_PROTOCOL, request))
    expect(await pushTo(manual)).to.include({ statusCode: 420 })
    expect(await pushTo(automatic)).to.include({ statusCode: 200 })
    expect(automatic.archive.rows[0]).to.include({ pubsubTopic: `/waku/2/rs/${CLUSTER}/3` })
  })

  it('relays only the given shards with automatic sharding', async () => {
    expect((await start({ shardsInNetwork: 8 })).pubsubTopics).to.deep.equal([TOPIC])
  })

  it('stamps a pushed message whose timestamp is 0 or missing', async () => {
    const node = await start({ now: () => Number(NOW / 1_000_000n) })
    const client = await resources.client()
    await push(client, node.address, encodeMessage({ timestamp: 0n }))
    await push(client, node.address, encodeMessage({ timestamp: undefined }))
    expect(node.archive.rows.map(({ message }) => message.timestamp)).to.deep.equal([NOW, NOW])
  })

  it('refuses more than ten content topics only together with a cursor', async () => {
    const node = await start()
    const cursor = fromHex(node.archive.add(makeMessage(), TOPIC).hash)
    const client = await resources.client()
    const ask = async (count: number, paginationCursor?: typeof cursor) => {
      const request = encodeStoreQueryRequest({
        requestId: 'id',
        includeData: true,
        pubsubTopic: TOPIC,
        contentTopics: Array.from({ length: count }, (_, index) => `/app/1/${index}/proto`),
        messageHashes: [],
        paginationCursor,
        paginationForward: true
      })
      const answer = await client.request(node.address, STORE_QUERY_3_PROTOCOL, request)
      return decodeStoreQueryResponse(answer, 100).statusCode
    }
    expect([await ask(11), await ask(10, cursor), await ask(11, cursor)]).to.deep.equal([
      200, 200, 400
    ])
  })

  it('answers an undecodable request with a placeholder id', async () => {
    const answer = await push(await resources.client(), (await start()).address, Uint8Array.of(255))
    expect(answer).to.include({ statusCode: 400, requestId: 'N/A' })
  })

  it('up to 0.40, disconnects a client that does not answer metadata requests', async () => {
    const client = await resources.client({})
    const newer = await client.dial((await start({ release: '0.41' })).address)
    const older = await client.dial((await start({ release: '0.40' })).address)
    await waitFor('the end of the connection', () => older.status !== 'open')
    expect(newer.status).to.equal('open')
  })

  it('syncs with a light node', async () => {
    const node = await start({ release: '0.39' })
    await serveSync(node)
    const [ours, theirs] = [
      makeMessage({ timestamp: minutesAgo(9) }),
      makeMessage({ timestamp: minutesAgo(8) })
    ]
    node.archive.add(theirs, TOPIC)
    const archive = createMemoryArchive()
    await archive.putMany([{ ...ours, pubsubTopic: TOPIC, messageHash: messageHash(TOPIC, ours) }])
    const sync = await createSync(
      { node: await connect(node), archive },
      { contentTopics: 'all', automatic: false }
    )
    resources.add(() => sync.close())
    expect(await sync.syncNow()).to.include({ received: 1, sent: 1 })
    await waitFor('our message at the node', () => node.archive.rows.length === 2)
  })

  it('includes shards in sync payloads from 0.40 on', async () => {
    const node = await start({ release: '0.40', limits: NO_LIMITS })
    await serveSync(node)
    const message = makeMessage({ timestamp: NOW })
    node.archive.add(message, TOPIC)
    const time = '8080a8b1e39fe7cb17'
    const ranges = `2a0100${time}0080c0e285e368`
    const request = fromHex(`${ranges}01${'00'.repeat(32)}`)
    const client = await resources.client()
    const answer = await client.request(node.address, RECONCILIATION_PROTOCOL, request)
    const hash = toHex(messageHash(TOPIC, message))
    expect(toHex(answer)).to.equal(`${ranges}0201${time}${hash}00`)
  })

  it('answers a sync payload for other shards with an empty one', async () => {
    const node = await start()
    await serveSync(node)
    const request = fromHex(`2a01070101${'00'.repeat(32)}`)
    const client = await resources.client()
    const answer = await client.request(node.address, RECONCILIATION_PROTOCOL, request)
    expect(toHex(answer)).to.equal('2a0100')
  })

  for (const [release, status] of [
    ['0.42', 'open'],
    ['main', 'reset']
  ] as const) {
    it(`${status === 'reset' ? 'resets' : 'closes'} a sync stream whose payload it cannot read: ${release}`, async () => {
      const node = await start({ release })
      await serveSync(node)
      const stream = await (await resources.client()).open(node.address, RECONCILIATION_PROTOCOL)
      await lpStream(stream).write(Uint8Array.of(255))
      await waitFor('the end of the stream', () => stream.remoteWriteStatus === 'closed')
      expect(stream.status).to.equal(status)
    })
  }

  it('closes the connection when a peer exceeds the smaller flow-control window of 0.38', async () => {
    const { address } = await start({ isSlow: true, release: '0.38' })
    const client = await resources.client()
    const connection = await client.dial(address)
    const sendPart = async (bytes: number): Promise<void> => {
      const request = new Uint8Array(bytes)
      request.set([0xc0, 0x84, 0x3d]) // its length: 1,000,000
      const stream = await client.open(address, LIGHT_PUSH_3_PROTOCOL)
      stream.send(request)
    }
    await sendPart(250_000)
    expect(await push(client, address, encodeMessage())).to.include({ statusCode: 200 })
    await sendPart(256_001)
    await waitFor('the end of the connection', () => connection.status !== 'open')
  })
})
