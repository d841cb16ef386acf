import { expect } from 'chai'
import { toPubsubTopic } from 'waku-light/message'
import { createReceiver } from 'waku-light/resume'
import { NETWORK } from '../../helpers/fake-peers.ts'
import { scriptFilter } from '../../helpers/scripted-clients.ts'
import { MINUTE_MS, TOPIC, World } from './world.ts'

describe('a receiver whose computer sleeps', () => {
  it('gets a message that is dated within the burst before its subscription', async () => {
    const world = new World(2, 100)
    world.onRequest = () => world.time.sleep(10)
    const pass = (ms: number) => world.time.runUntil(world.time.nowMs + ms)
    for (let left = 250; left > 0; left--) world.send(-10 * left, `burst ${left}`)
    const subscription = {
      state: { peerIds: [], missingTopics: [TOPIC] },
      onStateChange: () => () => {},
      reportStored: () => {},
      close: async () => {}
    }
    let sleptMs = 0
    const texts: string[] = []
    const receiver = createReceiver(
      {
        store: world.client,
        node: { servicePeers: world.peers },
        filter: scriptFilter({ subscribe: async () => subscription })
      },
      world.options({ platform: { monotonicNow: () => world.time.nowMs - sleptMs } })
    )
    receiver.subscribe(
      { contentTopic: TOPIC, pubsubTopic: toPubsubTopic(TOPIC, NETWORK) },
      ({ payload }) => texts.push(new TextDecoder().decode(payload))
    )
    await pass(2_000)
    world.send(-3_005, 'slow clock')
    world.time.nowMs += 2 * MINUTE_MS
    sleptMs += 2 * MINUTE_MS
    world.send(0, 'later')
    await pass(10 * MINUTE_MS)
    receiver.close()
    expect(texts).to.have.members(['slow clock', 'later'])
  })
})
