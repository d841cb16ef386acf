import { expect } from 'chai'
import { parallel, StoreClient, sources, type WalkStrategy } from 'waku-light/store'
import { Archive } from '../../helpers/archive.ts'
import { collect, hashesOf, messageAt } from '../../helpers/collect.ts'
import { FakePeers } from '../../helpers/fake-peers.ts'
import { archivePeer, CONTENT_TOPIC, hashOf, PUBSUB_TOPIC } from '../../helpers/store-peers.ts'

const HOUR = 3_600_000_000_000n
const START = 1_700_000_000_000_000_000n
const DAYS = 30n
const CRITERIA = {
  contentTopics: [CONTENT_TOPIC],
  timeStart: START,
  timeEnd: START + DAYS * 24n * HOUR
}

/** Hours after the start of the range. Most days are empty. The first three and the last two messages are out of range. */
const HOURS = [-30n, -1n, -1n, 0n, 0n, 1n, 23n, 24n, 25n, 400n, 400n, 401n, 719n, 720n, 800n]

const messages = HOURS.map((hour, index) => messageAt(START + hour * HOUR, `${index}`))
const expected = messages.slice(3, -2).map((message) => ({ messageHash: hashOf(message) }))
const byTimeAndHash = expected
  .map((one, index) => ({ hash: hashesOf([one])[0] ?? '', hour: HOURS[index + 3] ?? 0n }))
  .sort((a, b) => Number(a.hour - b.hour) || (a.hash < b.hash ? -1 : 1))
  .map(({ hash }) => hash)

function peersWith(maxPage = 100, isEndExclusive = false): FakePeers {
  return new FakePeers(
    ['one', 'two'].map((peerId) => {
      const archive = new Archive({ maxPage, isEndExclusive })
      for (const message of messages) {
        archive.add(message, PUBSUB_TOPIC)
      }
      return archivePeer(archive, peerId)
    })
  )
}

const STRATEGIES: Record<string, WalkStrategy | undefined> = {
  'page by page': undefined,
  parallel: parallel(4),
  sources: sources('all')
}

describe('StoreClient, time ranges longer than 24 hours', () => {
  for (const [name, strategy] of Object.entries(STRATEGIES)) {
    for (const direction of ['forward', 'backward'] as const) {
      it(`delivers each message once: ${name}, ${direction}`, async () => {
        for (const maxPage of [2, 100]) {
          const client = new StoreClient(peersWith(maxPage))
          const found = hashesOf(await collect(client.query(CRITERIA, { strategy, direction })))
          expect(direction === 'forward' ? found : found.reverse()).to.deep.equal(byTimeAndHash)
        }
      })
    }
  }

  it('delivers each hash once, in both directions', async () => {
    for (const direction of ['forward', 'backward'] as const) {
      for (const maxPage of [2, 100]) {
        const client = new StoreClient(peersWith(maxPage, true))
        const found = hashesOf(await collect(client.queryHashes(CRITERIA, { direction })))
        expect(direction === 'forward' ? found : found.reverse()).to.deep.equal(byTimeAndHash)
      }
    }
  })

  it('sends no extra request for an empty day', async () => {
    const peers = peersWith()
    const client = new StoreClient(peers)
    const [page] = await collect(client.queryPages(CRITERIA))
    expect(page).to.include({ completeness: 'complete' })
    expect(page?.rejected).to.deep.equal([])
    expect(peers.requests).to.have.length(1)
    await collect(client.queryHashes(CRITERIA))
    expect(peers.requests).to.have.length(3)
  })

  it('resumes after the last message if new ones have arrived', async () => {
    for (const direction of ['forward', 'backward'] as const) {
      const peers = peersWith()
      const client = new StoreClient(peers)
      const [page] = await collect(client.queryPages(CRITERIA, { direction }))
      const { position } = page ?? {}
      expect(await collect(client.query(CRITERIA, { direction, position }))).to.deep.equal([])
    }
  })
})
