// `Archive` throws if a request with a cursor differs from the one that the cursor came from.
import { expect } from 'chai'
import * as fc from 'fast-check'
import { LimitExceededError } from 'waku-light/errors'
import { fromHex, toPubsubTopic } from 'waku-light/message'
import { StoreClient } from 'waku-light/store'
import { decodeStoreQueryResponse } from 'waku-light/wire'
import { Archive, inHashOrder } from '../../helpers/archive.ts'
import { collect, hashesOf, messageAt } from '../../helpers/collect.ts'
import { FakePeers, NETWORK } from '../../helpers/fake-peers.ts'
import { runs, seed } from '../../helpers/property.ts'
import { archivePeer, CONTENT_TOPIC, PUBSUB_TOPIC } from '../../helpers/store-peers.ts'
import { BASE, QUERY, TOPICS, walkToEnd } from '../random-walks.ts'

const contentTopics = TOPICS.slice(10, 13)

function hashesIn(response: Uint8Array): string[] {
  const { messages } = decodeStoreQueryResponse(response, 100)
  return hashesOf(messages.map((entry) => ({ messageHash: entry.subarray(2, 34) })))
}

describe(`StoreClient, if pages must change their size (seed ${seed}) [long]`, () => {
  it('delivers each match once, and never changes the size under a cursor', () =>
    fc.assert(
      fc.property(
        fc.record({
          ...QUERY,
          history: fc.array(fc.tuple(fc.nat(2), fc.oneof(fc.nat(2), fc.nat(200))), {
            maxLength: 120,
            size: 'max'
          }),
          /** An answer with one of these messages and any other is too large. */
          large: fc.array(fc.nat(119), { minLength: 1 })
        }),
        async (given) => {
          const archive = new Archive()
          const rows = given.history.map(([topic, time], index) => {
            const contentTopic = contentTopics[topic] as string
            const message = messageAt(BASE + BigInt(time), `${index}`, contentTopic)
            return archive.add(message, toPubsubTopic(contentTopic, NETWORK))
          })
          const large = given.large.flatMap((index) => rows[index]?.hash ?? [])
          const peers = new FakePeers([archivePeer(archive)])
          const request = peers.request.bind(peers)
          peers.request = async (peer, asked, signal) => {
            expect(peers.requests.length).to.be.below(20_000)
            const response = await request(peer, asked, signal)
            const hashes = hashesIn(response.bytes)
            if (hashes.length > 1 && hashes.some((hash) => large.includes(hash))) {
              throw new LimitExceededError('too large', asked.maxResponseBytes)
            }
            return response
          }
          const store = new StoreClient(peers)
          const criteria = { contentTopics, timeStart: undefined, timeEnd: undefined }
          const { messages } = await walkToEnd(store, criteria, given, () => ({}))
          const expected = rows.toSorted(inHashOrder).map(({ hash }) => hash)
          expect(hashesOf(given.forward ? messages : messages.reverse())).to.deep.equal(expected)
          const found = await collect(store.lookup(expected.map((hash) => fromHex(hash))))
          expect(hashesOf(found)).to.have.members(expected)
        }
      ),
      { seed, numRuns: runs(100) }
    ))
})

describe('StoreClient, if pages shrink among equal timestamps', () => {
  const COUNT = 600

  /** Reads all messages, and returns the number of requests. */
  async function countRequests(
    isTooLarge: (request: number, places: readonly number[]) => boolean
  ): Promise<number> {
    const archive = new Archive()
    for (let index = 0; index < COUNT; index++)
      archive.add(messageAt(BASE, `${index}`), PUBSUB_TOPIC)
    const sorted = archive.rows.toSorted(inHashOrder).map(({ hash }) => hash)
    const peers = new FakePeers([archivePeer(archive)])
    const request = peers.request.bind(peers)
    peers.request = async (peer, asked, signal) => {
      expect(peers.requests.length).to.be.below(10 * COUNT)
      const response = await request(peer, asked, signal)
      if (
        isTooLarge(
          peers.requests.length,
          hashesIn(response.bytes).map((hash) => sorted.indexOf(hash))
        )
      ) {
        throw new LimitExceededError('too large', asked.maxResponseBytes)
      }
      return response
    }
    const messages = await collect(new StoreClient(peers).query({ contentTopics: [CONTENT_TOPIC] }))
    expect(hashesOf(messages)).to.deep.equal(sorted)
    return peers.requests.length
  }

  it('lets them grow again', async () => {
    expect(await countRequests((request) => request === 4)).to.be.at.most(20)
    expect(await countRequests((request) => request === 4 || request === 5)).to.be.at.most(20)
  })

  it('gets past a message that needs a page of its own, with a bounded number of requests', async () => {
    expect(
      await countRequests((_, places) => places.length > 1 && places.includes(150))
    ).to.be.below(3 * COUNT)
  })
})
