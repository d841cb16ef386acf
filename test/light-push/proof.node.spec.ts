import { expect } from 'chai'
import type { RateLimitProver } from 'waku-light/light-push'
import type { OutboxEntry } from 'waku-light/outbox'
import { text } from '../extras/outbox/world.ts'
import { LimitedNode, START, useNodeClock } from './limited-node.ts'

describe('the option proof', () => {
  const time = useNodeClock()
  const waitUntilMs = START + 100_000
  let node: LimitedNode
  let proofs: number

  beforeEach(() => {
    node = new LimitedNode(time)
    proofs = 0
  })

  const taking =
    (ms: number): RateLimitProver =>
    async () => {
      await node.time.sleep(ms)
      return Uint8Array.of(++proofs)
    }

  /** Returns every revision of an entry. */
  async function enqueue(proof?: RateLimitProver): Promise<OutboxEntry[]> {
    const outbox = await node.openOutbox({ proof })
    const revisions: OutboxEntry[] = []
    outbox.onChange(({ entry }) => revisions.push(entry))
    await node.finish(outbox.enqueue(text('x')))
    await outbox.close()
    return revisions
  }

  it('is told to renew a proof whose answer was lost, which the node now refuses', async () => {
    const seen = new Set<string>()
    node.checkProof = ({ rateLimitProof }) => seen.size < seen.add(String(rateLimitProof)).size
    node.lostAnswers = 1
    const proof: RateLimitProver = (_message, _topic, context) =>
      Uint8Array.of(Number(context?.isRenewal))
    const { attempts } = await node.finish(node.lightPush.push(text('x'), { proof }))
    expect(attempts.map(({ reason }) => reason)).to.deep.equal(['no-answer', 'refused', 'accepted'])
  })

  it('is aborted when the outbox closes', async () => {
    let signal: AbortSignal | undefined
    await enqueue((_message, _topic, context) => {
      signal = context?.signal
      return new Promise(() => {})
    })
    expect(signal?.aborted).to.equal(true)
  })

  it('warms up before the timestamp is set', async () => {
    const prepare = (): Promise<undefined> => node.time.sleep(90_000).then(() => undefined)
    expect((await enqueue(Object.assign(taking(16_000), { prepare }))).at(-1)?.state).to.equal(
      'stored'
    )
    expect(proofs).to.equal(1)
  })

  it('stamps each message only when the prover is free', async () => {
    let queue: Promise<unknown> = Promise.resolve()
    const proof: RateLimitProver = (...args) => {
      const proving = queue.then(() => taking(3_000)(...args))
      queue = proving
      return proving
    }
    proof.prepare = async () => undefined
    await node.finish(
      Promise.all(
        Array.from({ length: 20 }, () =>
          node.lightPush.push(text('x'), { proof, timeoutMs: 90_000 })
        )
      )
    )
    expect(node.stored).to.have.length(20)
  })

  it('is given up after two proofs that came too late', async () => {
    const entry = (await enqueue(taking(25_000))).at(-1)
    expect(entry?.state).to.equal('failed')
    expect(entry?.detail).to.match(/waited so long .* proof .* too old/)
    expect([proofs, node.counts.pushes]).to.deep.equal([2, 0])
  })

  const withoutQuota: Record<string, RateLimitProver> = {
    returns: Object.assign(taking(1), {
      prepare: async ({ nowMs }: { nowMs: number }) =>
        nowMs < waitUntilMs ? { waitUntilMs } : undefined
    }),
    throws: (...args) =>
      node.time.nowMs < waitUntilMs
        ? Promise.reject(Object.assign(new Error('no quota'), { waitUntilMs }))
        : taking(1)(...args)
  }
  for (const [how, proof] of Object.entries(withoutQuota)) {
    it(`makes an entry wait if it ${how} the time of the next quota`, async () => {
      const revisions = await enqueue(proof)
      expect(revisions.map(({ state }) => state).join()).to.equal(
        'queued,queued,sending,published,stored'
      )
      expect(revisions[1]).to.include({ reason: 'no-quota', waitingUntilMs: waitUntilMs })
      expect(revisions[2]).not.to.have.property('waitingUntilMs')
    })

    it(`makes a push wait within its timeout if it ${how} the time of the next quota`, async () => {
      expect(await node.lightPush.push(text('x'), { proof })).to.include({
        status: 'failed',
        waitingUntilMs: waitUntilMs
      })
      await node.finish(node.lightPush.push(text('x'), { proof, timeoutMs: 120_000 }))
      expect(node.stored).to.have.length(1)
    })
  }

  describe('with prepare', () => {
    const proof = Object.assign(taking(1), { prepare: async () => undefined })

    for (const aheadMs of [-60_000, 40_000]) {
      it(`keeps messages queued for an hour with a clock that is ${aheadMs} ms ahead, and says why`, async () => {
        let offsetMs = aheadMs
        node.checkProof = () => offsetMs === 0
        const outbox = await node.openOutbox({ proof, clock: () => node.time.nowMs + offsetMs })
        await Promise.all([outbox.enqueue(text('a')), outbox.enqueue(text('b'))])
        await node.pass(3_600_000)
        expect(outbox.list()[0]).to.include({ state: 'queued', needsProof: true })
        expect(outbox.list()[0]?.detail).to.contain('clock')
        offsetMs = 0
        await node.pass(660_000)
        expect(outbox.list().map(({ state }) => state)).to.deep.equal(['stored', 'stored'])
        expect(outbox.list()[0]).not.to.have.property('needsProof')
        await outbox.close()
      })
    }

    it('keeps some of the smallest quota while one node refuses proofs and another is down', async () => {
      node = new LimitedNode(time, 1)
      node.checkProof = () => false
      expect((await enqueue(proof)).at(-1)?.detail).to.contain('clock')
      expect(proofs).to.be.within(2, 12)
    })

    for (const statusCode of [429, 500, 505]) {
      it(`keeps some of the smallest quota at a node that answers ${statusCode}`, async () => {
        const seen = new Set<string>()
        node.checkProof = ({ rateLimitProof }) =>
          statusCode !== 505 || seen.size < seen.add(String(rateLimitProof)).size
        node.statusCode = statusCode
        await enqueue(proof)
        expect(proofs).to.be.within(1, 6)
      })
    }

    it('keeps a message while the device is too busy to prove in time', async () => {
      const slow: RateLimitProver = (...args) =>
        taking(node.time.nowMs < START + 120_000 ? 25_000 : 1)(...args)
      const revisions = await enqueue(Object.assign(slow, { prepare: proof.prepare }))
      expect(revisions.find(({ needsProof }) => needsProof)?.detail).to.contain('too old')
      expect([revisions.at(-1)?.state, proofs]).to.deep.equal(['stored', 4])
    })

    it('reports why a refused proof was not renewed', async () => {
      node.checkProof = () => false
      const once: RateLimitProver = (...args) =>
        args[2]?.isRenewal ? Promise.reject(new Error('expired')) : proof(...args)
      const revisions = await enqueue(Object.assign(once, { prepare: proof.prepare }))
      expect(revisions.at(-1)?.detail).to.equal('RLN validation failed; expired')
    })

    it('reports the error of the prover, and tries again', async () => {
      const prepare = async (): Promise<undefined> =>
        node.time.nowMs < waitUntilMs ? Promise.reject(new Error('expired')) : undefined
      const revisions = await enqueue(Object.assign(taking(1), { prepare }))
      expect(revisions[1]).to.include({ state: 'queued', needsProof: true, detail: 'expired' })
      expect(revisions.at(-1)?.state).to.equal('stored')
    })
  })

  it('is named if the network wants it, and the clock if proofs are refused', async () => {
    node.checkProof = () => false
    expect((await enqueue()).at(-1)?.detail).to.contain('requires a rate limit proof')
    expect(node.counts.pushes).to.equal(1)
    expect((await enqueue(taking(1))).at(-1)?.detail).to.contain('clock')
  })
})
