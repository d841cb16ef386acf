import { expect } from 'chai'
import fc from 'fast-check'
import { fromHex, toPubsubTopic } from 'waku-light/message'
import { STORE_BETA4, STORE_QUERY_3, StoreClient, sources } from 'waku-light/store'
import { STORE_BETA2 } from 'waku-light/store/beta2'
import { Archive, type Stored } from '../../helpers/archive.ts'
import { messageAt } from '../../helpers/collect.ts'
import { FakePeers, NETWORK } from '../../helpers/fake-peers.ts'
import { pageWalk, walkPages } from '../../helpers/page-walks.ts'
import { runs, seed } from '../../helpers/property.ts'
import { archivePeer } from '../../helpers/store-peers.ts'
import { BASE, criteriaOf, FAULTS, faultyPeer, isMatch, QUERY, TOPICS } from '../random-walks.ts'

const VERSIONS = [STORE_QUERY_3, STORE_BETA4, STORE_BETA2]

const nodes = fc.record({
  unit: QUERY.unit,
  maxPage: fc.oneof(QUERY.maxPage, fc.constant(100)),
  isEndExclusive: fc.boolean(),
  lastPage: fc.constantFrom('absent', 'cursor'),
  faults: fc.array(fc.option(fc.constantFrom(...FAULTS), { nil: undefined, freq: 2 }), {
    maxLength: 30,
    size: 'max'
  })
})

describe(`StoreClient.page (seed ${seed}) [long]`, () => {
  for (const [title, versions, options] of [
    ...VERSIONS.map((version) => [version.protocol, [version, version], {}] as const),
    ['nodes of all versions', VERSIONS, {}],
    ['two merged nodes', [STORE_QUERY_3, STORE_QUERY_3], { strategy: sources(2) }]
  ] as const) {
    it(`gives pages that join up to the history, whichever node fails: ${title}`, () =>
      fc.assert(
        fc.asyncProperty(pageWalk, nodes, async (walk, given) => {
          const archive = new Archive(given)
          const faults = [...given.faults]
          const peers = versions.map(({ protocol }, index) =>
            faultyPeer(`peer-${index}`, archive, [protocol], () => faults.shift())
          )
          await walkPages(
            {
              topics: TOPICS.slice(9, 13),
              base: BASE,
              unit: given.unit,
              add: async (messages) =>
                messages.map((one) =>
                  fromHex(archive.add(one, toPubsubTopic(one.contentTopic, NETWORK)).hash)
                ),
              async page(node, criteria, wanted) {
                const first = node % peers.length
                const inTurn = new FakePeers([...peers.slice(first), ...peers.slice(0, first)])
                const platform = { sleep: async () => undefined }
                const store = new StoreClient(inTurn, { protocols: VERSIONS, platform })
                // A call may fail only because of a fault. Then the same call is made again.
                for (;;) {
                  const left = faults.length
                  try {
                    return await store.page(criteria, { ...wanted, ...options })
                  } catch (error) {
                    if (left === 0) throw error
                  }
                }
              }
            },
            walk
          )
        }),
        { seed, numRuns: runs(100) }
      ))
  }
})

describe(`StoreClient.count (seed ${seed}) [long]`, () => {
  it('gives the number of matches up to its limit, wherever the node ends a time range', () =>
    fc.assert(
      fc.asyncProperty(
        fc.record({
          ...QUERY,
          history: fc.array(fc.tuple(fc.nat(TOPICS.length - 1), fc.nat(40)), { size: 'large' }),
          length: fc.option(fc.nat(30)),
          limit: fc.option(fc.integer({ min: 1, max: 40 }), { nil: undefined }),
          isEndExclusive: fc.boolean()
        }),
        async (given) => {
          const archive = new Archive(given)
          const rows = given.history.map(([topic, time], index): Stored => {
            const contentTopic = TOPICS[topic] as string
            const message = messageAt(BASE + BigInt(time) * given.unit, `${index}`, contentTopic)
            return archive.add(message, toPubsubTopic(contentTopic, NETWORK))
          })
          const criteria = criteriaOf(given)
          const { length } = rows.filter((row) => isMatch(row, criteria))
          const store = new StoreClient(new FakePeers([archivePeer(archive)]))
          const { limit } = given
          expect(await store.count(criteria, { limit })).to.equal(Math.min(length, limit ?? length))
        }
      ),
      { seed, numRuns: runs(400) }
    ))
})
