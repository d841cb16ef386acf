import { expect } from 'chai'
import { Pace } from '../../../src/base/peers/limits/pace.ts'
import { RemoteStatusError } from '../../../src/errors.ts'
import { type PendingPush, TopicOrder } from '../../../src/light-push/queues/topic-order.ts'

describe('the order of a topic', () => {
  it('lets a further copy of a message go on once the pushes that held it up have ended', async () => {
    const order = new TopicOrder()
    const busy = new Pace(1, 10)
    const idle = new Pace(1, 10)
    busy.report(
      new RemoteStatusError({ statusCode: 429, statusDesc: '', requestId: '', peerId: '' })
    )
    const add = (): PendingPush => {
      const push = {
        contentTopic: '/a/1/b/c',
        bytes: 1,
        needsProof: false,
        wake() {},
        isFixed: () => false
      }
      order.add(push)
      order.moveTo(push, busy)
      return push
    }
    const earlier = [add(), add()]
    const copied = add()
    const entering = idle.enter({ isHeld: () => order.isHeld(copied, idle) })
    for (const push of earlier) {
      expect(idle.waiting).to.equal(1)
      order.delete(push)
    }
    expect(idle.running).to.equal(1)
    await entering
  })
})
