import { expect } from 'chai'
import { StoreClient } from 'waku-light/store'
import type { Receipt } from '../../../src/extras/archive/channel-archive.ts'
import { createMemoryChannelArchive } from '../../../src/extras/archive/memory-channel-archive.ts'
import { planRetention } from '../../../src/extras/archive/retention-plan.ts'
import { Needs } from '../../../src/extras/channel/session/needs.ts'
import { OpenTopics } from '../../../src/extras/channel/tabs/open-topics.ts'
import { NEEDS, toNeedKey } from '../../../src/extras/channel/topics.ts'
import { createFollower } from '../../../src/extras/resume/follower.ts'
import { readerOf } from '../../helpers/scripted-clients.ts'
import { Link } from './simulated-network.ts'
import { HOUR, MINUTE, numbered, TOPIC, World } from './simulated-world.ts'

describe('the room for a backlog', () => {
  let world: World
  beforeEach(() => {
    world = new World()
  })
  afterEach(() => world.end())

  /** @param positions - how many of 60,000 arrivals each consumer has handled, and how long ago it last moved */
  async function roomOf(...positions: (readonly [number, number])[]): Promise<number | undefined> {
    const archive = createMemoryChannelArchive()
    for (const [index, [afterArrival, ageMs]] of positions.entries()) {
      const position = { contentTopic: TOPIC, afterArrival, movedAtMs: Date.now() - ageMs }
      await archive.setMark(NEEDS + index, position)
    }
    const open = new OpenTopics('scope', undefined, () => {})
    open.add({ contentTopic: TOPIC }, new AbortController().signal)
    const [need] = await new Needs({ ...archive, lastSeq: async () => 60_000 }, open).toFetch(80)
    return await need?.backlog?.room()
  }

  it('goes by the slowest consumer that is at work', async () => {
    expect(await roomOf([60_000, 0], [10_000, MINUTE])).to.equal(0)
    expect(await roomOf([59_000, 0], [10_000, HOUR])).to.equal(49_000)
    expect(await roomOf([20_000, HOUR], [10_000, HOUR])).to.equal(10_000)
  })

  it('is half of the bytes that retention spares, so that a slow consumer loses nothing', async () => {
    const archive = createMemoryChannelArchive()
    await archive.setMark(NEEDS, { contentTopic: TOPIC, afterArrival: 0 })
    const open = new OpenTopics('scope', undefined, () => {})
    open.add({ contentTopic: TOPIC }, new AbortController().signal)
    const receipts = async () => Array(200).fill({ sizeBytes: 2 ** 17 })
    const [need] = await new Needs(
      { ...archive, receipts, lastSeq: async () => 200 },
      open
    ).toFetch(10_000, 1e6)
    expect(await need?.backlog?.room()).to.equal(256 - 200)
    expect(need?.backlog?.maxMessages).to.equal(128)
    expect(need?.backlog?.step).to.be.below(128)
  })

  it('is shared by all topics, as are the bytes that retention spares', async () => {
    const archive = createMemoryChannelArchive()
    const open = new OpenTopics('scope', undefined, () => {})
    for (const contentTopic of numbered('topic', 5)) {
      await archive.setMark(toNeedKey({ contentTopic }, 'bot'), { contentTopic, afterArrival: 0 })
      open.add({ contentTopic }, new AbortController().signal)
    }
    const large = { sizeBytes: 150_000, messageHash: new Uint8Array(32), isDecoded: true }
    const needs = new Needs({ ...archive, receipts: async () => [large as Receipt] }, open)
    const limits = { maxMessages: 10_000, maxBytes: 1e6, maxAgeMs: Infinity }
    const fetched: Receipt[] = []
    for (const { contentTopic, backlog } of await needs.toFetch(10_000, limits.maxBytes)) {
      const count = (await backlog!.room()) + backlog!.step! + backlog!.maxMessages
      for (let seq = 1; seq <= count; seq++) {
        fetched.push({ ...large, contentTopic, seq, timestamp: BigInt(seq) } as Receipt)
      }
    }
    expect(fetched).to.have.length.above(300)
    const plan = planRetention(fetched, limits, await needs.toKeep(), Date.now())
    expect([plan.pruned.length, plan.overflowed]).to.deep.equal([0, []])
  })

  it('pauses the follower, which then fetches only the newest, and goes on later [slow]', async () => {
    for (const [index, data] of numbered('missed', 200).entries()) {
      world.store([data], 5 * HOUR - index * MINUTE)
    }
    const { archive } = world.browser
    const tab = world.browser.openTab()
    let limit = 50
    const room = async (): Promise<number> => limit - (await archive.count())
    const follower = tab.run(() => {
      const node = Link.connect(tab, world.network)
      const created = createFollower(
        { node, archive, store: readerOf(new StoreClient(node)) },
        { onChange: () => {} }
      )
      const backlog = { since: 0n, room, maxMessages: 20 }
      created.setTopics([{ contentTopic: TOPIC, maxMessages: Infinity, backlog }])
      return created
    })
    await world.pass(5 * MINUTE)
    expect(await archive.count()).to.be.within(50, 80)
    expect(follower.stateOf({ contentTopic: TOPIC })?.gaps).to.have.length(1)
    const before = await archive.count()
    world.browser.isOffline = true
    await world.pass(HOUR)
    for (const [index, data] of numbered('newest', 40).entries()) {
      world.store([data], 50 * MINUTE - index * MINUTE)
    }
    world.browser.isOffline = false
    await world.pass(5 * MINUTE)
    expect((await archive.count()) - before).to.be.within(20, 30)
    limit = Infinity
    await world.pass(2 * MINUTE)
    expect(await archive.count()).to.equal(240)
    expect(follower.stateOf({ contentTopic: TOPIC })?.gaps).to.deep.equal([])
  })
})
