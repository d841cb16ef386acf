import { expect } from 'chai'
import { createMemoryArchive } from 'waku-light/archive'
import { createLightNode } from 'waku-light/node'
import { StoreClient, type StoredMessage } from 'waku-light/store'
import { createSync, type SyncOptions } from 'waku-light/sync'
import {
  ReferenceNode,
  type ReferenceNodeOptions
} from '../../../service-node/test/reference-node/reference-node.ts'
import { serveSync } from '../../../service-node/test/reference-node/sync.ts'
import { collect } from '../../helpers/collect.ts'
import { makeMessages, NOW_MS, sleepLong } from './fixtures.ts'

const pubsubTopic = '/waku/2/rs/1/0'
const RARE = '/app/1/rare/proto'
const HOUR_MS = 3_600_000

describe('at the model of the reference node', () => {
  const closing: (() => Promise<void>)[] = []
  afterEach(async () => {
    for (const close of closing.splice(0).reverse()) {
      await close()
    }
  })

  async function start(
    model: Partial<ReferenceNodeOptions>,
    messages: readonly StoredMessage[],
    options: SyncOptions = {}
  ) {
    const network = { clusterId: 1, shards: [0], maxMessageBytes: model.maxMessageBytes }
    const peer = await ReferenceNode.start({ ...network, ...model, now: () => NOW_MS })
    closing.push(() => peer.stop())
    await serveSync(peer)
    for (const message of messages) {
      peer.archive.add(message, pubsubTopic)
    }
    // Without a peer id, as people type the address of a local node.
    const node = await createLightNode({ network, serviceNodes: [peer.address.split('/p2p/')[0]!] })
    const archive = createMemoryArchive()
    const platform = { now: () => NOW_MS, sleep: sleepLong }
    const sync = await createSync(
      { node, archive },
      { contentTopics: 'all', automatic: false, platform, ...options }
    )
    closing.push(
      () => node.close(),
      () => sync.close()
    )
    return { peer, node, archive, sync }
  }

  it('sync downloads one message of other topics if the node has none on ours', async () => {
    const others = makeMessages(2_000, { pubsubTopic, payload: new Uint8Array(1_000) })
    const { peer, sync } = await start({ release: '0.39' }, others, { contentTopics: [RARE] })
    let rejected = 0
    sync.onEvent(({ type }) => {
      rejected += Number(type === 'sync:rejected')
    })
    const result = await sync.syncNow()
    expect(result).to.include({ outcome: 'in-sync', missing: 0, peerId: peer.peerId })
    expect(result.receivedBytes).to.be.below(35_000)
    expect(rejected).to.equal(1)

    for (const message of makeMessages(3, { pubsubTopic, contentTopic: RARE })) {
      peer.archive.add(message, pubsubTopic)
    }
    expect(await sync.syncNow()).to.include({ outcome: 'reconciled', received: 3 })
    expect(await sync.syncNow()).to.include({ outcome: 'in-sync' })
    expect(rejected).to.equal(1)
  })

  it('sync gives the node its first messages on a topic', async () => {
    const others = makeMessages(50, { pubsubTopic })
    const { archive, sync } = await start({ release: '0.39' }, others, { contentTopics: [RARE] })
    await archive.putMany(makeMessages(3, { pubsubTopic, contentTopic: RARE }))
    expect(await sync.syncNow()).to.include({ outcome: 'reconciled', sent: 3, received: 0 })
    expect(await sync.syncNow()).to.include({ outcome: 'in-sync' })
  })

  for (const release of ['0.39', '0.40', '0.42'] as const) {
    it(`sync does not claim the hours that ${release} skips`, async () => {
      const messages = [3 * 3_600, 60].flatMap((ago) => makeMessages(2, { pubsubTopic }, ago))
      const { sync } = await start({ release }, messages, { pubsubTopics: [pubsubTopic] })
      const from = new Date(NOW_MS - 6 * HOUR_MS)
      const result = await sync.syncNow({ from })
      expect(result).to.include({ outcome: 'partial', received: 2 })
      expect(NOW_MS - Number(result.comparedSince) / 1e6).to.be.within(0.7 * HOUR_MS, HOUR_MS)
      expect(await sync.syncNow()).to.include({ outcome: 'in-sync' })
    })
  }

  it('the store client reads and looks up 30 messages of 900 kB [slow]', async () => {
    const messages = makeMessages(30, { pubsubTopic, payload: new Uint8Array(900_000) })
    const { node } = await start({ maxMessageBytes: 1024 * 1024 }, messages)
    const store = new StoreClient(node, { requestTimeoutMs: 120_000 })
    const options = { timeoutMs: 240_000 }
    const hashes = messages.map(({ messageHash }) => messageHash).reverse()
    for (const found of [store.query({}, options), store.lookup(hashes, options)]) {
      expect((await collect(found)).map(({ messageHash }) => messageHash)).to.deep.equal(hashes)
    }
  })
})
