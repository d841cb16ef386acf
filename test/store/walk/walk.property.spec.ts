import { expect } from 'chai'
import * as fc from 'fast-check'
import { toHex, toPubsubTopic } from 'waku-light/message'
import {
  STORE_BETA4,
  STORE_QUERY_3,
  StoreClient,
  type StoredMessage,
  type StoreProtocol
} from 'waku-light/store'
import { STORE_BETA2 } from 'waku-light/store/beta2'
import {
  Archive,
  inDigestOrder,
  inHashOrder,
  inReceivedOrder,
  STORE_PROTOCOLS,
  type Stored
} from '../../helpers/archive.ts'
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

const history = fc.array(
  fc.record({
    topic: fc.nat(TOPICS.length - 1),
    time: fc.oneof(
      { weight: 3, arbitrary: fc.integer({ min: 1, max: 6 }) },
      fc.integer({ min: 1, max: 1000 })
    )
  }),
  { maxLength: 60 }
)

const scenario = fc.record({
  ...QUERY,
  history,
  length: fc.option(fc.integer({ min: 0, max: 500 })),
  faults: fc.array(fc.option(fc.constantFrom(...FAULTS), { nil: undefined, freq: 3 }), {
    maxLength: 30
  })
})
type Scenario = typeof scenario extends fc.Arbitrary<infer Value> ? Value : never

/** Most messages share one timestamp, and nodes fail throughout the walk. */
const crowdedScenario = fc.record({
  ...QUERY,
  history: fc.array(
    fc.record({
      topic: fc.integer({ min: 10, max: 11 }),
      time: fc.oneof({ weight: 30, arbitrary: fc.constant(2) }, fc.nat(4))
    }),
    { minLength: 60, maxLength: 110 }
  ),
  topics: fc.constantFrom([10], [10, 11]).map((topics) => [...topics]),
  start: fc.constant(null),
  length: fc.constant(null),
  faults: fc.array(fc.option(fc.constantFrom(...FAULTS), { nil: undefined, freq: 2 }), {
    minLength: 60,
    maxLength: 100
  })
})

function fill(archives: readonly Archive[], { history, unit }: Scenario): Stored[] {
  return history.map(({ topic, time }, index) => {
    const contentTopic = TOPICS[topic] ?? ''
    const message = messageAt(BASE + BigInt(time) * unit, `message ${index}`, contentTopic)
    const [stored] = archives.map((archive) =>
      archive.add(message, toPubsubTopic(contentTopic, NETWORK))
    )
    return stored as Stored
  })
}

/** Walks to the end. Uses the given nodes in turns. */
async function walk(
  client: StoreClient,
  given: Scenario,
  peerIds: readonly (string | undefined)[] = [undefined]
): Promise<StoredMessage[]> {
  const { messages } = await walkToEnd(client, criteriaOf(given), given, (round) => ({
    peerId: peerIds[round % peerIds.length]
  }))
  return messages
}

function expectedOf(stored: readonly Stored[], given: Scenario): Stored[] {
  const criteria = criteriaOf(given)
  return stored.filter((row) => isMatch(row, criteria))
}

const order = (rows: readonly Stored[], by: (a: Stored, b: Stored) => number, forward: boolean) =>
  [...rows].sort((a, b) => by(a, b) * (forward ? 1 : -1)).map(({ hash }) => hash)

describe(`StoreClient.queryPages (seed ${seed}) [long]`, () => {
  useFakeClock({ mode: 'auto' })

  const check = (
    run: (scenario: Scenario) => Promise<void>,
    numRuns: number,
    scenarios: fc.Arbitrary<Scenario> = scenario
  ): Promise<void> =>
    fc.assert(fc.property(scenarios, run), {
      seed,
      numRuns: runs(numRuns)
    })

  const oneGeneration: readonly [StoreProtocol, typeof inHashOrder][] = [
    [STORE_QUERY_3, inHashOrder],
    [STORE_BETA4, inDigestOrder]
  ]
  for (const [version, by] of oneGeneration) {
    it(`delivers each match once and in order over ${version.protocol}, whichever node fails`, () =>
      check(async (given) => {
        const archives = [new Archive(given), new Archive(given), new Archive(given)]
        const stored = fill(archives, given)
        const faults = [...given.faults]
        const peers = archives.map((archive, index) =>
          faultyPeer(`peer-${index}`, archive, [version.protocol], () => faults.shift())
        )
        const client = new StoreClient(new FakePeers(peers), {
          protocols: [version]
        })
        const messages = await walk(client, given, [undefined, 'peer-1', undefined])
        expect(hashesOf(messages)).to.deep.equal(
          order(expectedOf(stored, given), by, given.forward)
        )
      }, 150))
  }

  const expectEachOnceAcrossProtocols = async (given: Scenario): Promise<void> => {
    const archives = [new Archive(given), new Archive(given)]
    const stored = fill(archives, given)
    const faults = [...given.faults]
    const peers = archives.map((archive, index) =>
      faultyPeer(`peer-${index}`, archive, STORE_PROTOCOLS.slice(index, index + 1), () =>
        faults.shift()
      )
    )
    const messages = await walk(new StoreClient(new FakePeers(peers)), given)
    const expected = expectedOf(stored, given)
    expect(hashesOf(messages).sort()).to.deep.equal(expected.map(({ hash }) => hash).sort())
    const times = messages.map(({ timestamp = 0n }) => timestamp)
    expect(times).to.deep.equal(
      [...times].sort((a, b) => (a < b === given.forward ? -1 : a === b ? 0 : 1))
    )
  }

  it('delivers each match once and in order of time if the nodes speak different protocols [RE-3]', () =>
    check(expectEachOnceAcrossProtocols, 150))

  it('delivers each match once across protocols, even if more than 32 share a timestamp', () =>
    check(expectEachOnceAcrossProtocols, 150, crowdedScenario))

  it('delivers each match once over beta2 from one node, even if many share a received time', () =>
    check(async (random) => {
      const given = { ...random, unit: 40_000_000_000n }
      const archive = new Archive(given)
      const stored = fill([archive], given)
      const faults = given.faults.filter((fault) => fault === undefined || fault === 'broken')
      const peer = faultyPeer('peer', archive, STORE_PROTOCOLS.slice(2), () => faults.shift())
      const client = new StoreClient(new FakePeers([peer]), {
        protocols: [STORE_BETA2]
      })
      const messages = await walk(client, given)
      const expected = expectedOf(stored, given)
      expect(hashesOf(messages).sort()).to.deep.equal(expected.map(({ hash }) => hash).sort())
      if (given.topics.length === 1) {
        expect(hashesOf(messages)).to.deep.equal(order(expected, inReceivedOrder, given.forward))
      }
    }, 150))

  it('delivers the same order with query()', () =>
    check(async (given) => {
      const archive = new Archive(given)
      const stored = fill([archive], given)
      const peers = new FakePeers([faultyPeer('peer', archive, STORE_PROTOCOLS, () => undefined)])
      const direction = given.forward ? 'forward' : 'backward'
      const hashes: string[] = []
      for await (const { messageHash } of new StoreClient(peers).query(criteriaOf(given), {
        direction,
        pageLimit: given.pageLimit
      })) {
        hashes.push(toHex(messageHash))
      }
      expect(hashes).to.deep.equal(order(expectedOf(stored, given), inHashOrder, given.forward))
    }, 50))
})
