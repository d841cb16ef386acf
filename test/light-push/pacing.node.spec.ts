import { expect } from 'chai'
import { text } from '../outbox/world.ts'
import { LimitedNode, START } from './limited-node.ts'

describe('LightPushClient.push at a node with a rate limit', () => {
  for (const [count, perSecond, roundTripMs, deadNodes, timeoutMs] of [
    [200, 5, 2, 0, 60_000],
    [200, 5, 150, 0, 60_000],
    [200, 5, 500, 0, 60_000],
    [200, 5, 50, 1, 60_000],
    [200, 5, 50, 6, 60_000],
    [100, 1, 50, 0, 150_000]
  ] as const) {
    it(`gets ${count} pushes stored at ${perSecond} a second, ${roundTripMs} ms away, beside ${deadNodes} dead nodes`, async () => {
      const node = Object.assign(new LimitedNode(deadNodes), { perSecond, roundTripMs })
      const pushes = Array.from({ length: count }, () =>
        node.lightPush.push(text('x'), { timeoutMs })
      )
      await node.pass(timeoutMs)
      expect(node.stored).to.have.length(count)
      expect(node.counts.pushes - count, 'refusals').to.be.below((4 * count) / perSecond + 16)
      const results = await Promise.all(pushes)
      expect(results.filter(({ status }) => status !== 'published')).to.deep.equal([])
      const times = results.map(({ timestamp }) => timestamp)
      expect(times, 'in the order of the calls').to.deep.equal(times.toSorted())
    })
  }

  it('counts a 429 as an attempt if the app limits the attempts', async () => {
    const node = Object.assign(new LimitedNode(), { perSecond: 0 })
    const { attempts } = await node.finish(node.lightPush.push(text('x'), { maxAttempts: 2 }))
    expect(attempts).to.have.length(2)
  })

  for (const [name, fields, lostAnswers, status] of [
    ['a plain message', {}, 0, 'failed'],
    ['a message without an answer', {}, 1, 'unknown'],
    ['an ephemeral message', { ephemeral: true }, 0, 'published'],
    ["a message with the caller's timestamp", { timestamp: new Date(START) }, 0, 'published']
  ] as const) {
    it(`ends ${name} as ${status} if the node is busy for 40 s`, async () => {
      const node = Object.assign(new LimitedNode(), { perSecond: 0, lostAnswers })
      node.time.after(40_000, () => Object.assign(node, { perSecond: 5 }))
      const result = await node.finish(
        node.lightPush.push({ ...text('x'), ...fields }, { timeoutMs: 60_000 })
      )
      expect(result).to.include({ status, timestamp: BigInt(START) * 1_000_000n })
      expect(String(result.error).includes('too old to be stored')).to.equal(status !== 'published')
    })
  }

  it('does not send a message that became too old during the dial', async () => {
    const node = Object.assign(new LimitedNode(), { dialMs: 21_000 })
    expect(await node.finish(node.lightPush.push(text('x')))).to.include({ status: 'failed' })
    expect(node.counts.pushes).to.equal(0)
  })

  it('gives the places of aborted pushes to later ones', async () => {
    const node = Object.assign(new LimitedNode(), { perSecond: Infinity })
    const controller = new AbortController()
    const { signal } = controller
    const aborted = Promise.allSettled(
      Array.from({ length: 50 }, () => node.lightPush.push(text('x'), { signal }))
    )
    const last = node.lightPush.push(text('last'))
    await node.pass(1)
    controller.abort()
    expect(await node.finish(last)).to.include({ status: 'published' })
    await aborted
  })
})
