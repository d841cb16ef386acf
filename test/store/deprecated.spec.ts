import { expect } from 'chai'
import { assertNetworkConfig, toPubsubTopic, toShard } from 'waku-light/message'
import { fillGaps, STORE_BETA4, StoreClient, sources } from 'waku-light/store'
import { Archive } from '../helpers/archive.ts'
import { collect, messageAt } from '../helpers/collect.ts'
import { type FakePeer, FakePeers, never } from '../helpers/fake-peers.ts'
import { archivePeer, CONTENT_TOPIC, PUBSUB_TOPIC } from '../helpers/store-peers.ts'

const CRITERIA = { contentTopics: [CONTENT_TOPIC] }

function peerWith(...times: bigint[]): FakePeer {
  const archive = new Archive()
  for (const time of times) {
    archive.add(messageAt(time, 'text'), PUBSUB_TOPIC)
  }
  return archivePeer(archive, times.join())
}

describe('deprecated names of history', () => {
  it('walker and fillGaps merge the nodes in every call', async () => {
    const store = new StoreClient(new FakePeers([peerWith(2n), peerWith(1n)]), { now: () => 0 })
    const options = { walker: fillGaps('all') }
    expect(await collect(store.query(CRITERIA, options))).to.have.length(2)
    expect(await store.last(CRITERIA, 5, options)).to.have.length(2)
    const [page] = await collect(store.queryPages(CRITERIA, options))
    expect(page?.lacks).to.have.length(2)
    const following = store.follow(CRITERIA, options)
    expect((await following.next()).value).to.include({ timestamp: 1n })
    await following.return(undefined)
  })

  it('patienceMs drops a silent node', async () => {
    const silent: FakePeer = { ...peerWith(2n), answer: ({ signal }) => never(signal) }
    const store = new StoreClient(new FakePeers([peerWith(1n), silent]))
    const [page] = await collect(
      store.queryPages(CRITERIA, { walker: sources(2, { patienceMs: 7 }) })
    )
    expect(page?.sources[1]?.failure?.error).to.include({ timeoutMs: 7 })
  })

  it('generations selects a protocol that has only orderKey', async () => {
    const generations = [{ ...STORE_BETA4, sortKey: undefined }]
    const store = new StoreClient(new FakePeers([peerWith(1n, 2n)]), { generations })
    const [page] = await collect(store.queryPages(CRITERIA))
    expect(page?.protocol).to.equal(STORE_BETA4.protocol)
    expect(page?.messages).to.have.length(2)
  })

  it('shardCount picks the same shard as the list', () => {
    expect(toShard(CONTENT_TOPIC, 8)).to.equal(2)
    expect(toPubsubTopic(CONTENT_TOPIC, { clusterId: 1, shardCount: 8 })).to.equal(PUBSUB_TOPIC)
    expect(() => assertNetworkConfig({ clusterId: 1, shardCount: 0 })).to.throw('shardCount')
  })
})
