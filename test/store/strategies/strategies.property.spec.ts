import { expect } from 'chai'
import * as fc from 'fast-check'
import { toPubsubTopic } from 'waku-light/message'
import {
  type MessagePage,
  parallel,
  StoreClient,
  type StoredMessage,
  sources,
  type WalkStrategy
} from 'waku-light/store'
import { walk as plainWalk } from '../../../src/store/walk/walk.ts'
import { Archive, inHashOrder, STORE_PROTOCOLS, type Stored } from '../../helpers/archive.ts'
import { hashesOf, messageAt } from '../../helpers/collect.ts'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { FakePeers, NETWORK } from '../../helpers/fake-peers.ts'
import { runs, seed } from '../../helpers/property.ts'
import {
  BASE,
  criteriaOf,
  FAULTS,
  faultyPeer,
  isMatch,
  QUERY,
  TOPICS,
  walkToEnd
} from '../random-walks.ts'

const MAX_NODES = 4

type Scenario = typeof scenario extends fc.Arbitrary<infer Value> ? Value : never

const time = fc.oneof(
  { weight: 3, arbitrary: fc.integer({ min: 1, max: 6 }) },
  fc.integer({ min: 1, max: 400 }),
  fc.integer({ min: 1, max: 1_000_000 })
)
const scenario = fc.record({
  ...QUERY,
  /** `nodes`: a bit for each node that has the message. */
  history: fc.array(
    fc.record({
      topic: fc.nat(TOPICS.length - 1),
      time,
      nodes: fc.oneof(
        fc.constant(2 ** MAX_NODES - 1),
        fc.integer({ min: 1, max: 2 ** MAX_NODES - 1 })
      )
    }),
    { maxLength: 80 }
  ),
  length: fc.option(
    fc.oneof(fc.integer({ min: 0, max: 10 }), fc.integer({ max: 900_000, min: 0 }))
  ),
  isEndExclusive: fc.boolean(),
  nodeCount: fc.integer({ min: 1, max: MAX_NODES }),
  walks: fc.integer({ min: 1, max: 6 }),
  faults: fc.array(
    fc.array(fc.option(fc.constantFrom(...FAULTS), { nil: undefined, freq: 4 }), {
      maxLength: 12
    }),
    { minLength: MAX_NODES, maxLength: MAX_NODES }
  )
})

const hasIt = ({ nodes }: Scenario['history'][number], index: number): boolean =>
  ((nodes >> index) & 1) === 1

/** Archives with gaps, and the matches in each; `isFull`: without gaps. */
function setUp(given: Scenario, { isFull = false, hasFaults = false }) {
  const archives = Array.from({ length: given.nodeCount }, () => new Archive(given))
  const criteria = criteriaOf(given)
  for (const [index, entry] of given.history.entries()) {
    const contentTopic = TOPICS[entry.topic] ?? ''
    const message = messageAt(
      BASE + BigInt(entry.time) * given.unit,
      `message ${index}`,
      contentTopic
    )
    for (const [node, archive] of archives.entries()) {
      if (isFull || hasIt(entry, node)) {
        archive.add(message, toPubsubTopic(contentTopic, NETWORK))
      }
    }
  }
  const sign = given.forward ? 1 : -1
  const inOrder = (rows: readonly Stored[]): string[] =>
    [...rows].sort((a, b) => inHashOrder(a, b) * sign).map(({ hash }) => hash)
  const held = archives.map(({ rows }) => inOrder(rows.filter((row) => isMatch(row, criteria))))
  const all = new Map(archives.flatMap(({ rows }) => rows).map((row) => [row.hash, row]))
  const peers = new FakePeers(
    archives.map((archive, node) => {
      const faults = hasFaults ? [...(given.faults[node] ?? [])] : []
      return faultyPeer(`node ${node}`, archive, STORE_PROTOCOLS.slice(0, 1), () => faults.shift())
    })
  )
  return {
    peers,
    client: new StoreClient(peers),
    criteria,
    held,
    union: inOrder([...all.values()].filter((row) => isMatch(row, criteria)))
  }
}

async function walk<Page extends MessagePage>(
  { client, criteria }: ReturnType<typeof setUp>,
  given: Scenario,
  strategies: readonly [WalkStrategy<Page>, ...WalkStrategy<Page>[]]
): Promise<{ messages: StoredMessage[]; pages: Page[] }> {
  const { messages, pages } = await walkToEnd(client, criteria, given, (round) => ({
    strategy: strategies[round % strategies.length] ?? strategies[0]
  }))
  expect(pages.at(-1)?.completeness).to.equal('complete')
  return { messages, pages }
}

const check = (run: (scenario: Scenario) => Promise<void>, numRuns: number): Promise<void> =>
  fc.assert(fc.property(scenario, run), {
    seed,
    numRuns: runs(numRuns)
  })

describe(`strategies, nodes with the complete history (seed ${seed})`, () => {
  useFakeClock({ mode: 'auto' })

  const cases: Record<string, (given: Scenario) => [WalkStrategy, ...WalkStrategy[]]> = {
    parallel: ({ walks }) => [parallel(walks)],
    'parallel, and a plain walk in turns': ({ walks }) => [parallel(walks), { begin: plainWalk }]
  }
  for (const [name, walkersOf] of Object.entries(cases)) {
    it(`${name}: deliver each match once and in order, whichever node fails [long]`, () =>
      check(async (given) => {
        const world = setUp(given, { isFull: true, hasFaults: true })
        const { messages } = await walk(world, given, walkersOf(given))
        expect(hashesOf(messages)).to.deep.equal(world.union)
        expect(world.peers.pending).to.equal(0)
      }, 100))
  }
})

describe(`strategies, nodes with gaps (seed ${seed}) [long]`, () => {
  useFakeClock({ mode: 'auto' })

  it('sources: deliver the union once and in order, and report what each node lacks [ST-7]', () =>
    check(async (given) => {
      const world = setUp(given, {})
      const { messages, pages } = await walk(world, given, [sources('all')])
      expect(hashesOf(messages)).to.deep.equal(world.union)
      for (const [node, held] of world.held.entries()) {
        const lacked = pages
          .flatMap(({ lacks }) => lacks)
          .filter(({ peerId }) => peerId === `node ${node}`)
          .flatMap(({ messages }) => hashesOf(messages))
        const truth = world.union.filter((hash) => !held.includes(hash))
        expect(lacked.sort()).to.deep.equal(truth.sort())
      }
      expect(pages.at(-1)?.sources.map(({ state }) => state)).to.deep.equal(
        world.held.map(() => 'complete')
      )
      expect(world.peers.pending).to.equal(0)
    }, 100))

  it('sources: deliver everything from nodes that never fail, once and in order of time', () =>
    check(async (given) => {
      const world = setUp(given, { hasFaults: true })
      const { messages, pages } = await walk(world, given, [sources('all')])
      const delivered = hashesOf(messages)
      expect(new Set(delivered).size).to.equal(delivered.length)
      expect(delivered.filter((hash) => !world.union.includes(hash))).to.deep.equal([])
      const times = messages.map(({ timestamp = 0n }) => timestamp)
      expect(times).to.deep.equal(
        [...times].sort((a, b) => (a === b ? 0 : a < b === given.forward ? -1 : 1))
      )
      const dropped = new Set(
        pages.flatMap((page) =>
          page.sources.filter(({ state }) => state === 'dropped').map(({ peerId }) => peerId)
        )
      )
      for (const [node, held] of world.held.entries()) {
        const failed = given.faults[node]?.some((fault) => fault !== undefined)
        if (!dropped.has(`node ${node}`) && failed !== true) {
          expect(held.filter((hash) => !delivered.includes(hash))).to.deep.equal([])
        }
      }
      expect(world.peers.pending).to.equal(0)
    }, 100))
})
