import { expect } from 'chai'
import { FilterClient } from 'waku-light/filter'
import { FilterWorld } from './scripted-nodes.ts'

const criteria = { contentTopics: ['/chat/1/lobby/proto'], pubsubTopic: '/waku/2/rs/1/0' }

describe('FilterClient, on the clocks of the device', () => {
  let world: FilterWorld

  beforeEach(() => {
    world = new FilterWorld('a')
    world.clock.install()
  })
  afterEach(() => world.clock.uninstall())

  const subscribe = () => new FilterClient(world.peers).subscribe(criteria, () => {})

  for (const stepMs of [-3_600_000, 3_600_000]) {
    it(`subscribes again after a reconnect, although the clock was set by ${stepMs} ms`, async () => {
      const [node] = world.nodes
      const subscription = await subscribe()
      world.clock.nowMs += stepMs
      node!.topics.clear()
      world.disconnect('a')
      await world.clock.pass(3_000)
      expect(node!.topics.size).to.equal(1)
      await subscription.close()
    })
  }

  it('subscribes again soon after a node has been busy for minutes', async () => {
    const [node] = world.nodes
    const subscription = await subscribe()
    node!.topics.clear()
    node!.refuse = () => 429
    world.disconnect('a')
    await world.clock.pass(300_000)
    node!.refuse = () => undefined
    await world.clock.pass(100_000)
    expect(node!.topics.size).to.equal(1)
    await subscription.close()
  })
})
