import { expect } from 'chai'
import { ConnectionError } from 'waku-light/errors'
import { createFollower, type Follower } from '../../../src/extras/resume/follower.ts'
import { collect } from '../../helpers/collect.ts'
import { readerOf } from '../../helpers/scripted-clients.ts'
import { HOUR_MS, MINUTE_MS, World } from './world.ts'

const room = (
  index: number,
  maxMessages = 10_000
): { contentTopic: string; maxMessages: number } => ({
  contentTopic: `/app/1/room-${index}/proto`,
  maxMessages
})
const ROOM = room(0)

describe('the follower', () => {
  let world: World
  let stop = new AbortController()
  const pass = (ms: number): Promise<void> => world.time.runUntil(world.time.nowMs + ms)
  const takeRequests = (): number => world.peers.requests.splice(0).length

  afterEach(() => stop.abort())

  /** Starts a follower in place of the one before, as a reload does. */
  function start(topics = [ROOM]): Follower {
    stop.abort()
    stop = new AbortController()
    const subscription = {
      state: { peerIds: ['peer-0'], missingTopics: [] },
      onStateChange: () => () => {},
      reportStored: () => {},
      close: async () => {}
    }
    const filter = { subscribe: () => world.time.sleep(150).then(() => subscription as never) }
    const follower = createFollower(
      { ...world.components(), store: readerOf(world.client), filter },
      { ...world.options(), onChange: () => {} }
    )
    follower.run(stop.signal).catch(() => {})
    follower.setTopics(topics)
    return follower
  }

  function sendMany(index: number, count: number, stepMs: number, agoMs = 0): void {
    for (let left = count; left > 0; left--) {
      world.send(-agoMs - left * stepMs, `${index}:${left}`, room(index).contentTopic)
    }
  }

  /** The first node lacks the message in the middle. */
  function sendWithHole(): void {
    world.send(-9 * MINUTE_MS, '1', ROOM.contentTopic)
    world.send(-6 * MINUTE_MS, '2', ROOM.contentTopic, [Infinity])
    world.send(-3 * MINUTE_MS, '3', ROOM.contentTopic)
  }

  it('shows what the first node has at once, and claims the beginning only after the others were asked', async () => {
    world = new World(3, 100)
    sendWithHole()
    world.onRequest = (peerId) =>
      world.time.sleep({ 'peer-1': 2_000, 'peer-2': HOUR_MS }[peerId] ?? 0)
    const follower = start()
    await pass(1_000)
    expect(await world.texts()).to.deep.equal(['1', '3'])
    expect(follower.stateOf(ROOM)).to.include({ readSince: 0n, completeSince: undefined })
    const end = follower
      .loadOlder(ROOM, 1, stop.signal)
      .then(async (hasMore) => [hasMore, ...(await world.texts())])
    await pass(20_000)
    expect(follower.stateOf(ROOM)).to.include({ completeSince: 0n })
    expect(await end).to.deep.equal([false, '1', '2', '3'])
  })

  for (const isReloaded of [false, true]) {
    it(`asks a node that was down when it is back${isReloaded ? ', after a reload' : ''}`, async () => {
      world = new World(2, 100)
      sendWithHole()
      world.onRequest = (peerId) => {
        if (peerId === 'peer-1') {
          throw new ConnectionError('gone')
        }
      }
      start()
      await pass(1_000)
      expect(await world.texts()).to.deep.equal(['1', '3'])
      world.onRequest = () => {}
      if (isReloaded) {
        start()
      }
      await pass(isReloaded ? 1_000 : MINUTE_MS)
      expect(await world.texts()).to.deep.equal(['1', '2', '3'])
    })
  }

  describe('with a listed node that is away', () => {
    /** Returns the delays of a message that only this node has. */
    function takeAway(away: number): number[] {
      world.onRequest = (peerId) => {
        if (peerId === `peer-${away}`) {
          throw new ConnectionError('gone')
        }
      }
      return world.nodes.map((_, index) => (index === away ? 0 : Infinity))
    }

    async function expectAllOnReturn(reload: (() => void) | undefined): Promise<void> {
      world.onRequest = () => {}
      reload?.()
      await pass(2 * MINUTE_MS)
      expect(await world.hashes()).to.deep.equal(world.sent().map(({ hash }) => hash))
    }

    for (const isReloaded of [false, true]) {
      const after = isReloaded ? ', after a reload' : ''
      for (const away of [1, 2]) {
        it(`fetches the old messages that only node ${away + 1} has${after}`, async () => {
          world = new World(away + 1, 100, true)
          const delaysMs = takeAway(away)
          const rooms = [ROOM, room(1)]
          for (const { contentTopic } of rooms) {
            world.send(-49 * HOUR_MS, 'older', contentTopic, delaysMs)
            world.send(-48 * HOUR_MS, 'old', contentTopic)
            world.send(-2 * HOUR_MS, 'missed', contentTopic, delaysMs)
            world.send(-MINUTE_MS, 'new', contentTopic)
          }
          const follower = start(rooms)
          await pass(1_000)
          const older = rooms.map((one) => follower.loadOlder(one, 100, stop.signal))
          await Promise.all([...older, pass(15 * MINUTE_MS)])
          await expectAllOnReturn(isReloaded ? () => start(rooms) : undefined)
        })
      }

      for (const away of [0, 1]) {
        it(`fetches what only node ${away + 1} got while we were listening${after} [slow]`, async () => {
          world = new World(2, 100, true)
          world.send(-MINUTE_MS, 'before', ROOM.contentTopic)
          start()
          await pass(5 * MINUTE_MS)
          world.send(0, 'meanwhile', ROOM.contentTopic, takeAway(away))
          await pass(70 * MINUTE_MS)
          world.send(0, 'later', ROOM.contentTopic)
          await pass(45 * MINUTE_MS)
          await expectAllOnReturn(isReloaded ? start : undefined)
        })
      }
    }

    it('keeps the cost of a visit level, and stops listing the history once the node has answered [slow]', async () => {
      world = new World(2, 100, true)
      takeAway(1)
      sendMany(0, 5, HOUR_MS)
      const visit = async (): Promise<ReturnType<World['queries']>> => {
        takeRequests()
        start()
        await pass(2 * MINUTE_MS)
        sendMany(0, 1, 1)
        await pass(3 * MINUTE_MS)
        stop.abort()
        await pass(2 * HOUR_MS)
        sendMany(0, 1, 5 * MINUTE_MS)
        return world.queries()
      }
      const counts: number[] = []
      while (counts.length < 8) {
        counts.push((await visit()).length)
      }
      expect(counts.at(-1)).to.be.at.most(counts[2]!)
      world.onRequest = () => {}
      await visit()
      const listings = (await visit()).filter(({ contentTopics }) => contentTopics?.length)
      const starts = listings.map(({ timeStart = 0n }) => Number(timeStart) / 1e6)
      expect(Math.min(...starts)).to.be.above(world.time.nowMs - 8 * HOUR_MS)
    })
  })

  for (const agoMs of [0, 30 * HOUR_MS]) {
    it(`shares the requests of 40 topics that open one by one, with messages from ${agoMs / HOUR_MS} hours ago [slow]`, async () => {
      world = new World(1, 100)
      const topics = Array.from({ length: 40 }, (_, index) => room(index))
      topics.forEach((_, index) => sendMany(index, 40, MINUTE_MS, agoMs + index * 1_000))
      const follower = start([])
      for (let count = 1; count <= topics.length; count++) {
        follower.setTopics(topics.slice(0, count))
        await pass(20)
      }
      await pass(10_000)
      expect(await world.archive.count()).to.equal(1_600)
      expect(takeRequests(), 'first visit').to.be.at.most(60)
      const again = start(topics.toSorted((a, b) => a.contentTopic.localeCompare(b.contentTopic)))
      await pass(10_000)
      // The only node lists the hashes of the last 65 minutes again, 100 on a page.
      expect(takeRequests(), 'return').to.be.at.most(agoMs === 0 ? 4 + 1_600 / 100 : 10)
      await pass(MINUTE_MS)
      expect(takeRequests(), 'idle minute').to.equal(4)
      await Promise.all([...topics.map((topic) => again.sync(topic, stop.signal)), pass(1_000)])
      expect(takeRequests(), 'sync').to.be.at.most(20)
    })
  }

  it('does not let a busy topic delay the first page of a quiet one', async () => {
    world = new World(1, 100)
    sendMany(0, 1_000, 10)
    sendMany(1, 5, MINUTE_MS, 48 * HOUR_MS)
    world.onRequest = () => world.time.sleep(1_000)
    start([room(0), room(1)])
    await pass(2_500)
    expect(await world.texts()).to.include.members(['1:1', '1:5'])
  })

  it('leaves a gap for what could not be kept, also after a reload, until somebody wants it [slow]', async () => {
    world = new World(1, 10)
    sendMany(0, 3, 48 * HOUR_MS)
    start()
    await pass(1_000)
    stop.abort()
    await pass(HOUR_MS)
    sendMany(0, 1_000, 3_000)
    start([room(0, 100)])
    await pass(2 * HOUR_MS)
    const follower = start([room(0, 100)])
    await pass(MINUTE_MS)
    await Promise.all([follower.sync(ROOM, stop.signal), pass(1_000)])
    expect(await world.archive.count()).to.be.within(100, 130)
    expect(await world.texts()).to.include('0:100')
    expect(follower.stateOf(ROOM)?.gaps).to.have.length(1)
    expect(await follower.loadOlder(ROOM, 50, stop.signal)).to.equal(true)
    expect(await world.texts()).to.include('0:150')
    follower.setTopics([ROOM])
    await pass(1_000)
    expect(await world.archive.count()).to.equal(1_003)
    expect(follower.stateOf(ROOM)).to.deep.include({ gaps: [], completeSince: 0n })
  })

  it('does not fetch a long history because the first node has none', async () => {
    world = new World(2, 100)
    for (let left = 2_000; left > 0; left--) {
      world.send(-left * 3_000, `${left}`, ROOM.contentTopic, [Infinity])
    }
    const follower = start([room(0, 200)])
    await pass(5 * MINUTE_MS)
    expect(await world.archive.count()).to.be.within(200, 600)
    expect(await world.texts()).to.include.members(['1', '200'])
    expect(follower.stateOf(ROOM)?.completeSince).to.not.equal(0n)
    for (let hasMore = true; hasMore;) {
      hasMore = await follower.loadOlder(ROOM, 100, stop.signal)
    }
    expect(await world.archive.count()).to.equal(2_000)
  })

  it('goes on with a gap when the messages turn out to be undecodable', async () => {
    world = new World(1, 10)
    sendMany(0, 300, 30_000)
    const follower = start([room(0, 100)])
    await pass(1_000)
    expect(follower.stateOf(ROOM)?.gaps).to.have.length(1)
    const receipts = async (): Promise<object[]> =>
      (await collect(world.archive.walkKeys())).map((key) => ({ ...key, isDecoded: false }))
    Object.assign(world.archive, { receipts })
    await pass(MINUTE_MS)
    expect(await world.archive.count()).to.equal(300)
  })

  it('follows pruning, and does not fetch again what was pruned', async () => {
    world = new World(2, 100)
    sendMany(0, 20, MINUTE_MS)
    const follower = start([room(0), room(1)])
    await pass(1_000)
    await world.archive.prune({ maxCount: 5 })
    follower.reload(ROOM.contentTopic)
    await pass(0)
    expect(Number(follower.stateOf(ROOM)?.completeSince)).to.be.above(0)
    await pass(2 * HOUR_MS)
    expect(await world.archive.count()).to.equal(5)
  })
})
