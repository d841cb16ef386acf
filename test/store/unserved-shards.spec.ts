import { expect } from 'chai'
import {
  type MessagePage,
  parallel,
  StoreClient,
  type StoreCriteria,
  sources,
  type WalkOptions
} from 'waku-light/store'
import { Archive } from '../helpers/archive.ts'
import { collect, messageAt } from '../helpers/collect.ts'
import { type FakePeer, FakePeers } from '../helpers/fake-peers.ts'
import { archivePeer, CONTENT_TOPIC, PUBSUB_TOPIC } from '../helpers/store-peers.ts'

/** One topic on shard 2, and one on shard 3. */
const CRITERIA = { contentTopics: [CONTENT_TOPIC] }
const OTHER_TOPIC = '/toychat/2/a/proto'
const BOTH = { contentTopics: [CONTENT_TOPIC, OTHER_TOPIC] }

function node(peerId: string, shards: readonly number[] | undefined, hasMessage = false): FakePeer {
  const archive = new Archive()
  if (hasMessage) {
    archive.add(messageAt(1n, 'one'), PUBSUB_TOPIC)
  }
  return { ...archivePeer(archive, peerId), shards }
}

async function lastPage(
  peers: FakePeers,
  criteria: StoreCriteria = CRITERIA,
  options: WalkOptions = {}
): Promise<MessagePage | undefined> {
  return (await collect(new StoreClient(peers).queryPages(criteria, options))).at(-1)
}

describe('StoreClient, at nodes that do not serve the shard', () => {
  it('switches to a node that serves the shard, and tries that node first from then on', async () => {
    // The client learns the shards of a node when it connects.
    const other = {
      ...node('other', undefined),
      get shards() {
        return peers.requests.length > 0 ? [0, 1] : undefined
      }
    }
    const peers: FakePeers = new FakePeers([other, node('right', [2], true)])
    for (const asked of [['other', 'right'], ['right']]) {
      const before = peers.requests.length
      const page = await lastPage(peers)
      expect(page).to.include({ peerId: 'right', completeness: 'complete' })
      expect(page?.messages).to.have.length(1)
      expect(peers.requests.slice(before).map(({ peerId }) => peerId)).to.deep.equal(asked)
    }
  })

  it('names the requested topic and the stated shards if no node serves it', async () => {
    const peers = new FakePeers([node('one', [0, 1]), node('two', [3])])
    for (const pubsubTopic of [PUBSUB_TOPIC, '/waku/2/default-waku/proto', '/waku/2/rs/9/3']) {
      for (const strategy of [undefined, sources('all'), parallel(2)]) {
        expect(await lastPage(peers, { ...CRITERIA, pubsubTopic }, { strategy }).catch(String))
          .to.contain(`${pubsubTopic}, only shards 0, 1 of cluster 1`)
          .and.contain('only shards 3')
      }
    }
  })

  it('accepts a quiet time at a node that serves more than it states', async () => {
    const peers = new FakePeers([node('one', [0], true)])
    expect(await lastPage(peers, { ...CRITERIA, timeStart: 5n })).to.include({
      completeness: 'unverifiable'
    })
  })

  it('does not report a history as complete if the node serves only some of its shards', async () => {
    expect(await lastPage(new FakePeers([node('one', [2], true)]), BOTH)).to.include({
      completeness: 'unverifiable'
    })
  })

  it('does not call any page complete that lacks a shard', async () => {
    const archive = new Archive()
    for (let time = 1n; time <= 12n; time++) {
      archive.add(messageAt(time, 'one'), PUBSUB_TOPIC)
    }
    const store = new StoreClient(new FakePeers([{ ...archivePeer(archive), shards: [2] }]))
    for (const strategy of [undefined, sources('all'), parallel(2)]) {
      for (const options of [{ size: 1 }, { size: 10 }, { size: 20 }, { size: 2, around: 6n }]) {
        const page = await store.page(BOTH, { ...options, strategy })
        expect(page.completeness, `size ${options.size}`).to.equal('unverifiable')
      }
    }
  })

  it('counts each shard at a node that serves it, and fails if there is none', async () => {
    const archive = new Archive()
    archive.add({ ...messageAt(2n, 'two'), contentTopic: OTHER_TOPIC }, '/waku/2/rs/1/3')
    const [two, three] = [node('two', [2], true), { ...archivePeer(archive, 'three'), shards: [3] }]
    const store = new StoreClient(new FakePeers([two, three]))
    expect([await store.count(BOTH), await store.count(BOTH, { limit: 1 })]).to.deep.equal([2, 1])
    for (const peers of [[two], [two, node('zero', [0])]]) {
      const error = await new StoreClient(new FakePeers(peers)).count(BOTH).catch(String)
      expect(error).to.contain('does not serve /waku/2/rs/1/3')
    }
  })

  it('accepts messages from any node, and trusts nodes that do not announce their shards', async () => {
    for (const peer of [node('one', [0], true), node('one', undefined), node('one', [2, 3])]) {
      expect(await lastPage(new FakePeers([peer]))).to.include({ completeness: 'complete' })
    }
  })

  it('lets the service peers search for a store before it picks nodes', async () => {
    for (const strategy of [undefined, sources('all'), parallel(2)]) {
      const known: FakePeer[] = []
      const waitForConnection = async (_signal: AbortSignal, protocols?: readonly string[]) => {
        if (protocols?.[0]?.includes('store')) {
          known[0] ??= node('found', [2], true)
        }
      }
      const peers = Object.assign(new FakePeers(known), { waitForConnection })
      expect(await lastPage(peers, CRITERIA, { strategy })).to.include({ peerId: 'found' })
    }
  })
})
