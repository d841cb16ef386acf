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
    const both = { contentTopics: [CONTENT_TOPIC, OTHER_TOPIC] }
    expect(await lastPage(new FakePeers([node('one', [2], true)]), both)).to.include({
      completeness: 'unverifiable'
    })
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
