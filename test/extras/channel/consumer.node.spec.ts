import { expect } from 'chai'
import type { Channel, ConsumeOptions } from 'waku-light/channel'
import { prune } from '../archive/prune.ts'
import { DAY, HOUR, inBothRoles, MINUTE, numbered, SECOND } from './simulated-world.ts'

/** Returns a list that gets the text of each message, and how the call has ended. */
function collect(channel: Channel<string>, options?: ConsumeOptions): string[] {
  const texts: string[] = []
  channel
    .consume('bot', ({ data }) => texts.push(data), options)
    .then(
      () => texts.push('(closed)'),
      ({ name }: Error) => texts.push(name)
    )
  return texts
}

inBothRoles('a consumer', (it) => {
  it('gets everything that it missed, late messages too, beyond the limit of the storage [slow]', async (world, open) => {
    const before = collect(await open({ maxMessages: 10 }))
    await world.publish('one')
    await world.pass(2 * MINUTE)
    world.crash()
    world.store(['late'], 10 * MINUTE)
    await world.pass(3 * DAY)
    const missed = numbered('missed', 150)
    world.store(missed, 2 * DAY)
    const inbox = await open({ maxMessages: 10 })
    await world.pass(5 * MINUTE)
    const after = collect(inbox)
    await world.pass(SECOND)
    expect(before).to.deep.equal(['one'])
    expect(after).to.have.members(['late', ...missed])
  })

  it('gets a message again if the handler has thrown', async (world, open) => {
    world.store(['one', 'two', 'three'], HOUR)
    const inbox = await open()
    const error = new Error('no')
    const consuming = inbox.consume('bot', ({ data }) => data === 'two' && Promise.reject(error))
    expect(await world.failure(consuming)).to.equal(error)
    const again = collect(inbox)
    await world.pass(SECOND)
    await world.finish(inbox.close())
    expect(again).to.deep.equal(['two', 'three', '(closed)'])
  })

  it('runs in one tab at a time, and keeps the start time of its first call', async (world, open) => {
    world.store(['history'], HOUR)
    const stop = new AbortController()
    const first = collect(await open(), { signal: stop.signal, since: new Date(world.time.nowMs) })
    const second = collect(await open(), { since: new Date(world.time.nowMs + DAY) })
    await world.pass(5 * SECOND)
    await world.publish('one')
    stop.abort()
    await world.publish('two')
    expect([first, second]).to.deep.equal([['one', 'AbortError'], ['two']])
  })

  it('is told once if messages were removed before it got them', async (world, open) => {
    const inbox = await open()
    await world.finish(inbox.synced())
    await world.publish('removed')
    await world.failure(inbox.consume('bot', () => Promise.reject(new Error('later'))))
    await world.publish('kept')
    await prune(world.browser.archive, { maxCount: 1 })
    const calls = [collect(inbox), collect(inbox)]
    await world.pass(SECOND)
    expect(calls).to.deep.equal([['LimitExceededError'], ['kept']])
  })
})
