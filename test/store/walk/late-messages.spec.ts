import { expect } from 'chai'
import * as fc from 'fast-check'
import { hasErrorCode } from 'waku-light/errors'
import { toPubsubTopic } from 'waku-light/message'
import {
  parallel,
  STORE_BETA4,
  STORE_QUERY_3,
  StoreClient,
  type StoreCriteria,
  sources,
  type WalkOptions
} from 'waku-light/store'
import { fromBase64, toBase64 } from '../../../src/base/lib/base64url.ts'
import { Archive } from '../../helpers/archive.ts'
import { collect, messageAt } from '../../helpers/collect.ts'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { type FakePeer, FakePeers, NETWORK } from '../../helpers/fake-peers.ts'
import { runs, seed } from '../../helpers/property.ts'
import { archivePeer } from '../../helpers/store-peers.ts'
import { BASE, FAULTS, faultyPeer, TOPICS } from '../random-walks.ts'

const SECOND = 1_000_000_000n
const contentTopics = TOPICS.slice(10, 13)

/** A reader who saves her position, and an archive whose messages may arrive late. */
class World {
  readonly archive = new Archive()
  readonly sent: string[] = []
  readonly got: string[] = []
  now = BASE
  clockError = 0n
  position: string | undefined
  peers: FakePeer[] = [archivePeer(this.archive)]
  criteria: StoreCriteria = { contentTopics }

  arrive(lateBy = 0n, topic = 0, timestamp: bigint | null = this.now - lateBy): void {
    const contentTopic = contentTopics[topic] as string
    const message = messageAt(timestamp ?? undefined, `${this.sent.length}`, contentTopic)
    this.archive.add(message, toPubsubTopic(contentTopic, NETWORK), this.now)
    this.sent.push(`${this.sent.length}`)
  }

  /** Continues as after a reload. Returns the number of requests. */
  async readOn(options: WalkOptions = {}, onPage = (): boolean => true): Promise<number> {
    Date.now = () => Number((this.now + this.clockError) / 1_000_000n)
    const peers = new FakePeers(this.peers)
    const store = new StoreClient(peers)
    try {
      for await (const page of store.queryPages(this.criteria, {
        ...options,
        position: this.position
      })) {
        expect(page.rejected).to.deep.equal([])
        expect(page.messages.length > 0 || page.completeness !== 'more').to.equal(true)
        this.got.push(...page.messages.map(({ payload }) => new TextDecoder().decode(payload)))
        this.position = page.position
        if (!onPage()) break
      }
    } catch (error) {
      if (!hasErrorCode(error, 'ERR_INCOMPLETE_HISTORY')) throw error
      this.position = error.position
    }
    return peers.requests.length
  }

  expectEachOnce(): void {
    expect(this.got.toSorted()).to.deep.equal(this.sent.toSorted())
  }
}

describe(`a position, if messages reach the node late (seed ${seed}) [long]`, () => {
  useFakeClock({ mode: 'auto' })

  const change = fc.record({
    waitS: fc.constantFrom(0, 0, 1, 7, 19, 45, 4_000),
    arriving: fc.array(fc.tuple(fc.constantFrom(-20, -3, 0, 0, 1, 19, 20), fc.nat(2)))
  })

  it('gives each message once, after any page or failure, at any node and with any strategy', () =>
    fc.assert(
      fc.property(
        fc.record({
          versions: fc.array(fc.constantFrom(STORE_QUERY_3, STORE_BETA4), {
            minLength: 2,
            maxLength: 2
          }),
          clockErrorS: fc.constantFrom(-5_000, -20, 0, 20),
          faults: fc.array(fc.option(fc.constantFrom(...FAULTS), { nil: undefined, freq: 2 }), {
            size: 'medium'
          }),
          rounds: fc.array(
            fc.record({
              before: change,
              between: fc.array(change, { maxLength: 4 }),
              pageLimit: fc.integer({ min: 1, max: 8 }),
              strategy: fc.constantFrom(undefined, undefined, undefined, parallel(3), sources(2))
            })
          )
        }),
        async ({ versions, clockErrorS, faults: drawn, rounds }) => {
          const world = new World()
          const faults = [...drawn]
          world.clockError = BigInt(clockErrorS) * SECOND
          world.criteria = { contentTopics, timeStart: BASE - 20n * SECOND }
          world.peers = versions.map(({ protocol }, index) =>
            faultyPeer(`peer-${index}`, world.archive, [protocol], () => faults.shift())
          )
          const apply = (one?: (typeof rounds)[number]['before']): boolean => {
            world.now += BigInt(one?.waitS ?? 0) * SECOND
            one?.arriving.forEach(([lateS, topic]) => world.arrive(BigInt(lateS) * SECOND, topic))
            return one !== undefined
          }
          for (const { before, between, pageLimit, strategy } of rounds) {
            const left = [...between]
            apply(before)
            await world.readOn({ pageLimit, strategy }, () => apply(left.shift()))
            world.peers.reverse()
          }
          faults.length = 0
          await world.readOn()
          world.expectEachOnce()
        }
      ),
      { seed, numRuns: runs(400) }
    ))

  it('finds them after the last page even if our clock is a day ahead', async () => {
    const world = new World()
    world.clockError = 86_400n * SECOND
    world.arrive(-20n * SECOND)
    await world.readOn()
    world.arrive(20n * SECOND)
    await world.readOn()
    await world.readOn()
    world.expectEachOnce()
  })

  it('does not repeat a message without a timestamp', async () => {
    const world = new World()
    world.peers = [archivePeer(world.archive, 'old', [STORE_BETA4.protocol])]
    for (const timestamp of [world.now - 1n, null, world.now + 1n, null, null, world.now - 2n]) {
      world.arrive(0n, 0, timestamp)
      await world.readOn()
    }
    world.expectEachOnce()
  })

  it('looks back by 1,000 messages at most, and becomes short and cheap when they are old', async () => {
    const world = new World()
    world.criteria = { contentTopics: contentTopics.slice(0, 1) }
    for (let index = 0n; index < 1_500n; index++) world.arrive(1_500n - index)
    await world.readOn()
    expect(world.position).to.have.length.within(15_000, 21_000)
    world.arrive(1_000n)
    expect(await world.readOn()).to.equal(11)
    world.now += 41n * SECOND
    await world.readOn()
    expect(world.position).to.have.length.below(900)
    expect(await world.readOn()).to.equal(1)
    world.expectEachOnce()
  })

  it('repeats nothing if more messages than that share a timestamp', async () => {
    const world = new World()
    for (let index = 0; index < 1_150; index++) world.arrive()
    for (let pages = 0; pages < 14; pages++) await world.readOn({}, () => false)
    expect(world.position).to.have.length.below(21_000)
    world.expectEachOnce()
  })
})

describe('a position that looks back', () => {
  useFakeClock({ mode: 'auto' })

  it('downloads the messages that it remembers in large pages, whatever the page limit', async () => {
    const world = new World()
    world.criteria = { contentTopics: contentTopics.slice(0, 1) }
    for (let index = 200; index > 0; index--) world.arrive(BigInt(index))
    for (let pages = 1; pages <= 20; pages++) {
      const requests = await world.readOn({ pageLimit: 10 }, () => false)
      expect(requests).to.equal(Math.ceil(pages / 10))
      expect(world.got).to.deep.equal(world.sent.slice(0, pages * 10))
    }
  })

  it('takes a reader of single pages past an altered message', async () => {
    const world = new World()
    for (let index = 60; index > 0; index--) world.arrive(BigInt(index))
    world.archive.rows[3]?.message.payload.fill(0)
    Date.now = () => Number(BASE / 1_000_000n)
    const store = new StoreClient(new FakePeers(world.peers))
    const sizes: number[] = []
    let position: string | undefined
    while (sizes.length < 3) {
      for await (const page of store.queryPages(world.criteria, { position, pageLimit: 20 })) {
        position = page.position
        sizes.push(page.messages.length)
        break
      }
    }
    expect(sizes).to.deep.equal([19, 20, 20])
  })

  it('repeats no message without a timestamp at beta4 if the clock is behind', async () => {
    const world = new World()
    world.peers = [archivePeer(world.archive, 'old', [STORE_BETA4.protocol])]
    world.clockError = -15n * SECOND
    world.arrive(0n, 0, null)
    await world.readOn()
    world.clockError = 0n
    world.now += 30n * SECOND
    world.arrive()
    await world.readOn()
    await world.readOn()
    expect(world.got).to.deep.equal(world.sent)
  })

  it('repeats nothing after a token of version 1 that ends at a message without a timestamp', async () => {
    const world = new World()
    world.peers = [archivePeer(world.archive, 'old', [STORE_BETA4.protocol])]
    world.arrive(10n * SECOND)
    world.arrive(0n, 0, null)
    await world.readOn()
    const token = new TextDecoder().decode(fromBase64(world.position as string))
    const [, digest, node, last] = JSON.parse(token) as unknown[]
    world.position = toBase64(new TextEncoder().encode(JSON.stringify([1, digest, node, last])))
    world.now += SECOND
    world.arrive()
    await world.readOn()
    await world.readOn()
    expect(world.got).to.deep.equal(world.sent)
  })
})

describe('the position of a page', () => {
  useFakeClock({ mode: 'auto' })

  it('is the same if it is read only after later pages, or from a copy', async () => {
    const world = new World()
    for (let age = 6n; age > 0n; age--) world.arrive(age * SECOND)
    Date.now = () => Number(BASE / 1_000_000n)
    const store = new StoreClient(new FakePeers(world.peers))
    const read = () => store.queryPages(world.criteria, { pageLimit: 2 })
    const atOnce: string[] = []
    for await (const { position } of read()) atOnce.push(position)
    const copies = structuredClone(await collect(read()))
    expect(copies.map(({ position }) => position)).to.deep.equal(atOnce)
  })
})
