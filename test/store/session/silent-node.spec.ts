import { expect } from 'chai'
import { parallel, StoreClient, type WalkOptions } from 'waku-light/store'
import { Archive } from '../../helpers/archive.ts'
import { collect, hashesOf, messageAt } from '../../helpers/collect.ts'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { type FakePeer, FakePeers, never } from '../../helpers/fake-peers.ts'
import { archivePeer, CONTENT_TOPIC, hashOf, PUBSUB_TOPIC } from '../../helpers/store-peers.ts'

const CRITERIA = { contentTopics: [CONTENT_TOPIC] }
const messages = Array.from({ length: 6 }, (_, index) => messageAt(BigInt(index + 1), `${index}`))
const all = hashesOf(messages.map((message) => ({ messageHash: hashOf(message) })))

const nodeWith = (peerId: string, stored = messages): FakePeer => {
  const archive = new Archive()
  for (const message of stored) {
    archive.add(message, PUBSUB_TOPIC)
  }
  return archivePeer(archive, peerId)
}
const silent = (peerId: string): FakePeer => ({
  ...nodeWith(peerId),
  answer: ({ signal }) => never(signal)
})

const askedOf = ({ requests }: FakePeers): string[] => requests.map(({ peerId }) => peerId)

describe('StoreClient, if the first node does not respond', () => {
  const clock = useFakeClock()

  const calls: Record<string, (client: StoreClient) => Promise<unknown>> = {
    query: async (client) => hashesOf(await collect(client.query(CRITERIA))),
    queryHashes: async (client) => hashesOf(await collect(client.queryHashes(CRITERIA))),
    lookup: async (client) =>
      hashesOf(await collect(client.lookup(messages.map((message) => hashOf(message)))))
  }
  for (const [name, call] of Object.entries(calls)) {
    it(`queries a second node after one second, and no third one: ${name}`, async () => {
      const peers = new FakePeers([silent('one'), nodeWith('two'), nodeWith('three')])
      const client = new StoreClient(peers)
      const found = call(client)
      await clock.pass(999)
      expect(askedOf(peers)).to.deep.equal(['one'])
      await clock.pass(1)
      expect(askedOf(peers)).to.deep.equal(['one', 'two'])
      expect(await found).to.deep.equal(all)
      expect(askedOf(peers)).to.not.include('three')
      expect(peers.pending).to.equal(0)
    })
  }

  it('prefers a page with messages to an empty one that arrives first', async () => {
    let answer = (): void => undefined
    const slow = nodeWith('one')
    const peers = new FakePeers([
      {
        ...slow,
        answer: async (request) => {
          await new Promise<void>((resolve) => {
            answer = resolve
          })
          return await slow.answer(request)
        }
      },
      nodeWith('two', [])
    ])
    const client = new StoreClient(peers)
    const found = collect(client.query(CRITERIA))
    await clock.pass(1_000)
    expect(askedOf(peers)).to.deep.equal(['one', 'two'])
    answer()
    expect(hashesOf(await found)).to.deep.equal(all)
  })

  it('accepts an empty page after another second, or if both nodes send one', async () => {
    const peers = new FakePeers([silent('one'), nodeWith('two', [])])
    const client = new StoreClient(peers)
    let isDone = false
    const found = collect(client.queryPages(CRITERIA)).finally(() => {
      isDone = true
    })
    await clock.pass(1_999)
    expect(isDone).to.equal(false)
    await clock.pass(1)
    expect(isDone).to.equal(true)
    expect((await found)[0]).to.include({ completeness: 'complete', peerId: 'two' })
    expect(peers.pending).to.equal(0)
  })

  it('continues with a third node if both fail', async () => {
    const broken: FakePeer = { ...nodeWith('two'), answer: () => Uint8Array.of(0xff) }
    let fail = (): void => undefined
    const late: FakePeer = {
      ...nodeWith('one'),
      answer: async () => {
        await new Promise<void>((resolve) => {
          fail = resolve
        })
        return Uint8Array.of(0xff)
      }
    }
    const peers = new FakePeers([late, broken, nodeWith('three')])
    const client = new StoreClient(peers)
    const found = collect(client.query(CRITERIA))
    await clock.pass(1_000)
    fail()
    expect(hashesOf(await found)).to.deep.equal(all)
    expect(askedOf(peers)).to.deep.equal(['one', 'two', 'three'])
  })

  it('waits for the node if no other one may be queried', async () => {
    for (const options of [{ peerId: 'one' }, {}] as WalkOptions[]) {
      const peers = new FakePeers(
        options.peerId === undefined ? [silent('one')] : [silent('one'), nodeWith('two')]
      )
      const client = new StoreClient(peers)
      const controller = new AbortController()
      const found = collect(client.query(CRITERIA, { ...options, signal: controller.signal }))
      found.catch(() => undefined)
      await clock.pass(1_000)
      expect(askedOf(peers)).to.deep.equal(['one'])
      controller.abort()
    }
  })

  it('queries one extra node per call, not per walk of parallel()', async () => {
    const peers = new FakePeers([silent('one'), nodeWith('two'), nodeWith('three')])
    const client = new StoreClient(peers)
    const found = collect(client.query(CRITERIA, { pageLimit: 1, strategy: parallel(4) }))
    await clock.pass(1_000)
    expect(hashesOf(await found)).to.deep.equal(all)
    expect(askedOf(peers)).to.not.include('three')
  })
})
