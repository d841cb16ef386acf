import { expect } from 'chai'
import { createFeed, follow, LightPushClient, StoreClient, text } from 'waku-light'
import { createMemoryArchive } from 'waku-light/archive'
import { FilterClient } from 'waku-light/filter'
import { createLightNode, type LightNode } from 'waku-light/node'
import { createResume } from 'waku-light/resume'
import { parallel, sources } from 'waku-light/store'
import { createSync } from 'waku-light/sync'
import { Resources } from '../../service-node/test/helpers/resources.ts'
import { collect, failure, failureOf } from '../helpers/collect.ts'
import { waitFor } from '../helpers/wait-for.ts'

describe('an empty or undefined list of content topics', () => {
  const resources = new Resources()
  const none = { contentTopics: [] }
  const requests: string[] = []
  let node: LightNode
  let store: StoreClient
  let filter: FilterClient
  let hash: Uint8Array

  beforeEach(async () => {
    const service = await resources.node({
      standalone: true,
      authorize: ({ action }) => requests.push(action) > 0
    })
    node = await createLightNode({ serviceNodes: service.multiaddrs })
    resources.add(() => node.close())
    store = new StoreClient(node)
    filter = new FilterClient(node)
    const message = { contentTopic: '/other/1/room/plain', payload: Uint8Array.of(65) }
    hash = (await new LightPushClient(node).push(message)).messageHash!
    requests.length = 0
  })

  afterEach(() => resources.release())

  it('matches nothing in a read, and sends no request', async () => {
    for (const criteria of [none, { ...none, pubsubTopic: '/waku/2/rs/0/0' }]) {
      for (const strategy of [undefined, sources(2), parallel(2)]) {
        const page = await store.page(criteria, { strategy, codec: text() })
        expect(page).to.deep.include({ messages: [], completeness: 'complete' })
        expect(await store.last(criteria, 5, { strategy })).to.deep.equal([])
        const [last, ...others] = await collect(store.queryPages(criteria, { strategy }))
        expect([last?.completeness, others]).to.deep.equal(['complete', []])
        expect(await collect(store.query(criteria, { position: last?.position }))).to.deep.equal([])
      }
      expect(await store.count(criteria)).to.equal(0)
      expect(await collect(store.queryHashes(criteria))).to.deep.equal([])
      expect(await store.has([hash], { within: criteria })).to.deep.equal([false])
    }
    expect(await failure(() => store.page(none, { signal: AbortSignal.abort('stop') }))).to.equal(
      'stop'
    )
    expect(requests).to.deep.equal([])
    expect(await store.count({})).to.equal(1)
  })

  it('matches nothing in a feed, `follow` or a subscription', async () => {
    const feed = createFeed(store, none, { codec: text(), filter })
    resources.add(feed.subscribe(() => {}))
    await waitFor('the feed', () => feed.getState().status === 'ready')
    expect(feed.getState()).to.deep.include({ messages: [], hasOlder: false })

    const ending = new AbortController()
    let polls = 0
    const onProgress = () => ++polls === 3 && ending.abort('stop')
    const options = { filter, intervalMs: 10, signal: ending.signal, onProgress }
    const following = follow(store, { ...none, timeStart: 0n }, options)
    expect(await failure(() => following.next())).to.equal('stop')

    const subscription = await filter.subscribe(none, () => {})
    expect(subscription.state).to.deep.equal({ peerIds: [], missingTopics: [] })
    await subscription.close()
    expect(requests).to.deep.equal([])
  })

  it('is an error if it is undefined, but other criteria may be', async () => {
    const loading = { contentTopics: undefined }
    const archive = createMemoryArchive()
    for (const call of [
      () => store.page(loading),
      () => store.page({ ...loading, pubsubTopic: '/waku/2/rs/0/0' }),
      () => store.last(loading, 1),
      () => store.count(loading),
      () => store.query(loading),
      () => store.queryPages(loading),
      () => store.queryHashes(loading),
      () => store.has([hash], { within: loading }),
      () => store.lookup([hash], { within: loading }),
      () => follow(store, loading),
      () => createFeed(store, loading, { codec: text() }),
      () => createResume({ archive, store, node }, loading),
      () => createResume({ archive, store, node }, Object.create(loading)),
      () => collect(archive.walk(loading)),
      () => collect(archive.walkKeys(loading))
    ] as (() => unknown)[]) {
      const { message } = await failureOf('ERR_INVALID_ARGUMENT', call)
      expect(message).to.match(/contentTopics is undefined; wait .* or omit the key/)
    }
    expect(requests).to.deep.equal([])
    expect(await store.count({ pubsubTopic: undefined, timeStart: undefined })).to.equal(1)
  })

  it('archives nothing, and claims nothing about all topics', async () => {
    const archive = createMemoryArchive()
    for (const privacy of [undefined, 'time-range'] as const) {
      await createResume({ archive, store, filter, node }, { ...none, privacy }).run()
    }
    await failureOf('ERR_INVALID_ARGUMENT', () => createSync({ node, archive }, none))
    expect([await collect(archive.walk()), requests]).to.deep.equal([[], []])
    await createResume({ archive, store, node }).run()
    expect(await collect(archive.walk())).to.have.length(1)
  })
})
