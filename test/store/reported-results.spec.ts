import { expect } from 'chai'
import { ConnectionError } from 'waku-light/errors'
import { StoreClient, sources } from 'waku-light/store'
import { encodeStoreQueryResponse } from 'waku-light/wire'
import { Archive } from '../helpers/archive.ts'
import { collect, messageAt } from '../helpers/collect.ts'
import { type FakePeer, FakePeers } from '../helpers/fake-peers.ts'
import { archivePeer, CONTENT_TOPIC, PUBSUB_TOPIC } from '../helpers/store-peers.ts'

const CRITERIA = { contentTopics: [CONTENT_TOPIC] }

function filled(peerId: string): FakePeer {
  const archive = new Archive()
  archive.add(messageAt(1n, 'one'), PUBSUB_TOPIC)
  return archivePeer(archive, peerId)
}

const answering = (peerId: string, answer: FakePeer['answer']): FakePeer => ({
  ...filled(peerId),
  answer
})

const garbage = answering('bad', () => Uint8Array.of(0xff))
const busy = answering('busy', () =>
  encodeStoreQueryResponse({ requestId: 'N/A', statusCode: 429, messages: [] })
)
const broken = answering('gone', () => {
  throw new ConnectionError('broken')
})

describe('StoreClient, results reported to the service peers', () => {
  it('reports each page of a walk or lookup', async () => {
    for (const call of [
      (client: StoreClient) => collect(client.query(CRITERIA)),
      (client: StoreClient) => client.has([new Uint8Array(32)])
    ]) {
      const peers = new FakePeers([garbage, busy, broken, filled('good')])
      await call(new StoreClient(peers))
      // the service peers record connection errors themselves
      const told = peers.notes.filter((note, index, all) => all.indexOf(note) === index)
      expect(told).to.deep.equal([
        'bad: ERR_INVALID_MESSAGE',
        'busy: ERR_REMOTE_STATUS 429',
        'good: good'
      ])
    }
  })

  it('reports only the bad pages of a merged read, whose good ones must not change the ranking', async () => {
    const peers = new FakePeers([filled('good'), garbage])
    await collect(new StoreClient(peers).queryPages(CRITERIA, { strategy: sources(2) }))
    expect(new Set(peers.notes)).to.deep.equal(new Set(['bad: ERR_INVALID_MESSAGE']))
  })
})
