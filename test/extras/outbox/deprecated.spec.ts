import { expect } from 'chai'
import { LIGHT_PUSH_2, LightPushClient } from 'waku-light/light-push'
import { createOutbox, type OutboxEntry } from 'waku-light/outbox'
import { FakeClock } from '../../helpers/fake-clock.ts'
import { FakePeers } from '../../helpers/fake-peers.ts'
import { push2Peer, push3Peer } from '../../helpers/push-peers.ts'
import { START, text, World } from './world.ts'

describe('sending, as the first release did it', () => {
  it('takes generations, store, now, random and sleep in a LightPushClient', async () => {
    const { platform, pauses } = new FakeClock({ startMs: START, mode: 'auto' })
    const { now, random, sleep } = platform
    const peers = new FakePeers([push3Peer({}, 'new'), push2Peer({}, 'old')])
    const store = { has: async () => [true] }
    const client = new LightPushClient(peers, {
      generations: [LIGHT_PUSH_2],
      store,
      now,
      random,
      sleep
    })
    expect(await client.push(text('x'), { confirm: 'stored' })).to.include({
      stored: true,
      timestamp: BigInt(START) * 1_000_000n
    })
    expect(peers.requests.map(({ peerId }) => peerId)).to.deep.equal(['old'])
    expect(pauses).to.deep.equal([500])
  })

  it('takes storage and platform among the options of an outbox, and has kick', async () => {
    const world = new World()
    const { storage, lightPush } = world.components()
    const { sleep, createChannel } = world.platform()
    const now = (): number => world.clock.nowMs
    const outbox = await createOutbox(
      { lightPush },
      { storage, now, sleep, random: () => 1, locks: null, createChannel }
    )
    world.pushes = ['not-sent']
    const { id } = await outbox.enqueue(text('x'))
    await world.clock.pass(100)
    expect(await storage.entry(id)).to.include({ nextAttemptAtMs: START + 1_050 })
    outbox.kick()
    await world.clock.pass(100)
    expect(outbox.get(id)?.state).to.equal('published')
    expect(world.openChannels).to.equal(1)
    await outbox.close()
  })

  for (const [old, opened, later] of [
    [{ state: 'unknown', reason: 'interrupted' }, 'sending', 'published'],
    [{ state: 'unknown', finishedAtMs: START }, 'unknown', 'unknown'],
    [{ state: 'rejected', sent: [], finishedAtMs: START }, 'failed', 'failed'],
    [{ state: 'expired', sent: [], finishedAtMs: START }, 'failed', 'failed'],
    [{ state: 'expired', finishedAtMs: START }, 'unknown', 'unknown'],
    [{ state: 'rejected', sent: [], isRetried: true }, 'queued', 'published']
  ] as const) {
    it(`opens ${JSON.stringify(old)} in an app's own storage as ${opened}`, async () => {
      const world = new World()
      world.pushes = ['request-lost']
      const first = await world.open()
      const { id } = await first.enqueue(text('x'))
      await world.clock.pass(100)
      await first.close()
      await world.storage.put({ ...first.get(id), ...old, revision: 9 } as OutboxEntry, false)

      const outbox = await world.open()
      expect(outbox.get(id)).to.include({ state: opened, reason: 'no-answer' })
      await world.clock.pass(1_000)
      expect(outbox.get(id)?.state).to.equal(later)
      await outbox.retry(id)
      await world.clock.pass(1_000)
      expect(outbox.get(id)?.state).to.equal('published')
      expect(world.departures).to.have.length(1)
      await outbox.close()
    })
  }
})
