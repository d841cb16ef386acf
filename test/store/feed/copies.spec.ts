import { expect } from 'chai'
import { fromMilliseconds } from 'waku-light/internal'
import { toPubsubTopic } from 'waku-light/message'
import { deriveMeta } from '../../../src/base/message/identity.ts'
import { messageAt } from '../../helpers/collect.ts'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { NETWORK } from '../../helpers/fake-peers.ts'
import { CONTENT_TOPIC } from '../../helpers/store-peers.ts'
import { CRITERIA, codec } from '../follow/feed.ts'
import { Room } from './room.ts'

const MINUTE = 60_000

describe('a feed with several copies of a post', () => {
  const clock = useFakeClock({ startMs: 1_700_000_000_000 })
  let room: Room
  beforeEach(() => (room = new Room(clock, undefined, 0)))

  /** Stores posts a minute apart, the last one now. Equal numbers are copies. */
  function store(...values: number[]): void {
    const meta = deriveMeta(new Uint8Array(32), CONTENT_TOPIC, 1n)
    for (const [index, value] of values.entries()) {
      const time = fromMilliseconds(clock.nowMs - (values.length - 1 - index) * MINUTE)
      const message = { ...messageAt(time, `${value}`, CONTENT_TOPIC), meta }
      room.archive.add(message, toPubsubTopic(CONTENT_TOPIC, NETWORK))
    }
  }

  async function open(options: Parameters<Room['open']>[0]) {
    const feed = room.open(options)
    const leave = feed.watch()
    await clock.pass(5_000)
    return { ...feed, leave }
  }

  it('lists it once, and never moves it', async () => {
    store(3, 1, 1, 2, 3, 4, 2)
    const { shown, loadOlder, leave } = await open({ pageSize: 4 })
    expect(shown()).to.deep.equal([2, 3, 4])
    await Promise.all([loadOlder(), clock.pass(5_000)])
    store(2)
    await clock.pass(10_000)
    store(5)
    await clock.pass(10_000)
    expect(shown()).to.deep.equal([1, 2, 3, 4, 5])
    leave()
  })

  it('lists the copy that a link leads to, also from an initial page', async () => {
    store(1, 2, 1, 3, 1)
    const initialPage = await room.store.page(CRITERIA, { codec })
    expect(room.open({ initialPage }).shown()).to.deep.equal([1, 2, 3])
    for (const { anchor } of initialPage.messages.filter(({ data }) => data === 1)) {
      const live = await open({ around: `(${anchor}).` })
      for (const feed of [live, room.open({ around: anchor, initialPage })]) {
        const copies = feed.getState().messages.filter(({ data }) => data === 1)
        expect(copies.map((copy) => copy.anchor)).to.deep.equal([anchor])
      }
      live.leave()
    }
  })

  it('lists the next copy if the first one expires, and none if all are removed', async () => {
    store(1, 2, 1, 2, 3)
    const { shown, leave } = await open({})
    room.archive.keep(4)
    await clock.pass(6 * MINUTE)
    expect(shown()).to.deep.equal([2, 1, 3])
    room.archive.keep(1)
    await clock.pass(6 * MINUTE)
    expect(shown()).to.deep.equal([3])
    leave()
  })
})
