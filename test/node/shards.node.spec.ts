import { expect } from 'chai'
import { openChannel, text } from 'waku-light/channel'
import { FilterClient } from 'waku-light/filter'
import { LIGHT_PUSH_2, LIGHT_PUSH_3, LightPushClient } from 'waku-light/light-push'
import { toShard } from 'waku-light/message'
import { createLightNode, type LightNodeOptions } from 'waku-light/node'
import { createOutbox, memoryStorage } from 'waku-light/outbox'
import { StoreClient } from 'waku-light/store'
import { createServiceNode, type ServiceNodeOptions } from 'waku-light-service-node'
import { ReferenceNode } from '../../service-node/test/reference-node/reference-node.ts'
import { encodeMetadata, METADATA_PROTOCOL } from '../../src/base/wire/index.ts'
import { failureOf } from '../helpers/collect.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { warningsOf } from '../helpers/warnings.ts'
import { until } from './helpers/light-node.ts'

const FOUR = [0, 1, 2, 3]
const EIGHT = [0, 1, 2, 3, 4, 5, 6, 7]
const network = { clusterId: 66, shards: EIGHT }

/** A topic on one of eight shards. */
function topicOn(shard: number): string {
  const topics = Array.from({ length: 100 }, (_, index) => `/app-${index}/1/room/plain`)
  return topics.find((topic) => toShard(topic, EIGHT) === shard)!
}

describe('nodes with different shards', () => {
  const open: { close(): unknown }[] = []
  const add = <T extends { close(): unknown }>(one: T): T => {
    open.unshift(one)
    return one
  }
  const start = async (options: LightNodeOptions) => add(await createLightNode(options))

  async function serve(
    shards: number[],
    clusterId = 66,
    options: Partial<ServiceNodeOptions> = {}
  ): Promise<string> {
    const listen = ['/ip4/127.0.0.1/tcp/0/ws']
    const service = await createServiceNode({
      clusterId,
      shards,
      standalone: true,
      listen,
      ...options
    })
    return add(service).multiaddrs[0]!
  }

  /** Unlike our node, the reference node accepts a subscription to any shard. */
  async function model(shards: number[]): Promise<ReferenceNode> {
    const service = await ReferenceNode.start({ clusterId: 66, shards })
    add({ close: () => service.stop() })
    return service
  }

  afterEach(async () => {
    for (const one of open.splice(0)) {
      await one.close()
    }
  })

  for (const [shards, remoteShards] of [
    [FOUR, EIGHT],
    [EIGHT, FOUR],
    [EIGHT, [5]]
  ] as [number[], number[]][]) {
    it(`are reported while one with ${remoteShards.join()} joins one with ${shards.join()}, whose shards stay in use`, async () => {
      const node = await start({ serviceNodes: [await serve(shards)] })
      await node.ready('store')
      const other = await serve(remoteShards)
      const warnings = await warningsOf(async () => {
        const changed = until(node, ({ networkError }) => networkError !== undefined)
        const { peerId } = await node.dial(other)
        const { status, networkError } = await changed
        expect(status).to.equal('ready')
        expect(networkError).to.deep.include({
          code: 'ERR_SHARD_MISMATCH',
          shards,
          remoteShards,
          peerId
        })
      })
      expect(warnings).to.have.length(1)
      expect(warnings[0]).to.include('set network: { clusterId, shards }')
      expect(await node.network()).to.deep.equal({ clusterId: 66, shards })
      const cleared = until(node, ({ networkError }) => networkError === undefined)
      node.removeServiceNode(other)
      await cleared
    })
  }

  it('are reported if they are in different clusters', async () => {
    const node = await start({ serviceNodes: [await serve(EIGHT)] })
    await node.ready('store')
    const other = await serve(EIGHT, 67)
    const warnings = await warningsOf(async () => {
      await node.dial(other).catch(() => undefined)
      await until(node, ({ networkError }) => networkError !== undefined)
    })
    expect(node.state.networkError).to.include({ code: 'ERR_CLUSTER_MISMATCH' })
    expect(warnings.join()).to.include('cluster 67')
  })

  it('fail a push only to a topic that they put on different shards', async () => {
    const node = await start({ serviceNodes: [await serve(FOUR)] })
    const push = (contentTopic: string, options = {}) =>
      new LightPushClient(node).push({ contentTopic, payload: Uint8Array.of(1) }, options)
    expect(await push(topicOn(5))).to.include({ status: 'published' })
    for (const [other, code, agreed] of [
      [await serve(EIGHT), 'ERR_SHARD_MISMATCH', 'published'],
      [await serve(FOUR, 67), 'ERR_CLUSTER_MISMATCH', 'failed']
    ] as const) {
      await warningsOf(async () => {
        await node.dial(other).catch(() => undefined)
        await until(node, ({ networkError }) => networkError !== undefined)
        const { status, attempts, error } = await push(topicOn(5))
        expect([status, attempts, error?.code]).to.deep.equal(['failed', [], code])
        expect(await push(topicOn(1))).to.include({ status: agreed })
        const chosen = await push(topicOn(5), { pubsubTopic: '/waku/2/rs/66/1' })
        expect(chosen).to.include({ status: 'published' })
        node.removeServiceNode(other)
      })
    }
    expect(await push(topicOn(5))).to.include({ status: 'published' })
  })

  it('are not reported if the network is given or public, or if only their order differs', async () => {
    for (const [options, addresses] of [
      [{ network }, [await serve(FOUR), await serve(EIGHT)]],
      [{}, [await serve(FOUR, 2), await serve(EIGHT, 2)]],
      [{}, [await serve([4, 5]), await serve([5, 4])]]
    ] as const) {
      const node = await start({ ...options, serviceNodes: addresses })
      await node.network()
      await Promise.all(addresses.map((address) => node.dial(address)))
      expect(node.state).not.to.have.property('networkError')
    }
  })

  it("show in the status of both users' channels, unless the app has chosen the shard [slow]", async () => {
    const addresses = [await serve(FOUR), await serve(EIGHT)]
    await warningsOf(async () => {
      for (const serviceNodes of [addresses, addresses.toReversed()]) {
        const node = await start({ serviceNodes })
        const options = { codec: text(), connect: async () => node }
        const chat = add(await openChannel(topicOn(5), options))
        await waitFor('the error', () => chat.status.error?.name === 'ShardMismatchError')
        await waitFor('live all the same', () => chat.status.connection === 'live')
        const pubsubTopic = '/waku/2/rs/66/1'
        const chosen = add(await openChannel(topicOn(6), { ...options, pubsubTopic }))
        await waitFor('live', () => chosen.status.connection === 'live')
        expect(chosen.status.error).to.equal(undefined)
      }
    })
  })

  it('leave a topic missing, and its channel not live, until a node serves its shard', async () => {
    const node = await start({ network, serviceNodes: [(await model(FOUR)).address] })
    const criteria = { contentTopics: [topicOn(1), topicOn(5)] }
    const subscription = add(await new FilterClient(node).subscribe(criteria, () => undefined))
    expect(subscription.state.missingTopics).to.deep.equal([topicOn(5)])
    const chat = add(await openChannel(topicOn(5), { codec: text(), connect: async () => node }))
    const connections = new Set<string>()
    chat.onChange(() => connections.add(chat.status.connection))
    await waitFor('the reason', () => /does not serve/.test(String(chat.status.error)))
    expect([...connections]).not.to.include('live')
    node.addServiceNode(await serve(EIGHT))
    await waitFor('no missing topic', () => subscription.state.missingTopics.length === 0)
    await waitFor('live', () => chat.status.connection === 'live')
  })

  it('take each message at the node of its shard, where has finds it', async () => {
    const serviceNodes = await Promise.all(EIGHT.map((shard) => serve([shard])))
    const writer = new LightPushClient(await start({ serviceNodes, network }))
    const hashes = []
    for (const shard of EIGHT.toReversed()) {
      const message = { contentTopic: topicOn(shard), payload: new Uint8Array(1) }
      const { status, messageHash } = await writer.push(message)
      expect(status).to.equal('published')
      hashes.push(messageHash!.slice())
    }
    const reader = new StoreClient(await start({ serviceNodes, network }))
    const within = { contentTopics: EIGHT.map(topicOn) }
    expect(await reader.has(hashes, { within })).to.deep.equal(EIGHT.map(() => true))
    expect(await reader.has(hashes)).to.deep.equal(EIGHT.map(() => true))
  })

  it('take turns at single attempts while both fail', async () => {
    const gone = await serve(EIGHT)
    await open.shift()!.close()
    const node = await start({ serviceNodes: [await serve([0]), gone], network })
    await node.ready('light-push')
    await waitFor('the shards', () => node.servicePeers.candidates()[0]!.shards !== undefined)
    const push = () =>
      new LightPushClient(node).push(
        { contentTopic: topicOn(1), payload: new Uint8Array(1) },
        { retry: false }
      )
    const reasons = []
    for (let count = 0; count < 4; count++) {
      reasons.push((await push()).attempts[0]!.reason)
    }
    expect(reasons).to.deep.equal(['not-sent', 'refused', 'not-sent', 'refused'])
  })

  it('do not let a node without a store end a look-up when it goes down', async () => {
    const relay = await model([4])
    for (const protocol of relay.libp2p.getProtocols().filter((one) => one.includes('/store'))) {
      await relay.libp2p.unhandle(protocol)
    }
    const node = await start({ serviceNodes: [await serve(FOUR)], network })
    const { peerId } = await node.dial(relay.address)
    const find = () => node.peers.find((peer) => peer.peerId === peerId)!
    await waitFor('its services', () => find().services !== undefined)
    await relay.stop()
    await waitFor('its end', () => !find().isConnected)
    expect(await new StoreClient(node).has([new Uint8Array(32)])).to.deep.equal([false])
  })

  for (const protocol of [LIGHT_PUSH_3, LIGHT_PUSH_2]) {
    it(`keep their own shards after one refusal, with ${protocol.protocol}`, async () => {
      const forbidden = topicOn(0).replace('room', 'news')
      const serviceNodes = [
        await serve([0], 66, { authorize: ({ contentTopic }) => contentTopic !== forbidden }),
        await serve([1])
      ]
      const node = await start({ serviceNodes, network })
      const lightPush = new LightPushClient(node, { protocols: [protocol] })
      const push = (contentTopic: string, retry: boolean) =>
        lightPush.push({ contentTopic, payload: new Uint8Array(1) }, { retry })
      await push(topicOn(0), true)
      await push(topicOn(1), true)
      for (const retry of [false, true]) {
        expect((await push(forbidden, retry)).status).not.to.equal('published')
        for (const shard of [1, 0, 1, 1, 0, 1]) {
          expect(await push(topicOn(shard), false)).to.include({ status: 'published' })
        }
      }
    })
  }

  it('do not let a node of another cluster end a look-up', async () => {
    const serviceNodes = [await serve(FOUR), await serve(EIGHT, 67)]
    const store = new StoreClient(await start({ serviceNodes, network }))
    await warningsOf(async () => {
      for (const within of [{ contentTopics: [topicOn(0), topicOn(5)] }, undefined]) {
        expect(await store.has([new Uint8Array(32)], { within })).to.deep.equal([false])
      }
    })
  })

  it("give an outbox the right node's reason for a refusal", async () => {
    const forbidding = await serve([0], 66, { authorize: ({ action }) => action !== 'push' })
    const serviceNodes = [forbidding, await serve([1])]
    const lightPush = new LightPushClient(await start({ serviceNodes, network }))
    const outbox = add(
      await createOutbox({ lightPush, storage: memoryStorage() }, { confirm: 'published' })
    )
    await outbox.enqueue({ contentTopic: topicOn(0), payload: new Uint8Array(1) })
    await waitFor('the refusal', () => outbox.list()[0]?.statusCode !== undefined)
    expect(outbox.list()[0]).to.include({ statusCode: 403 })
  })

  it('name the cure in a channel if an own network has the cluster id of a public one', async () => {
    const serviceNodes = [await serve(EIGHT, 16)]
    const connect = () => start({ serviceNodes })
    const chat = add(await openChannel(topicOn(0), { codec: text(), connect }))
    await chat.send('hello')
    await waitFor('the failure', () => chat.messages[0]?.status === 'failed')
    expect(chat.messages[0]!.reason).to.match(/does not serve \/waku\/2\/rs\/16\/32.*set network/)
    await failureOf('ERR_NOT_STORED', () => chat.close())
  })

  it('let a node with the shard confirm that a message is stored', async () => {
    const serviceNodes = [await serve(FOUR), await serve(EIGHT)]
    const node = await start({ network, serviceNodes })
    await Promise.all(serviceNodes.map((address) => node.dial(address)))
    const lightPush = new LightPushClient(node, { store: new StoreClient(node) })
    const message = { contentTopic: topicOn(5), payload: Uint8Array.of(1) }
    const result = await lightPush.push(message, { confirm: 'stored' })
    expect(result).to.include({ status: 'published', stored: true })
  })

  it('do not end a call of subscribe before the node with the shard has answered', async () => {
    const serviceNodes = [(await model(FOUR)).address, await serve(EIGHT)]
    const node = await start({ network, serviceNodes })
    const criteria = { contentTopics: [topicOn(5)] }
    const { state } = add(
      await new FilterClient(node).subscribe(criteria, () => undefined, { redundancy: 1 })
    )
    expect(state).to.deep.equal({ peerIds: [node.peers[1]?.peerId], missingTopics: [] })
  })

  it('deliver a shard that a node serves without stating it, which is then no longer missing', async () => {
    const service = await model(EIGHT)
    service.answer(METADATA_PROTOCOL, () => encodeMetadata({ clusterId: 66, shards: [0] }))
    const node = await start({ network, serviceNodes: [service.address] })
    const contentTopic = topicOn(5)
    let received = 0
    const subscription = add(
      await new FilterClient(node).subscribe({ contentTopics: [contentTopic] }, () => received++)
    )
    expect(subscription.state.missingTopics).to.deep.equal([contentTopic])
    await new LightPushClient(node).push({ contentTopic, payload: Uint8Array.of(1) })
    await waitFor('the message', () => received === 1)
    expect(subscription.state.missingTopics).to.deep.equal([])
  })
})
