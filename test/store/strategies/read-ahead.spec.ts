import { expect } from 'chai'
import { ConnectionError } from 'waku-light/errors'
import { type MessagePage, readAhead, StoreClient } from 'waku-light/store'
import { Archive } from '../../helpers/archive.ts'
import { collect, failure, failureOf, hashesOf, messageAt } from '../../helpers/collect.ts'
import { type FakePeer, FakePeers, never } from '../../helpers/fake-peers.ts'
import { archivePeer, CONTENT_TOPIC, PUBSUB_TOPIC } from '../../helpers/store-peers.ts'
import { countedSignal } from '../../node/helpers/caught.ts'
import { settle } from '../round-trips.ts'

const CRITERIA = { contentTopics: [CONTENT_TOPIC] }
const REASON = { why: 'because' }

function filled(count = 10): Archive {
  const archive = new Archive()
  for (let index = 0; index < count; index++) {
    archive.add(messageAt(BigInt(1000 + index), `${index}`), PUBSUB_TOPIC)
  }
  return archive
}

/** Answers the given number of requests, then does something else. */
function after(answered: number, then: FakePeer['answer']): FakePeer {
  const inner = archivePeer(filled())
  return {
    ...inner,
    answer: (request) => (request.index < answered ? inner.answer(request) : then(request))
  }
}

const pagesOf = (peers: FakePeers, pages: number, signal?: AbortSignal) =>
  new StoreClient(peers).queryPages(CRITERIA, { pageLimit: 2, signal, strategy: readAhead(pages) })

async function pull(pages: AsyncGenerator<MessagePage>): Promise<MessagePage> {
  return ((await pages.next()) as IteratorYieldResult<MessagePage>).value
}

describe('readAhead', () => {
  it('sends no request before the first pull, then stays the given number of pages ahead', async () => {
    for (const ahead of [0, 1, 3]) {
      const peers = new FakePeers([archivePeer(filled())])
      const pages = pagesOf(peers, ahead)
      await settle()
      expect(peers.requests).to.have.length(0)
      for (let pulled = 1; pulled <= 5; pulled++) {
        await pull(pages)
        await settle()
        expect(peers.requests).to.have.length(Math.min(pulled + ahead, 5))
      }
      expect((await pages.next()).done).to.equal(true)
    }
  })

  it('returns the same pages and positions as a sequential walk', async () => {
    const peers = new FakePeers([archivePeer(filled())])
    const plain = new StoreClient(peers).queryPages(CRITERIA, { pageLimit: 2 })
    expect(await collect(pagesOf(peers, 2))).to.deep.equal(await collect(plain))
  })

  it('returns the position of the last delivered page, not of the last requested one', async () => {
    const peers = new FakePeers([archivePeer(filled())])
    const pages = pagesOf(peers, 3)
    const { messages, position } = await pull(pages)
    await settle()
    await pages.return(undefined)
    const rest = await collect(new StoreClient(peers).query(CRITERIA, { position }))
    expect([...messages, ...rest].map(({ timestamp }) => timestamp)).to.deep.equal(
      filled().rows.map(({ message }) => message.timestamp)
    )
  })

  it('delivers its buffered pages before it fails', async () => {
    const broken = (): never => {
      throw new ConnectionError('broken')
    }
    const pages = pagesOf(new FakePeers([after(2, broken)]), 3)
    await pull(pages)
    await settle()
    const { position } = await pull(pages)
    const error = await failureOf('ERR_INCOMPLETE_HISTORY', () => pages.next())
    expect(error.position).to.equal(position)
    expect((await pages.next()).done).to.equal(true)
  })

  it('aborts its requests when the loop ends early', async () => {
    const peers = new FakePeers([after(1, ({ signal }) => never(signal))])
    const pages = pagesOf(peers, 3)
    await pull(pages)
    await settle()
    expect(peers.pending).to.equal(1)
    await pages.return(undefined)
    await settle()
    expect(peers.pending).to.equal(0)
    expect(peers.requests).to.have.length(2)
  })

  it('rejects with the abort reason even if it has buffered pages, and removes its listeners', async () => {
    const peers = new FakePeers([archivePeer(filled())])
    const controller = countedSignal()
    const { signal, listeners } = controller
    const pages = pagesOf(peers, 2, signal)
    await pull(pages)
    await settle()
    controller.abort(REASON)
    expect(await failure(() => pages.next())).to.equal(REASON)
    await settle()
    expect(peers.requests).to.have.length(3)
    expect(listeners()).to.equal(0)
  })

  it('rejects with the abort reason while it waits, and before its first request', async () => {
    const peers = new FakePeers([after(0, ({ signal }) => never(signal))])
    const controller = new AbortController()
    const outcome = failure(() => pagesOf(peers, 2, controller.signal).next())
    await settle()
    controller.abort(REASON)
    expect(await outcome).to.equal(REASON)
    expect(peers.pending).to.equal(0)
    expect(await failure(() => pagesOf(peers, 2, controller.signal).next())).to.equal(REASON)
    expect(peers.requests).to.have.length(1)
  })

  it('removes its listeners at the end', async () => {
    const { signal, listeners } = countedSignal()
    expect(
      await collect(pagesOf(new FakePeers([archivePeer(filled())]), 2, signal))
    ).to.have.length(5)
    expect(listeners()).to.equal(0)
  })

  it('works with query(), last() and other strategies', async () => {
    const client = new StoreClient(new FakePeers([archivePeer(filled())]))
    const strategy = readAhead(1, readAhead(1))
    const all = await collect(client.query(CRITERIA, { strategy, pageLimit: 2 }))
    expect(all).to.have.length(10)
    const newest = await client.last(CRITERIA, 3, { strategy, pageLimit: 2 })
    expect(hashesOf(newest)).to.deep.equal(hashesOf(all.slice(-3)))
  })

  it('rejects an invalid number of pages', async () => {
    for (const pages of [-1, 1.5, 101, Number.NaN, '1' as unknown as number]) {
      const error = await failureOf('ERR_INVALID_ARGUMENT', () => readAhead(pages))
      expect(error.parameter).to.equal('pages')
    }
  })
})
