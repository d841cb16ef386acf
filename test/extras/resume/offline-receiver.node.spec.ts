import { expect } from 'chai'
import { FilterClient } from 'waku-light/filter'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import { createReceiver } from 'waku-light/resume'
import { StoreClient } from 'waku-light/store'
import { cleanUp, onCleanUp, startNode, TOPIC } from '../../cli/command.ts'
import { waitFor } from '../../helpers/wait-for.ts'

describe('a receiver that knows no node, and so no shards', () => {
  afterEach(cleanUp)

  it('says so, and then delivers what it missed without a pubsub topic', async () => {
    const { url } = await startNode()
    const [node, sender] = await Promise.all([
      createLightNode({ serviceNodes: [] }),
      createLightNode({ serviceNodes: [url] })
    ])
    onCleanUp(() => Promise.all([node.close(), sender.close()]))
    const publish = (text: string) =>
      new LightPushClient(sender).push({
        contentTopic: TOPIC,
        payload: new TextEncoder().encode(text)
      })
    const store = new StoreClient(node)
    const receiver = createReceiver({ node, store, filter: new FilterClient(node) })
    onCleanUp(() => receiver.close())
    const texts: string[] = []
    const subscription = receiver.subscribe({ contentTopic: TOPIC }, ({ payload }) =>
      texts.push(new TextDecoder().decode(payload))
    )
    await waitFor('an error', () => subscription.state.error)
    expect(subscription.state).to.nested.include({
      status: 'offline',
      'error.code': 'ERR_NO_USABLE_PEER'
    })
    await publish('missed')
    await node.dial(url)
    await waitFor('the subscription', () => subscription.state.status === 'live')
    await publish('live')
    await waitFor('both messages', () => texts.length >= 2 && !subscription.state.error)
    expect(texts).to.have.members(['missed', 'live'])
  })
})
