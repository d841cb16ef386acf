import { install } from '@sinonjs/fake-timers'
import { expect } from 'chai'
import { LightPushClient, StoreClient, text } from 'waku-light'
import { createLightNode } from 'waku-light/node'
import { Resources } from './helpers/resources.ts'

describe("a node inside an app's test with fake timers", () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  it('answers pushes and pages while the clock stands still', async () => {
    const clock = install({
      now: Date.now(),
      shouldClearNativeTimers: true,
      toNotFake: ['nextTick', 'queueMicrotask']
    })
    resources.add(() => void clock.uninstall())
    const { multiaddrs } = await resources.node({ standalone: true })
    const node = await createLightNode({ serviceNodes: multiaddrs })
    resources.add(() => node.close())
    const [contentTopic, codec] = ['/app/1/a/plain', text()]
    const lightPush = new LightPushClient(node)
    const texts = [...'abcdefghij']
    await Promise.all(texts.map((data) => lightPush.push({ contentTopic, data }, { codec })))
    const read = () => new StoreClient(node).page({ contentTopics: [contentTopic] }, { codec })
    for (const { messages } of await Promise.all(texts.map(read))) {
      expect(messages.map(({ data }) => data)).to.deep.equal(texts)
    }
  })
})
