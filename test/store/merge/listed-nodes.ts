// Listed nodes that each have a part of a random history.
import { expect } from 'chai'
import * as fc from 'fast-check'
import { ConnectionError } from 'waku-light/errors'
import { toPubsubTopic } from 'waku-light/message'
import { StoreClient, type StoredMessage } from 'waku-light/store'
import { Archive, inHashOrder, STORE_PROTOCOLS, type Stored } from '../../helpers/archive.ts'
import { hashesOf, messageAt } from '../../helpers/collect.ts'
import { type FakePeer, FakePeers, NETWORK } from '../../helpers/fake-peers.ts'
import { runs, seed } from '../../helpers/property.ts'
import { BASE, criteriaOf, isMatch, QUERY, TOPICS } from '../random-walks.ts'

/** An `old` node speaks only beta4. One that is `lossy` also drops `meta`, as go-waku's store does. */
export type Kind = 'new' | 'old' | 'lossy'

const node = fc.record({
  maxPage: fc.oneof(QUERY.maxPage, fc.constant(100)),
  isEndExclusive: fc.boolean(),
  acceptsLongRanges: fc.boolean(),
  lastPage: fc.constantFrom('absent', 'cursor'),
  /** It lacks the messages whose `luck` for it is less than this. */
  loss: fc.constantFrom(0, 0, 1, 5, 10)
})

const rowsOf = (topic: fc.Arbitrary<number>, time: fc.Arbitrary<number | null>, minLength = 0) =>
  fc.array(
    fc.record({
      topic,
      time,
      hasMeta: fc.boolean(),
      luck: fc.tuple(fc.nat(9), fc.nat(9), fc.nat(9))
    }),
    { minLength, maxLength: minLength + 30, size: 'max' }
  )

const scenario = fc.record({
  ...QUERY,
  topics: fc.oneof(QUERY.topics, fc.constant([0, 1, 2, 3, 4, 5, 6, 7, 9, 10])),
  nodes: fc.array(node, { minLength: 2, maxLength: 3 }),
  length: fc.option(fc.nat(40), { freq: 2 }),
  start: fc.option(fc.nat(3), { freq: 2 }),
  history: fc.oneof(
    {
      weight: 3,
      arbitrary: rowsOf(
        fc.nat(TOPICS.length - 1),
        fc.option(fc.oneof(fc.nat(4), fc.nat(40)), { freq: 12 })
      )
    },
    rowsOf(fc.constantFrom(9, 10), fc.constantFrom(2, 3, 3, 3, 3, 3, 3, 3, 3, 4), 50)
  ),
  count: fc.integer({ min: 1, max: 30 })
})
export type Scenario = typeof scenario extends fc.Arbitrary<infer Value> ? Value : never

export class ListedNodes {
  readonly given: Scenario
  readonly criteria: ReturnType<typeof criteriaOf>
  readonly archives: Archive[]
  readonly peers: FakePeers
  readonly store: StoreClient
  readonly isStrict: boolean
  /** What the first two nodes have between them, and the matches among that. Oldest first. */
  readonly union: Stored[]
  readonly matches: Stored[]
  /** How many more requests each node answers. */
  readonly answersLeft = [Infinity, Infinity, Infinity]

  constructor(given: Scenario, kinds: readonly Kind[]) {
    this.given = given
    this.criteria = criteriaOf(given)
    this.isStrict = kinds.every((kind) => kind === 'new')
    this.archives = given.nodes.map((init) => new Archive(init))
    // An old node files a message without a timestamp under its arrival, which gives it no place in a time range or among other requests.
    const isPlain =
      given.start === null &&
      given.length === null &&
      given.topics.length < 11 &&
      given.topics.every((topic) => topic < 11)
    const union = given.history.flatMap(({ topic, time, hasMeta, luck }, index) => {
      const at = BASE + BigInt(time ?? index % 5) * given.unit
      const isDated = time !== null || !(isPlain || this.isStrict)
      const bare = messageAt(isDated ? at : undefined, ` ${index}`, TOPICS[topic])
      if (index % 3 === 0) bare.payload[0] = 0xff // Junk for a text codec
      const copies = this.archives.flatMap((archive, place) => {
        const meta = hasMeta &&
          isDated &&
          kinds[place] !== 'lossy' && { meta: Uint8Array.of(index) }
        const shard = toPubsubTopic(bare.contentTopic, NETWORK)
        const isKept = luck[place]! >= given.nodes[place]!.loss
        const copy = isKept && archive.add({ ...bare, ...meta }, shard, at)
        return copy && place < 2 ? copy : []
      })
      return copies.find(({ message }) => message.meta) ?? copies.slice(0, 1)
    })
    this.union = union.sort(inHashOrder)
    this.matches = union.filter((row) => isMatch(row, this.criteria))
    this.peers = new FakePeers(
      this.archives.map(
        (archive, listIndex): FakePeer => ({
          peerId: `node-${listIndex}`,
          listIndex,
          protocols: STORE_PROTOCOLS.slice(Number((kinds[listIndex] ?? 'new') !== 'new'), 2),
          answer: ({ protocol, bytes }) => {
            if (this.answersLeft[listIndex]!-- <= 0) throw new ConnectionError('the node is down')
            return archive.answer(protocol, bytes)
          }
        })
      )
    )
    this.store = new StoreClient(this.peers)
  }

  get options(): { direction: 'forward' | 'backward'; pageLimit: number } {
    return {
      direction: this.given.forward ? 'forward' : 'backward',
      pageLimit: this.given.pageLimit
    }
  }

  /** Expects every match among the hashes, or every match that one node has. */
  expectAll(hashes: readonly string[], listIndex?: number): void {
    const held = (this.archives[listIndex ?? -1]?.rows ?? this.matches).map(({ hash }) => hash)
    const lost = this.matches.filter(({ hash }) => held.includes(hash) && !hashes.includes(hash))
    expect(lost).to.deep.equal([])
  }

  /** Expects each row once and in order. With an old node, only different timestamps have an order. */
  expectRows(messages: readonly StoredMessage[], forward = true, rows = this.matches): void {
    const oldestFirst = forward ? messages : messages.toReversed()
    const hashes = hashesOf(oldestFirst)
    const expected = rows.map(({ hash }) => hash)
    expect(this.isStrict ? hashes : hashes.sort()).to.deep.equal(
      this.isStrict ? expected : expected.sort()
    )
    expect(oldestFirst.flatMap(({ timestamp }) => timestamp ?? [])).to.deep.equal(
      rows.flatMap(({ message }) => message.timestamp ?? [])
    )
  }
}

/** Returns the JSON in a position, which begins with its version. */
export function parsePosition(position: string): unknown[] {
  return JSON.parse(atob(position.replaceAll('-', '+').replaceAll('_', '/'))) as unknown[]
}

/** Checks a property of random nodes, whose first two are of these kinds. */
export async function checkNodes(
  kinds: readonly Kind[],
  count: number,
  property: (nodes: ListedNodes) => Promise<void>,
  change = (given: Scenario): Scenario => given
): Promise<void> {
  await fc.assert(
    fc.property(scenario.map(change), (given) => property(new ListedNodes(given, kinds))),
    { seed, numRuns: runs(count), plugins: [fc.unbiased()] }
  )
}
