import { expect } from 'chai'
import { LightPushClient } from 'waku-light/light-push'
import { Semaphore } from '../../../src/base/lib/async/concurrency.ts'
import { text } from '../../extras/outbox/world.ts'
import { LimitedNode, START, useNodeClock } from '../limited-node.ts'

describe('LightPushClient.push at a node with a rate limit', () => {
  const time = useNodeClock()

  for (const [count, perSecond, roundTripMs, deadNodes, timeoutMs, startsFull] of [
    [200, 5, 2, 0, 60_000, true],
    [200, 5, 150, 0, 60_000, true],
    [200, 5, 500, 0, 60_000, true],
    [200, 5, 2, 0, 60_000, false],
    [200, 5, 500, 0, 60_000, false],
    [200, 5, 50, 1, 60_000, true],
    [200, 5, 50, 6, 60_000, true],
    [100, 1, 50, 0, 150_000, true]
  ] as const) {
    it(`gets ${count} pushes stored at ${perSecond} a second${startsFull ? '' : ' since a restart'}, ${roundTripMs} ms away, beside ${deadNodes} dead nodes`, async () => {
      const node = Object.assign(new LimitedNode(time, deadNodes), {
        perSecond,
        roundTripMs,
        startsFull
      })
      const pushes = Array.from({ length: count }, () =>
        node.lightPush.push(text('x'), { timeoutMs })
      )
      await node.pass(timeoutMs)
      expect(node.stored).to.have.length(count)
      expect(node.counts.pushes - count, 'refusals').to.be.at.most(perSecond === 5 ? 60 : 80)
      const results = await Promise.all(pushes)
      expect(results.filter(({ status }) => status !== 'published')).to.deep.equal([])
      const times = results.map(({ timestamp }) => timestamp)
      expect(times, 'in the order of the calls').to.deep.equal(times.toSorted())
    })
  }

  it('counts a 429 as an attempt if the app limits the attempts', async () => {
    const node = Object.assign(new LimitedNode(time), { perSecond: 0 })
    const { attempts } = await node.finish(node.lightPush.push(text('x'), { maxAttempts: 2 }))
    expect(attempts).to.have.length(2)
  })

  for (const [name, fields, lostAnswers, status] of [
    ['a message without an answer', {}, 1, 'unknown'],
    ['an ephemeral message', { ephemeral: true }, 0, 'published'],
    ["a message with the caller's timestamp", { timestamp: new Date(START) }, 0, 'published']
  ] as const) {
    it(`ends ${name} as ${status} if the node is busy for 40 s`, async () => {
      const node = Object.assign(new LimitedNode(time), { perSecond: 0, lostAnswers })
      node.time.after(40_000, () => Object.assign(node, { perSecond: 5 }))
      const result = await node.finish(
        node.lightPush.push({ ...text('x'), ...fields }, { timeoutMs: 60_000 })
      )
      expect(result).to.include({ status, timestamp: BigInt(START) * 1_000_000n })
      expect(String(result.error).includes('too old to be stored')).to.equal(status !== 'published')
    })
  }

  it('gives a message that no node has a new timestamp when it grows too old', async () => {
    const node = Object.assign(new LimitedNode(time), { perSecond: 0 })
    node.time.after(40_000, () => Object.assign(node, { perSecond: 5 }))
    const prepared: unknown[] = []
    const result = await node.finish(
      node.lightPush.push(text('x'), {
        timeoutMs: 60_000,
        onProgress: ({ type, detail }) => type === 'light-push:prepared' && prepared.push(detail)
      })
    )
    const { status, timestamp, messageHash } = result
    expect(status).to.equal('published')
    expect(node.stored.map((message) => message.timestamp)).to.deep.equal([timestamp])
    expect(prepared.at(-1)).to.deep.include({ timestamp, messageHash })
  })

  it('makes one more proof for that at most', async () => {
    const node = Object.assign(new LimitedNode(time), { perSecond: 0 })
    let proofs = 0
    const proof = () => Uint8Array.of(++proofs)
    const result = await node.finish(node.lightPush.push(text('x'), { timeoutMs: 300_000, proof }))
    expect({ proofs, status: result.status }).to.deep.equal({ proofs: 2, status: 'failed' })
    expect(String(result.error)).to.include('too old to be stored')
  })

  for (const prepare of [undefined, async () => undefined]) {
    it(`makes no proof that has no time left, ${prepare ? 'with' : 'without'} prepare`, async () => {
      const node = new LimitedNode(time)
      const worker = new Semaphore(1, Infinity)
      let proofs = 0
      const prove = async () => {
        await node.time.sleep(4_000)
        return Uint8Array.of(++proofs)
      }
      const proof = Object.assign(() => worker.run(prove, new AbortController().signal), {
        prepare
      })
      const results = await node.finish(
        Promise.all(
          Array.from({ length: 22 }, () =>
            node.lightPush.push(text('x'), { timeoutMs: 55_000, proof })
          )
        )
      )
      expect([proofs, node.stored.length]).to.deep.equal([13, 13])
      for (const { status, error } of results.slice(13)) {
        expect(status).to.equal('failed')
        expect(error).to.include({ code: 'ERR_TIMEOUT' })
      }
    })
  }

  it('does not take a first proof that includes a warm-up for the usual one', async () => {
    const node = new LimitedNode(time)
    let proofs = 0
    const proof = () => node.time.sleep(proofs++ === 0 ? 4_500 : 100).then(() => Uint8Array.of(1))
    const push = () => node.lightPush.push(text('x'), { timeoutMs: 10_000, proof })
    await node.finish(Promise.all(Array.from({ length: 5 }, push)))
    expect(node.stored).to.have.length(5)
  })

  it('learns no rate from a client that was idle', async () => {
    const node = Object.assign(new LimitedNode(time), { perSecond: Infinity })
    const push = () => node.lightPush.push(text('x'))
    await Promise.all([push(), node.pass(4_000)])
    node.perSecond = 0
    node.time.after(500, () => Object.assign(node, { perSecond: Infinity }))
    await Promise.all([push(), node.pass(1_500)])
    const burst = Promise.all(Array.from({ length: 30 }, push))
    await node.pass(1_000)
    expect(node.stored).to.have.length(32)
    await burst
  })

  it('does not send a message that became too old during the dial, but stamps it anew if it has no proof', async () => {
    const node = Object.assign(new LimitedNode(time), { dialMs: 21_000 })
    const patient = new LightPushClient(node.peers, { attemptTimeoutMs: 30_000 })
    const proved = await node.finish(patient.push(text('x'), { proof: () => Uint8Array.of(1) }))
    expect([proved.status, node.counts.pushes]).to.deep.equal(['failed', 0])
    const { status, timestamp } = await node.finish(patient.push(text('x')))
    expect(status).to.equal('published')
    expect(node.stored.map((message) => message.timestamp)).to.deep.equal([timestamp])
  })

  for (const aheadMs of [5_000, 15_000, -15_000]) {
    for (const dialMs of [0, 6_000]) {
      it(`gets a burst stored in order if the node's clock is ${aheadMs} ms ahead, and a dial takes ${dialMs} ms`, async () => {
        const node = Object.assign(new LimitedNode(time), { perSecond: 1, aheadMs, dialMs })
        node.time.after(1, () => Object.assign(node, { dialMs: 0 }))
        const pushes = Array.from({ length: 20 }, () => node.lightPush.push(text('x')))
        const times = (await node.finish(Promise.all(pushes))).map(({ timestamp }) => timestamp)
        expect(node.stored.map(({ timestamp }) => timestamp).sort()).to.deep.equal(times)
      })
    }
  }

  it('gives the places of aborted pushes to later ones', async () => {
    const node = Object.assign(new LimitedNode(time), { perSecond: Infinity })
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
