import { expect } from 'chai'
import * as fc from 'fast-check'
import { LightPushClient } from 'waku-light/light-push'
import { fromHex, toHex, toPubsubTopic, toShard } from 'waku-light/message'
import {
  parallel,
  STORE_BETA4,
  STORE_QUERY_3,
  StoreClient,
  type StoredMessage,
  sources
} from 'waku-light/store'
import {
  decodeLightPushRequest,
  decodeWakuMessage,
  encodeStoreQueryResponse,
  LIGHT_PUSH_3_PROTOCOL
} from 'waku-light/wire'
import { Archive, inHashOrder, type Stored } from '../../helpers/archive.ts'
import { collect, hashesOf, messageAt } from '../../helpers/collect.ts'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { type FakePeer, FakePeers, NETWORK } from '../../helpers/fake-peers.ts'
import { runs, seed } from '../../helpers/property.ts'
import { push3Peer } from '../../helpers/push-peers.ts'
import {
  BASE,
  type Criteria,
  criteriaOf,
  isMatch,
  QUERY,
  TOPICS,
  walkToEnd
} from '../random-walks.ts'

const SHARDS = [0, 1, 2, 3, 4, 5, 6, 7]
const STRATEGIES = {
  none: undefined,
  parallel: parallel(3),
  sources: sources(1)
}

const messages = (maxLength: number) =>
  fc.array(fc.tuple(fc.nat(TOPICS.length - 1), fc.nat(16)), { maxLength, size: 'max' })

const scenario = fc.record({
  ...QUERY,
  // With steps of eight hours, most ranges are longer than nodes accept.
  unit: fc.constantFrom(1n, 8n * 3_600_000_000_000n),
  length: fc.option(fc.nat(8)),
  hasTopics: fc.constantFrom(true, true, true, false),
  history: messages(40),
  /** The messages that arrive before each request of a call. */
  arrivals: fc.oneof(fc.constant([]), fc.array(messages(4), { maxLength: 12, size: 'max' })),
  /** For each shard, the nodes that serve it. */
  servers: fc.array(fc.subarray([0, 1, 2], { minLength: 1 }), { minLength: 8, maxLength: 8 }),
  /** A client learns the shards of a node only when it connects. */
  areShardsKnown: fc.boolean(),
  /** What a node answers to a push on a shard that it lacks: ours, and logos-delivery. */
  otherShardStatus: fc.constantFrom(421, 505),
  isEndExclusive: fc.boolean(),
  /** How many requests each node answers in a second. */
  rateLimit: fc.constantFrom(Infinity, Infinity, 1, 2),
  hasOldNode: fc.constantFrom(false, false, false, true),
  strategy: fc.constantFrom('none', 'none', 'none', 'parallel', 'sources')
})

type Scenario = typeof scenario extends fc.Arbitrary<infer T> ? T : never

function setUp(given: Scenario) {
  const archives = SHARDS.map(() => new Archive(given))
  const rows: Stored[] = []
  const add = ([topic, time]: readonly [number, number]) => {
    const contentTopic = TOPICS[topic]!
    const message = messageAt(BASE + BigInt(time) * given.unit, `${rows.length}`, contentTopic)
    const copies = given.servers[toShard(contentTopic, SHARDS)]!.map((node) =>
      archives[node]!.add(message, toPubsubTopic(contentTopic, NETWORK))
    )
    rows.push(copies[0]!)
  }
  given.history.forEach(add)
  const peers = archives.flatMap((archive, node): FakePeer[] => {
    const shards = SHARDS.filter((shard) => given.servers[shard]!.includes(node))
    let isKnown = given.areShardsKnown
    let answeredAtMs: number[] = []
    const peer: FakePeer = {
      peerId: `node ${node}`,
      protocols: [
        (given.hasOldNode && node === 1 ? STORE_BETA4 : STORE_QUERY_3).protocol,
        LIGHT_PUSH_3_PROTOCOL
      ],
      get shards() {
        return isKnown ? shards : undefined
      },
      answer(request) {
        const { protocol, bytes, index } = request
        isKnown = true
        if (protocol === LIGHT_PUSH_3_PROTOCOL) {
          const { message, pubsubTopic = '' } = decodeLightPushRequest(bytes)
          const isServed = shards.some((shard) => pubsubTopic.endsWith(`/${shard}`))
          if (isServed) archive.add(decodeWakuMessage(message), pubsubTopic)
          return push3Peer(isServed ? {} : { statusCode: given.otherShardStatus }).answer(request)
        }
        given.arrivals[index]?.forEach(add)
        answeredAtMs = answeredAtMs.filter((atMs) => atMs > Date.now() - 1_000)
        if (protocol === STORE_QUERY_3.protocol && answeredAtMs.length >= given.rateLimit) {
          return encodeStoreQueryResponse({ requestId: 'N/A', statusCode: 429, messages: [] })
        }
        answeredAtMs.push(Date.now())
        return archive.answer(protocol, bytes)
      }
    }
    return shards.length > 0 ? [peer] : []
  })
  const servicePeers = new FakePeers(peers)
  return { store: new StoreClient(servicePeers), servicePeers, rows }
}

describe(`page, count, last and query (seed ${seed}) [long]`, () => {
  useFakeClock({ mode: 'auto' })

  it('give only matches, and all that were stored before the call, wherever the shards are, and under a rate limit', () =>
    fc.assert(
      fc.property(scenario, async (given) => {
        const { forward, pageLimit, hasTopics, hasOldNode } = given
        const { contentTopics, ...range } = criteriaOf(given)
        const criteria = (hasTopics ? { contentTopics, ...range } : range) as Criteria
        // An old node lists no hashes, and `sources` drops it.
        const strategy =
          hasOldNode && given.strategy === 'sources' ? undefined : STRATEGIES[given.strategy]
        const calls: Record<string, (store: StoreClient) => Promise<StoredMessage[] | number>> = {
          query: (store) => collect(store.query(criteria, { pageLimit, strategy })),
          last: (store) => store.last(criteria, 1_000, { strategy }),
          async positions(store) {
            if (!hasTopics) return await calls.query!(store)
            const { messages } = await walkToEnd(store, criteria, given, () => ({ strategy }))
            return forward ? messages : messages.reverse()
          },
          async page(store) {
            const all: StoredMessage[] = []
            let before: string | undefined
            do {
              const page = await store.page(criteria, { size: pageLimit, before, strategy })
              expect(hasOldNode || page.completeness === 'complete').to.equal(true)
              all.unshift(...page.messages)
              before = page.older
            } while (before)
            return all
          },
          ...(!hasOldNode && { count: (store: StoreClient) => store.count(criteria) })
        }
        for (const [name, call] of Object.entries(calls)) {
          const { store, rows } = setUp(given)
          const matches = () =>
            rows
              .filter((row) =>
                isMatch(row, { ...range, contentTopics: hasTopics ? contentTopics : TOPICS })
              )
              .sort(inHashOrder)
              .map(({ hash }) => hash)
          const before = matches()
          const result = await call(store)
          if (typeof result === 'number') {
            expect(result, name).to.be.within(before.length, matches().length)
            continue
          }
          const found = hashesOf(result)
          expect(new Set(found).size, name).to.equal(found.length)
          expect(matches(), name).to.include.members(found)
          expect(found, name).to.include.members(before)
          if (!hasOldNode) {
            expect(
              found.filter((hash) => before.includes(hash)),
              name
            ).to.deep.equal(before)
          }
        }
      }),
      { seed, numRuns: runs(200) }
    ))
})

describe(`push, has and lookup (seed ${seed})`, () => {
  useFakeClock({ mode: 'auto' })

  /** Also up to eight nodes with one shard each, which is more than a push has attempts. */
  const spread = fc
    .tuple(scenario, fc.option(fc.shuffledSubarray(SHARDS, { minLength: 8 })))
    .map(([given, owners]) => ({
      ...given,
      arrivals: [],
      servers: owners?.map((node) => [node]) ?? given.servers
    }))
  const topicOn = (shard: number) =>
    Array.from({ length: 100 }, (_, index) => `/app-${index}/1/room/plain`).find(
      (topic) => toShard(topic, SHARDS) === shard
    )!

  it('publishes on every shard, and needs one attempt once the shards are known', () =>
    fc.assert(
      fc.property(spread, async (given) => {
        const lightPush = new LightPushClient(setUp(given).servicePeers)
        for (const isKnown of [given.areShardsKnown, true]) {
          const results = await Promise.all(
            SHARDS.map((shard) => lightPush.push(messageAt(BASE, 'new', topicOn(shard))))
          )
          for (const { status, error, attempts } of results) {
            expect([status, error]).to.deep.equal(['published', undefined])
            expect(attempts.length).to.be.at.most(isKnown ? 1 : 8)
          }
        }
      }),
      { seed, numRuns: runs(50) }
    ))

  it('finds each stored message once, and asks no node whose shards others have answered for', () =>
    fc.assert(
      fc.property(spread, fc.boolean(), async (given, namesTopics) => {
        // An old node can only be searched.
        const options = namesTopics || given.hasOldNode ? { within: { contentTopics: TOPICS } } : {}
        const absent = new Uint8Array(32)
        const first = setUp(given)
        const hashes = first.rows.map(({ hash }) => fromHex(hash))
        expect(await first.store.has([...hashes, absent], options)).to.deep.equal([
          ...hashes.map(() => true),
          false
        ])
        const { store, servicePeers } = setUp(given)
        const found = await collect(store.lookup([absent, ...hashes], options))
        expect(hashesOf(found).sort()).to.deep.equal(hashes.map(toHex).sort())
        if (given.areShardsKnown && !given.hasOldNode && given.rateLimit === Infinity) {
          const answered = new Set<number>()
          for (const asked of new Set(servicePeers.requests.map(({ peerId }) => peerId))) {
            const { shards } = servicePeers.candidates().find(({ peerId }) => peerId === asked)!
            expect(shards!.some((shard) => !answered.has(shard))).to.equal(true)
            shards!.forEach((shard) => answered.add(shard))
          }
        }
      }),
      { seed, numRuns: runs(100) }
    ))
})
