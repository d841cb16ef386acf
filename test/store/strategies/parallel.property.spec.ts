import { expect } from 'chai'
import * as fc from 'fast-check'
import { toHex } from 'waku-light/message'
import { parallel, StoreClient } from 'waku-light/store'
import { decodeStoreQueryResponse } from 'waku-light/wire'
import { Archive, inHashOrder } from '../../helpers/archive.ts'
import { hashesOf, messageAt } from '../../helpers/collect.ts'
import { FakePeers } from '../../helpers/fake-peers.ts'
import { runs, seed } from '../../helpers/property.ts'
import { archivePeer, CONTENT_TOPIC, PUBSUB_TOPIC } from '../../helpers/store-peers.ts'

const BASE = 1_700_000_000_000_000_000n

/** Nanoseconds between messages: none, few, constant, with gaps, or of any magnitude. */
const steps = fc.oneof(
  ...[
    fc.constant(0),
    fc.nat(1),
    fc.constant(1_000_000),
    fc.oneof({ weight: 50, arbitrary: fc.nat(1_000_000) }, fc.constant(3_600_000_000_000)),
    // 24 hours in total: longer ranges may take one page more
    fc.integer({ min: 0, max: 38 }).map((exponent) => 2 ** exponent)
  ].map((step) => fc.array(step, { maxLength: 300, size: 'max' }))
)

const scenario = fc.record({
  steps,
  isOpen: fc.boolean(),
  forward: fc.boolean(),
  maxPage: fc.integer({ min: 4, max: 40 }),
  walks: fc.integer({ min: 1, max: 12 }),
  /** How many promise ticks each response takes. */
  hops: fc.array(fc.nat(200), { minLength: 1, maxLength: 12 })
})

describe(`parallel, with random timestamps (seed ${seed})`, () => {
  it('delivers each match once and in order, buffers one page per walk, and limits its requests [long]', async () => {
    const check = fc.property(scenario, async (given) => {
      const { forward, maxPage, walks, hops } = given
      const archive = new Archive({ maxPage, isEndExclusive: true })
      let time = BASE
      for (const [index, step] of given.steps.entries()) {
        time += BigInt(step)
        archive.add(messageAt(time, `${index}`), PUBSUB_TOPIC)
      }
      const peer = archivePeer(archive)
      // The first request after a split repeats messages, which are dropped at once.
      const received = new Set<string>()
      const peers = new FakePeers([
        {
          ...peer,
          answer: async (request) => {
            const bytes = await peer.answer(request)
            for (let hop = hops[request.index % hops.length] ?? 0; hop > 0; hop--) {
              await Promise.resolve()
            }
            decodeStoreQueryResponse(bytes, 100).messages.forEach((one) => received.add(toHex(one)))
            return bytes
          }
        }
      ])
      const found: string[] = []
      const pages = new StoreClient(peers).queryPages(
        {
          contentTopics: [CONTENT_TOPIC],
          ...(given.isOpen ? undefined : { timeStart: BASE, timeEnd: time + 1n })
        },
        {
          direction: forward ? 'forward' : 'backward',
          strategy: parallel(walks)
        }
      )
      for await (const { messages } of pages) {
        found.push(...(forward ? hashesOf(messages) : hashesOf(messages).reverse()))
        expect(received.size - found.length).to.be.at.most(walks * maxPage)
      }
      const sign = forward ? 1 : -1
      const rows = [...archive.rows].sort((a, b) => inHashOrder(a, b) * sign)
      expect(found).to.deep.equal(rows.map(({ hash }) => hash))
      const plain = Math.max(1, Math.ceil(rows.length / maxPage))
      // up to twice the pages of a sequential walk, plus the ranges that are already split
      expect(peers.requests.length).to.be.at.most(3 * (plain + walks))
    })
    await fc.assert(check, {
      seed,
      numRuns: runs(40),
      endOnFailure: true
    })
  })
})
