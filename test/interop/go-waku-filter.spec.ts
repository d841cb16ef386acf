import { expect } from 'chai'
import type { StoredMessage } from 'waku-light'
import { FilterClient, type FilterProgress } from 'waku-light/filter'
import { LightPushClient } from 'waku-light/light-push'
import { toHex } from 'waku-light/message'
import { createLightNode, type LightNode } from 'waku-light/node'
import { delay } from '../../src/base/lib/async/deadline.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { GoWaku } from './lib/go-waku.ts'
import { freshTopic, NETWORK, now } from './lib/network.ts'
import { makeMessages, publishAll } from './lib/publish.ts'
import { Resources } from './lib/resources.ts'

/**
 * Speeds up the client's clock, so that it sends its first ping after 30 s instead of two minutes.
 */
const SPEED = 4

describe('go-waku: FilterClient', () => {
  const resources = new Resources()
  let reader: LightNode
  let lightPush: LightPushClient

  before(async () => {
    const go = resources.add(await GoWaku.start('serve', { ...NETWORK, pushRate: 0 }))
    const partner = resources.add(
      await GoWaku.start('serve', { ...NETWORK, pushRate: 0, peers: [go.tcpAddress] })
    )
    await Promise.all(
      NETWORK.shards.map((shard) => go.meshed(`/waku/2/rs/${NETWORK.clusterId}/${shard}`, partner))
    )
    reader = resources.add(await createLightNode({ serviceNodes: [go.wsAddress] }))
    const writer = resources.add(await createLightNode({ serviceNodes: [partner.wsAddress] }))
    lightPush = new LightPushClient(writer)
  })

  after(() => resources.close())

  it('receives each message, even after the node has forgotten the subscription', async () => {
    const contentTopic = freshTopic()
    const received: StoredMessage[] = []
    const subscribed: FilterProgress[] = []
    const again = Promise.withResolvers<void>()
    const platform = {
      now: () => Date.now() * SPEED,
      sleep: (ms: number, signal: AbortSignal) => delay(ms / SPEED, signal)
    }
    const subscription = await new FilterClient(reader, { platform }).subscribe(
      { contentTopics: [contentTopic] },
      (message) => received.push(message),
      {
        onProgress: (event) => {
          if (event.type === 'filter:subscribed' && subscribed.push(event) === 2) {
            again.resolve()
          }
        }
      }
    )
    const expected: string[] = []
    for (const isReady of [Promise.resolve(), again.promise]) {
      await isReady
      const published = await publishAll(lightPush, makeMessages(contentTopic, 10, now()))
      expected.push(...published.map(({ hash }) => hash))
      await waitFor('all messages are received', () => received.length >= expected.length)
    }
    expect(received.map(({ messageHash }) => toHex(messageHash)).sort()).to.deep.equal(
      expected.sort()
    )
    await subscription.close()
  })
})
