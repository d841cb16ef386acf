import { expect } from 'chai'
import { LightPushClient } from 'waku-light/light-push'
import { createOutbox, memoryStorage } from 'waku-light/outbox'
import { Link } from '../channel/simulated-network.ts'
import { MINUTE, TOPIC, World } from '../channel/simulated-world.ts'

describe('the outboxes of two tabs without Web Locks', () => {
  it('push each message once', async () => {
    const navigator = Object.getOwnPropertyDescriptor(globalThis, 'navigator')!
    Object.defineProperty(globalThis, 'navigator', { value: {}, configurable: true })
    const world = new World()
    try {
      const storage = { ...memoryStorage(), scope: 'indexed-db-2/outbox' }
      let pushes = 0
      const publish = world.network.publish.bind(world.network)
      world.network.publish = (...args) => {
        pushes++
        publish(...args)
      }
      const tabs = [world.browser.openTab(), world.browser.openTab()]
      const [outbox] = await world.finish(
        Promise.all(
          tabs.map((tab) =>
            tab.run(() => {
              const lightPush = new LightPushClient(Link.connect(tab, world.network))
              return createOutbox({ lightPush, storage })
            })
          )
        )
      )
      for (let index = 0; index < 10; index++) {
        const message = { contentTopic: TOPIC, payload: Uint8Array.of(index) }
        await world.finish(tabs[0]!.run(() => outbox!.enqueue(message)))
      }
      await world.pass(MINUTE)
      expect(pushes).to.equal(10)
    } finally {
      world.end()
      Object.defineProperty(globalThis, 'navigator', navigator)
    }
  })
})
