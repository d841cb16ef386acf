import { expect } from 'chai'
import type { Outbox, OutboxOptions } from 'waku-light/outbox'
import { onClockChange } from '../../../src/extras/outbox/clock-changes.ts'
import { failureOf } from '../../helpers/collect.ts'
import { statesOf, Tab, TOPICS, text, World, wrongClock } from './world.ts'

for (const role of ['sends', 'does not send']) {
  describe(`an outbox in the tab that ${role}`, () => {
    let world: World
    let tabs: [Outbox, Outbox]

    beforeEach(() => {
      world = new World()
    })
    afterEach(() => Promise.all(tabs.map((outbox) => outbox.close())))

    async function open(options: OutboxOptions = {}): Promise<Outbox> {
      tabs = [await world.open(new Tab(), options), await world.open(new Tab(), options)]
      return tabs[role === 'sends' ? 0 : 1]
    }

    it('sends the first message of a key on each topic, for 30 days', async () => {
      const outbox = await open({ maxFinished: 1 })
      const key = 'reply'
      const [first, second] = await Promise.all([
        outbox.enqueue(text('first'), { key }),
        tabs[1].enqueue(text('second'), { key })
      ])
      expect(second.id).to.equal(first.id)
      await outbox.enqueue(text('elsewhere', TOPICS[1]), { key })
      await world.clock.pass(29 * 86_400_000)
      expect(await outbox.enqueue(text('third'), { key })).to.include({
        id: first.id,
        state: 'published'
      })
      expect(outbox.get(first.id)).to.equal(undefined)
      await world.clock.pass(2 * 86_400_000)
      await outbox.enqueue(text('later'), { key })
      await world.clock.pass(1_000)
      expect(world.departures.map((one) => one.text)).to.deep.equal(['first', 'elsewhere', 'later'])
    })

    it('tells equal keys on two pubsub topics apart', async () => {
      const outbox = await open()
      for (const pubsubTopic of ['/waku/2/rs/1/0', '/waku/2/rs/1/1']) {
        await outbox.enqueue(text(pubsubTopic), { key: 'reply', pubsubTopic })
      }
      await world.clock.pass(1_000)
      expect(world.departures).to.have.length(2)
    })

    it('recognises the key of a waiting entry when it is full', async () => {
      const outbox = await open({ maxEntries: 1 })
      const { id } = await outbox.enqueue(text('one'), { key: 'a' })
      expect(await outbox.enqueue(text('two'), { key: 'a' })).to.include({ id })
      await failureOf('ERR_LIMIT_EXCEEDED', () => outbox.enqueue(text('two'), { key: 'b' }))
    })

    it('retries an unfinished entry at once', async () => {
      const outbox = await open({
        confirm: 'stored',
        restamp: true,
        clock: wrongClock(world, 45_000)
      })
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(2_000)
      await outbox.retry(id)
      await world.clock.pass(500)
      expect(outbox.get(id)?.sent).to.have.length(2)
    })

    for (const minutes of [5, 60]) {
      it(`sends again at once when the clock is corrected after ${minutes} minutes`, async () => {
        const clock = wrongClock(world, 45_000)
        const { promise: noticed, resolve } = Promise.withResolvers<() => void>()
        const onClockChange = (_: unknown, listener: () => void) => {
          resolve(listener)
          return () => {}
        }
        const platform = { onClockChange }
        const outbox = await open({ confirm: 'stored', restamp: true, clock, platform })
        const { id } = await outbox.enqueue(text('one'))
        await world.clock.pass(minutes * 60_000)
        expect(outbox.get(id)).to.include({
          state: minutes === 5 ? 'sending' : 'unknown',
          reason: 'absent'
        })
        clock.correct()
        const notice = await noticed
        notice()
        await world.clock.pass(minutes === 5 ? 2_000 : 4_000) // A finished entry repeats its old copy first.
        expect(outbox.get(id)).to.include({ state: 'stored' }).but.not.have.property('reason')
      })
    }

    it('ends an entry that the storage has lost, and goes on', async () => {
      const outbox = await open()
      const states = statesOf(outbox)
      world.pushes = ['not-sent']
      const { id } = await outbox.enqueue(text('lost'))
      await world.clock.pass(100)
      await world.storage.remove([id])
      const next = await outbox.enqueue(text('next'))
      await world.clock.pass(5_000)
      // Only the tab that sends can know that the message never left.
      expect(states.get(id)?.at(-1)).to.equal(role === 'sends' ? 'failed' : 'unknown')
      expect(states.get(next.id)?.at(-1)).to.equal('published')
    })
  })
}

describe('onClockChange', () => {
  it('notices that a clock was set back', async () => {
    let offsetMs = 0
    const { promise: noticed, resolve } = Promise.withResolvers<number>()
    const stop = onClockChange(
      () => Date.now() + offsetMs,
      () => resolve(offsetMs)
    )
    offsetMs = -21_000
    expect(await noticed).to.equal(-21_000)
    stop()
  })
})
