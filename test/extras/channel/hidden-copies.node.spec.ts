import { expect } from 'chai'
import { toDate, toPubsubTopic } from 'waku-light/message'
import { createIdentity } from '../../../src/base/message/identity.ts'
import type { Content, Copy } from '../../../src/extras/channel/view/channel-message.ts'
import { HiddenCopies } from '../../../src/extras/channel/view/hidden-copies.ts'
import { MessageList } from '../../../src/extras/channel/view/message-list.ts'
import { NETWORK } from '../../helpers/fake-peers.ts'
import { stored } from '../archive/messages.ts'
import { prune } from '../archive/prune.ts'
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
    await prune(world.browser.archive, { maxCount: 2 })
    world.network.nodes.forEach(({ archive }) => archive.add(last, pubsubTopic))
    const channel = await open()
    await world.pass(MINUTE)
    expect(channel.messages.map(({ sentAt }) => sentAt)).to.eql([toDate(last.timestamp!)])
  })
})

describe('hidden copies', () => {
  const MS = 1_000_000n
  const copyOf = (id: string, ms: bigint) => ({ id, replayId: id, timestamp: ms * MS }) as Copy
  const content = { data: '', sizeBytes: 0 } as Content<string>

  it('leave a gap only after the first message, and until they are listed or removed', () => {
    const list = new MessageList<string>()
    const hidden = new HiddenCopies()
    list.addCopy(copyOf('first', 20n), content)
    hidden.add(copyOf('older', 90n), 10n * MS)
    hidden.add(copyOf('listed', 90n), 30n * MS)
    hidden.add(copyOf('removed', 90n), 40n * MS)
    expect(hidden.findGap(list)).to.eql({ from: 30n * MS, to: 41n * MS })
    list.addCopy(copyOf('listed', 30n), content)
    expect(hidden.findGap(list)).to.eql({ from: 40n * MS, to: 41n * MS })
    list.remove('removed')
    expect(hidden.findGap(list)).to.equal(undefined)
  })
})
