import { expect } from 'chai'
import type { Outbox } from 'waku-light/outbox'
import { LimitedNode, useNodeClock } from '../../light-push/limited-node.ts'
import { text } from './world.ts'

describe('an outbox with many messages', () => {
  let outbox: Outbox
  afterEach(() => outbox.close())
  const time = useNodeClock()

  for (const [perSecond, ordered, topics] of [
    [5, true, 1],
    [5, false, 1],
    [Infinity, true, 200]
  ] as const) {
    it(`confirms 1,000 in 150 requests: ${perSecond} a second, ordered: ${ordered}, ${topics} topics [slow]`, async () => {
      const node = Object.assign(new LimitedNode(time), { perSecond })
      outbox = await node.openOutbox()
      for (let index = 0; index < 1000; index++) {
        await outbox.enqueue(text(`${index}`, `/app/1/${index % topics}/plain`), { ordered })
      }
      await node.pass(300_000)
      expect(outbox.list().filter(({ state }) => state === 'stored')).to.have.length(1000)
      expect(node.stored).to.have.length(1000)
      expect(node.counts.lookUps).to.be.at.most(150)
    })
  }

  for (const [ordered, count] of [
    [false, 100],
    [true, 8]
  ] as const) {
    it(`sends ${count} in 8 round trips with ordered: ${ordered}`, async () => {
      const node = Object.assign(new LimitedNode(time), { perSecond: Infinity })
      outbox = await node.openOutbox()
      for (let index = 0; index < 100; index++) {
        await outbox.enqueue(text(`${index}`), { ordered })
      }
      await node.pass(8 * node.roundTripMs)
      expect(node.stored).to.have.length(count)
    })
  }
})
