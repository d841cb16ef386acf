import { expect } from 'chai'
import { ClosedError, ConnectionError } from 'waku-light/errors'
import { LightPushClient } from 'waku-light/light-push'
import { messageHash } from 'waku-light/message'
import {
  type MessagePage,
  parallel,
  STORE_BETA4,
  StoreClient,
  type StoreCriteria,
  sources,
  type WalkOptions
} from 'waku-light/store'
import { delay } from '../../../src/base/lib/async/deadline.ts'
import { Archive } from '../../helpers/archive.ts'
import { collect, failureOf, hashesOf, messageAt } from '../../helpers/collect.ts'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { type FakePeer, FakePeers, never } from '../../helpers/fake-peers.ts'
import { push3Peer } from '../../helpers/push-peers.ts'
import { archivePeer, CONTENT_TOPIC, PUBSUB_TOPIC } from '../../helpers/store-peers.ts'
import { warningsOf } from '../../helpers/warnings.ts'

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
          .to.contain(`${pubsubTopic} (it reports only shards 0, 1 of cluster 1`)
          .and.contain('only shard 3')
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
    const warnings = await warningsOf(async () => {
      expect(await lastPage(new FakePeers([node('one', [2], true)]), BOTH)).to.include({
        completeness: 'unverifiable'
      })
    })
    expect(warnings.join()).to.contain('no node reports serving /waku/2/rs/1/3')
  })

  it('reads the other shards at their nodes if none serves the third', async () => {
    const peers = new FakePeers([node('three', [3]), node('two', [2], true)])
    const warnings = await warningsOf(async () => {
      const page = await lastPage(peers, {
        contentTopics: [...BOTH.contentTopics, '/app/27/a/proto']
      })
      expect([page?.messages.length, page?.completeness]).to.deep.equal([1, 'unverifiable'])
    })
    expect(warnings).to.have.length(1)
  })

  it('throws while the only node of a shard is down, and continues from the position', async () => {
    const archive = new Archive()
    for (let time = 2n; time <= 9n; time++) {
      archive.add(messageAt(time, 'other', OTHER_TOPIC), '/waku/2/rs/1/3')
    }
    for (const strategy of [undefined, sources(1), parallel(2)]) {
      for (let answers of [0, 2]) {
        const dial = () => (answers-- > 0 ? undefined : Promise.reject(new ConnectionError('down')))
        const three = { ...archivePeer(archive, 'three'), shards: [3], dial }
        const store = new StoreClient(new FakePeers([node('two', [2], true), three]))
        const found: string[] = []
        const read = async (position?: string) => {
          for await (const page of store.queryPages(BOTH, { strategy, pageLimit: 2, position })) {
            found.push(...hashesOf(page.messages))
          }
        }
        const { position } = await failureOf('ERR_INCOMPLETE_HISTORY', read)
        answers = Infinity
        await read(position)
        expect(found)
          .to.have.length(9)
          .and.deep.equal(hashesOf(await store.last(BOTH, 20)))
      }
    }
  })

  it('reads all topics without a node that it has never reached, but not without one that serves other shards', async () => {
    let dials = 0
    const dial = () => Promise.reject(new ConnectionError(`down ${++dials}`))
    const withDead = (shards?: number[]) =>
      new StoreClient(new FakePeers([node('two', [2], true), { ...node('dead', shards), dial }]))
    const store = withDead()
    await warningsOf(() => Promise.all([store.page({}), store.count({})]))
    await store.page({})
    expect(dials).to.equal(1)
    for (const strategy of [undefined, sources(2)]) {
      const { messages, completeness } = await store.page({}, { strategy })
      expect([messages.length, completeness]).to.deep.equal([1, 'unverifiable'])
      await failureOf('ERR_NO_USABLE_PEER', () => withDead([3]).page({}, { strategy }))
    }
  })

  it('aborts the requests for other shards if one fails', async () => {
    const peers = new FakePeers([
      {
        ...node('two', [2]),
        answer: ({ signal, index }) =>
          index === 0 ? never(signal) : Promise.reject(new ConnectionError('down'))
      },
      { ...node('three', [3]), dial: () => Promise.reject(new ConnectionError('down')) }
    ])
    await failureOf('ERR_INCOMPLETE_HISTORY', () => lastPage(peers, BOTH))
    expect(peers.requests[0]?.signal.aborted).to.equal(true)
  })

  it('does not call any page complete that lacks a shard', async () => {
    const archive = new Archive()
    for (let time = 1n; time <= 12n; time++) {
      archive.add(messageAt(time, 'one'), PUBSUB_TOPIC)
    }
    const store = new StoreClient(new FakePeers([{ ...archivePeer(archive), shards: [2] }]))
    for (const strategy of [undefined, sources('all'), parallel(2)]) {
      for (const options of [{ size: 1 }, { size: 10 }, { size: 20 }, { size: 2, around: 6n }]) {
        await warningsOf(async () => {
          const page = await store.page(BOTH, { ...options, strategy })
          expect(page.completeness, `size ${options.size}`).to.equal('unverifiable')
        })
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

describe('StoreClient, next to a silent node of unknown shards', () => {
  useFakeClock({ mode: 'auto' })

  it('reads all topics within a short time limit, and warns', async () => {
    const silent: FakePeer = { ...node('silent', undefined), answer: ({ signal }) => never(signal) }
    const store = new StoreClient(new FakePeers([node('two', [2], true), silent]))
    const warnings = await warningsOf(async () => {
      const { messages, completeness } = await store.page({}, { around: 1n, timeoutMs: 300 })
      expect([messages.length, completeness]).to.deep.equal([1, 'unverifiable'])
      expect(await store.count({}, { timeoutMs: 300 })).to.equal(1)
    })
    expect(warnings.join()).to.contain('messages from some shards may be missing')
  })
})

describe('has and lookup, at nodes with different shards', () => {
  useFakeClock({ mode: 'auto' })

  const hash = messageHash(PUBSUB_TOPIC, messageAt(1n, 'one'))
  const absent = new Uint8Array(32)
  const dial = () => Promise.reject(new ConnectionError('down'))

  it('delivers what it has found, and then throws if the node of another shard is down', async () => {
    const store = new StoreClient(
      new FakePeers([node('two', [2], true), { ...node('three', [3]), dial }])
    )
    const hashes = [...Array.from({ length: 150 }, (_, index) => absent.with(0, index)), hash]
    const messages = store.lookup(hashes)
    expect((await messages.next()).value.messageHash).to.deep.equal(hash)
    await failureOf('ERR_CONNECTION', () => messages.next())
    expect(await store.has([hash])).to.deep.equal([true])
    expect(await store.has([absent], { within: CRITERIA })).to.deep.equal([false])
    expect(await store.has([absent], { peerId: 'two' })).to.deep.equal([false])
  })

  const dead = { ...node('dead', undefined), dial }
  const silent: FakePeer = { ...node('silent', undefined), answer: ({ signal }) => never(signal) }

  it('does without a node that was never reached, or that keeps no history', async () => {
    const relay = { ...node('relay', [3]), protocols: [] }
    for (const [other, within] of [
      [dead],
      [silent],
      [{ ...silent, shards: [] }],
      [relay],
      [relay, BOTH]
    ] as const) {
      const store = new StoreClient(new FakePeers([node('two', [2], true), other]))
      const warnings = await warningsOf(async () => {
        const has = await store.has([hash, absent], { within, timeoutMs: 3_000 })
        expect(has, other.peerId).to.deep.equal([true, false])
      })
      expect(warnings, other.peerId).to.have.length(other.shards === undefined ? 1 : 0)
    }
  })

  it('throws if only such a node can serve a named shard, unless another keeps more than it states', async () => {
    const has = (first: FakePeer) =>
      new StoreClient(new FakePeers([first, dead])).has([absent], { within: CRITERIA })
    await failureOf('ERR_CONNECTION', () => has(node('zero', [0])))
    expect(await has(node('more', [0], true))).to.deep.equal([false])
  })

  it('searches only the shard of an old node, and only once', async () => {
    const old = { ...node('old', [3]), protocols: [STORE_BETA4.protocol] }
    const peers = new FakePeers([node('two', [2], true), old])
    const hashes = Array.from({ length: 150 }, (_, index) => absent.with(0, index))
    await new StoreClient(peers).has(hashes, { within: BOTH })
    expect(peers.requests.map(({ peerId }) => peerId)).to.deep.equal(['two', 'two', 'old'])
  })

  it('does not warn about topics that the app has left out of a search', async () => {
    const old = { ...node('old', [3]), protocols: [STORE_BETA4.protocol] }
    const store = new StoreClient(new FakePeers([node('two', [2], true), old]))
    const within = { pubsubTopic: '/waku/2/rs/1/3' }
    expect(await warningsOf(() => store.has([absent], { within }))).to.deep.equal([])
  })

  it('prefers a further node that states the shard to one that states none', async () => {
    const peers = new FakePeers([node('zero', [0]), node('none', []), node('two', [2], true)])
    expect(await new StoreClient(peers).has([hash])).to.deep.equal([true])
  })

  it('asks the node of the named shard first, and no further node of the same shards', async () => {
    const peers = new FakePeers([node('three', [3]), node('two', [2]), node('twin', [2])])
    await new StoreClient(peers).has([absent], { within: CRITERIA })
    await new StoreClient(peers).has([absent])
    expect(peers.requests.map(({ peerId }) => peerId)).to.deep.equal(['two', 'three', 'two'])
  })

  it('needs no node of another shard for the hash that a push has returned', async () => {
    const pushed = await new LightPushClient(new FakePeers([push3Peer()])).push({
      contentTopic: CONTENT_TOPIC,
      payload: new Uint8Array(1)
    })
    const store = new StoreClient(
      new FakePeers([node('two', [2]), { ...node('three', [3]), dial }])
    )
    expect(await store.has([pushed.messageHash!])).to.deep.equal([false])
    await failureOf('ERR_CONNECTION', () => store.has([pushed.messageHash!, absent]))
  })

  /** A node that states its shards once it is connected. */
  function unreached(peer: FakePeer, dialMs: number): FakePeer {
    let isConnected = false
    return {
      ...peer,
      get shards() {
        return isConnected ? peer.shards : undefined
      },
      async dial(signal) {
        if (!isConnected) await delay(dialMs, signal)
        isConnected = true
      }
    }
  }

  it('warns about a further node on a slow link, and uses it once it has connected', async () => {
    const slow = unreached(node('two', [2], true), 5_000)
    const store = new StoreClient(new FakePeers([unreached(node('zero', [0]), 900), slow]))
    expect((await warningsOf(() => store.has([hash]))).join()).to.contain('may miss messages')
    await new Promise((resolve) => setTimeout(resolve, 4_000))
    expect(await store.has([hash])).to.deep.equal([true])
  })

  it('leaves no dead dial behind on a fast link, since a later call would join it', async () => {
    const peers = new FakePeers([node('zero', [0]), { ...dead, dial: never }])
    await warningsOf(() => new StoreClient(peers).has([hash]))
    await new Promise((resolve) => setTimeout(resolve, 10))
    expect(peers.pending).to.equal(0)
  })

  it('does not move later calls to a node that it has only asked for its shards', async () => {
    const peers = new FakePeers([node('two', [2]), unreached(node('twin', [2]), 10)])
    await new StoreClient(peers).has([absent])
    expect(peers.notes).to.deep.equal(['two: good'])
  })

  it('throws if the light node is closed while it waits for the shards of a node', async () => {
    const closed = { ...dead, dial: () => Promise.reject(new ClosedError()) }
    const store = new StoreClient(new FakePeers([node('zero', [0]), closed]))
    await failureOf('ERR_CLOSED', () => store.has([hash]))
  })

  it('does without a node that adds only shards beyond the network', async () => {
    for (const backup of [dead, silent]) {
      const nodes = [node('zero', [0]), { ...backup, shards: [0, 1] }]
      const store = new StoreClient(new FakePeers(nodes, { clusterId: 1, shards: [0] }))
      expect(await store.has([absent], { timeoutMs: 3_000 })).to.deep.equal([false])
    }
  })

  it('finds a message on a shard that a node states beyond the network', async () => {
    const peers = new FakePeers([node('zero', [0]), node('two', [2], true)], {
      clusterId: 1,
      shards: [0]
    })
    expect(await new StoreClient(peers).has([hash])).to.deep.equal([true])
  })
})

describe('calls without topics, next to a listed node that was never reached', () => {
  useFakeClock({ mode: 'auto' })

  const hash = messageHash(PUBSUB_TOPIC, messageAt(1n, 'one'))
  const absent = new Uint8Array(32)
  const unknown = node('unknown', undefined)
  const others: Record<string, FakePeer> = {
    dead: { ...unknown, dial: () => Promise.reject(new ConnectionError('down')) },
    silent: { ...unknown, answer: ({ signal }) => never(signal) }
  }

  function listed(...nodes: FakePeer[]): StoreClient {
    const peers = nodes.map((one, listIndex) => ({ ...one, listIndex }))
    return new StoreClient(new FakePeers(peers, { clusterId: 1, shards: [2, 3] }))
  }

  for (const [state, other] of Object.entries(others)) {
    it(`throw if it is ${state} and the first node lacks a shard`, async () => {
      const store = listed(node('two', [2], true), other)
      await warningsOf(async () => {
        for (const call of [
          () => store.has([hash, absent]),
          () => collect(store.lookup([absent])),
          () => store.count({}),
          () => collect(store.query({}))
        ]) {
          const { message } = await failureOf('ERR_INCOMPLETE_HISTORY', call)
          expect(message).to.contain('for some shards, unknown')
        }
        expect(await store.has([absent]).catch(String)).to.contain('`within`')
        expect(await store.page({})).to.include({ completeness: 'unverifiable' })
      })
    })

    it(`need no ${state} node if they find everything, or know the shard`, async () => {
      const store = listed(node('two', [2], true), other)
      expect(await store.has([hash])).to.deep.equal([true])
      expect(await store.has([absent], { within: { pubsubTopic: PUBSUB_TOPIC } })).to.deep.equal([
        false
      ])
      expect(await store.count({ pubsubTopic: PUBSUB_TOPIC })).to.equal(1)
    })

    it(`need no ${state} node if those before it serve all of the network's shards`, async () => {
      for (const nodes of [
        [node('both', [2, 3], true), other],
        [node('both', [2, 3], true), other, node('more', [2, 3, 4])],
        [node('two', [2], true), node('three', [3]), other]
      ]) {
        const store = listed(...nodes)
        expect(await store.has([hash, absent])).to.deep.equal([true, false])
        expect(await store.count({})).to.equal(1)
      }
    })
  }
})
