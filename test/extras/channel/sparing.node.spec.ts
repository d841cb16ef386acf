import { expect } from 'chai'
import { type Channel, text } from 'waku-light/channel'
import { NEEDS, toNeedKey } from '../../../src/extras/channel/topics.ts'
import { DAY, HOUR, MINUTE, numbered, SECOND, TOPIC, World } from './simulated-world.ts'

describe('what retention spares', () => {
  let world: World
  beforeEach(() => {
    world = new World()
  })
  afterEach(() => world.end())

  /** Comes back after some days, opens another topic, and returns how many messages are left. */
  async function countAfter(days: number): Promise<number> {
    world.crash()
    await world.pass(days * DAY)
    await world.open({ maxMessages: 5 }, undefined, '/app/1/other/text')
    await world.pass(MINUTE)
    world.crash()
    return await world.browser.archive.count()
  }

  /** Returns what a consumer gets, and the message of its error. */
  async function consume(chat: Channel<string>): Promise<string[]> {
    const handled: string[] = []
    chat
      .consume('bot', ({ data }) => handled.push(data))
      .catch(({ message }) => handled.push(message))
    await world.pass(MINUTE)
    return handled
  }

  it('is a whole history for 90 days after it was last open', async () => {
    world.store(numbered('vote', 20), HOUR)
    for (let round = 0; round < 2; round++) {
      await world.finish((await world.open({ history: 'all' })).synced())
      expect(await countAfter(1)).to.equal(20)
      expect(await countAfter(80)).to.equal(20)
    }
    expect(await countAfter(10)).to.equal(0)
  })

  it('gives what an earlier release has kept 90 days from the upgrade', async () => {
    world.store(numbered('vote', 20), HOUR)
    await world.finish((await world.open()).synced())
    const topic = { contentTopic: TOPIC }
    world.crash()
    await world.browser.archive.setMark(toNeedKey(topic), { ...topic, newest: Infinity })
    expect([await countAfter(200), await countAfter(89), await countAfter(2)]).to.deep.equal([
      20, 20, 0
    ])
  })

  it('is the backlog of a consumer for 90 days, which is then told what it has missed', async () => {
    world.store(numbered('order', 20), HOUR)
    const first = await world.open()
    await world.finish(first.synced())
    await world.failure(first.consume('bot', () => Promise.reject(new Error('broken'))))
    expect([await countAfter(1), await countAfter(88), await countAfter(3)]).to.deep.equal([
      20, 20, 0
    ])
    const chat = await world.open()
    const told = [await consume(chat), await consume(chat), await consume(chat)].join()
    const counts = [...told.matchAll(/consumer bot missed (\d+)/g)].map(([, count]) =>
      Number(count)
    )
    expect(counts.reduce((sum, count) => sum + count, 0)).to.equal(20)
    expect((await world.browser.archive.getMarks(NEEDS)).size).to.equal(1)
  })

  for (const isRunning of [true, false]) {
    it(`is little junk, and a consumer that is ${isRunning ? 'busy is not' : 'away is'} told about it`, async () => {
      const decode = ({ payload }: { payload: Uint8Array }) => {
        if (payload.length > 100) throw new Error('junk')
        return { data: new TextDecoder().decode(payload) }
      }
      const chat = await world.open({ codec: { ...text(), decode }, maxBytes: 12_000 })
      await world.publish('first')
      const busy = Promise.withResolvers<void>()
      const seen: string[] = []
      chat
        .consume(
          'bot',
          ({ data }) => (
            seen.push(data), isRunning ? busy.promise : Promise.reject(new Error('broken'))
          )
        )
        .catch(({ name }) => seen.push(name))
      await world.pass(SECOND)
      for (const data of [...numbered('junk '.repeat(200), 60), 'last']) {
        await world.publish(data)
      }
      await world.pass(2 * MINUTE)
      expect(await world.browser.archive.count()).to.be.at.most(2 + 24)
      busy.resolve()
      await world.pass(MINUTE)
      if (isRunning) {
        expect(seen).to.deep.equal(['first', 'last'])
      } else {
        const handled = [...(await consume(chat)), ...(await consume(chat))]
        expect(handled.map((one) => one.replace(/ \d.*/, ''))).to.deep.equal([
          'first',
          'consumer bot missed',
          'last'
        ])
      }
    })
  }
})
