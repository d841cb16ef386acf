import { expect } from 'chai'
import { encodeStoreQueryResponse } from '../../../src/base/wire/index.ts'
import { ConnectionError } from '../../../src/errors.ts'
import { StoreClient } from '../../../src/store/index.ts'
import { Archive } from '../../helpers/archive.ts'
import { collect } from '../../helpers/collect.ts'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { type FakePeer, FakePeers } from '../../helpers/fake-peers.ts'
import { archivePeer, CONTENT_TOPIC } from '../../helpers/store-peers.ts'
import { caught } from '../../node/helpers/caught.ts'

describe('StoreClient, if every node is rate limited', () => {
  const clock = useFakeClock({ mode: 'auto', startMs: 0 })

  it('fails immediately if the deadline leaves no time for a pause', async () => {
    const busy = {
      ...archivePeer(new Archive(), 'busy'),
      answer: () => encodeStoreQueryResponse({ requestId: 'N/A', statusCode: 429, messages: [] })
    }
    const client = new StoreClient(new FakePeers([busy]))
    const query = client.query({ contentTopics: [CONTENT_TOPIC] }, { timeoutMs: 400 })
    const error = await caught(collect(query))
    expect(error).to.include({ code: 'ERR_INCOMPLETE_HISTORY' })
    expect(error.cause).to.include({ code: 'ERR_REMOTE_STATUS', statusCode: 429 })
    expect(clock.nowMs).to.equal(0)
  })

  it('retries a lookup for half a minute', async () => {
    const busy = {
      ...archivePeer(new Archive(), 'busy'),
      answer: () => encodeStoreQueryResponse({ requestId: 'N/A', statusCode: 429, messages: [] })
    }
    const client = new StoreClient(new FakePeers([busy]))
    const error = await caught(client.has([new Uint8Array(32)]))
    expect(error).to.include({ code: 'ERR_REMOTE_STATUS', statusCode: 429 })
    expect(clock.nowMs).to.be.within(20_000, 30_000)
  })
})

describe('StoreClient, if a page needs more requests than a node allows at once', () => {
  const clock = useFakeClock({ mode: 'auto' })
  const contentTopics = Array.from({ length: 100 }, (_, index) => `/app/22/${index}/proto`)

  function limitedPeer(peerId: string, firstMs: number, gapMs: number): FakePeer {
    const peer = archivePeer(new Archive(), peerId)
    let freeAtMs = clock.nowMs + firstMs
    return {
      ...peer,
      answer(request) {
        if (clock.nowMs < freeAtMs) {
          return encodeStoreQueryResponse({ requestId: 'N/A', statusCode: 429, messages: [] })
        }
        freeAtMs = clock.nowMs + gapMs
        return peer.answer(request)
      }
    }
  }

  it('goes on for as long as answers keep coming', async () => {
    const store = new StoreClient(new FakePeers([limitedPeer('slow', 0, 5_000)]))
    expect(await store.page({ contentTopics })).to.include({ completeness: 'complete' })
  })

  it('asks no node of other shards while the right one is only busy', async () => {
    const peers = new FakePeers([
      { ...limitedPeer('right', 0, 100), shards: [2] },
      { ...archivePeer(new Archive(), 'other'), shards: [3] }
    ])
    await new StoreClient(peers).page({ contentTopics: contentTopics.slice(0, 20) })
    expect([...new Set(peers.requests.map(({ peerId }) => peerId))]).to.deep.equal(['right'])
  })

  it('keeps no answer from before a broken connection', async () => {
    const peer = limitedPeer('one', 100, 0)
    let answered = 0
    const answer: FakePeer['answer'] = async (request) => {
      // The first two are refused. Of the next two, one is answered before the other breaks.
      if (request.index === 3) {
        await clock.sleep(10)
        throw new ConnectionError('broken')
      }
      answered += Number(request.index > 3)
      return await peer.answer(request)
    }
    const store = new StoreClient(new FakePeers([{ ...peer, answer }]))
    await store.page({ contentTopics: contentTopics.slice(0, 20) })
    expect(answered).to.equal(2)
  })

  it('still changes to a node that has recovered', async () => {
    const peers = new FakePeers([limitedPeer('slow', 0, 2_000), limitedPeer('back', 6_000, 0)])
    const pages = new StoreClient(peers).queryPages({ contentTopics }, { timeoutMs: 15_000 })
    expect((await collect(pages)).at(-1)).to.include({ peerId: 'back' })
  })
})
