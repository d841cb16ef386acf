import { expect } from 'chai'
import { toDate, toPubsubTopic } from 'waku-light/message'
import { createIdentity } from '../../../src/base/message/identity.ts'
import { NETWORK } from '../../helpers/fake-peers.ts'
import { stored } from '../archive/messages.ts'
import { inBothRoles, MINUTE, TOPIC } from './simulated-world.ts'

inBothRoles('a message whose first attempt was pruned, and is at no node', (test) => {
  test('has the time of its stored copy, not of an earlier one that was lost too', async (world, open) => {
    const payload = new TextEncoder().encode('third time lucky')
    const { meta } = createIdentity({ payload }, new Uint8Array(32), world.time.nowMs - 9 * MINUTE)
    const pubsubTopic = toPubsubTopic(TOPIC, NETWORK)
    const copies = [9, 8, 7].map((minutes) =>
      stored(world.ago(minutes * MINUTE), '', { contentTopic: TOPIC, pubsubTopic, payload, meta })
    )
    const last = copies[2]!
    await world.browser.archive.putMany(copies, { confirmed: [last] })
    await world.browser.archive.prune({ maxCount: 2 })
    world.network.nodes.forEach(({ archive }) => archive.add(last, pubsubTopic))
    const channel = await open()
    await world.pass(MINUTE)
    expect(channel.messages.map(({ sentAt }) => sentAt)).to.eql([toDate(last.timestamp!)])
  })
})
