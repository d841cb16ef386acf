import { expect } from 'chai'
import { createMemoryArchive } from 'waku-light/archive'
import { createResume } from 'waku-light/resume'
import { StoreClient, sources } from 'waku-light/store'
import { Archive } from '../../helpers/archive.ts'
import { collect, messageAt } from '../../helpers/collect.ts'
import { FakePeers } from '../../helpers/fake-peers.ts'
import {
  archivePeer,
  CONTENT_TOPIC,
  entryOf,
  PUBSUB_TOPIC,
  query3Peer
} from '../../helpers/store-peers.ts'

/** A node that sends endless pages without a single matching message. */
function endless() {
  let pages = 0
  return query3Peer(() => {
    if (++pages > 2_000) {
      throw new Error('it is asked for ever')
    }
    const cursor = new Uint8Array(32)
    new DataView(cursor.buffer).setUint32(0, pages)
    const foreign = messageAt(1_000n + BigInt(pages), `${pages}`, '/other/1/topic/proto')
    return { messages: [entryOf(foreign)], paginationCursor: cursor }
  }, 'endless')
}

describe('a node that sends endless pages without a matching message', () => {
  const honest = new Archive()
  for (let index = 0; index < 10; index++) {
    honest.add(messageAt(BigInt(1000 + index), `${index}`), PUBSUB_TOPIC)
  }
  const peers = (): FakePeers => new FakePeers([endless(), archivePeer(honest, 'honest')])
  const criteria = { contentTopics: [CONTENT_TOPIC] }

  for (const [name, strategy] of [
    ['a walk', undefined],
    ['sources', sources('all')]
  ] as const) {
    it(`is abandoned by ${name}`, async () => {
      const store = new StoreClient(peers())
      expect(await collect(store.query(criteria, { strategy }))).to.have.length(10)
    })
  }

  it('is abandoned by resume', async () => {
    const node = peers()
    const archive = createMemoryArchive()
    const resume = createResume(
      {
        archive,
        store: new StoreClient(node),
        node: { servicePeers: node }
      },
      criteria
    )
    await resume.run()
    expect(await archive.count()).to.equal(10)
  })
})
