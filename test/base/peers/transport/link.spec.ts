import { expect } from 'chai'
import { monotonicNow } from '../../../../src/base/lib/async/clock.ts'
import { Deadline, delay, withDeadline } from '../../../../src/base/lib/async/deadline.ts'
import { Link, type Transfer } from '../../../../src/base/peers/transport/link.ts'
import { useFakeClock } from '../../../helpers/fake-clock.ts'
import { caught } from '../../../node/helpers/caught.ts'

const LIMIT_MS = 15_000

/** Waits for a node under a default time limit, or a given one. */
function wait(
  link: Link,
  node: (transfer: Transfer, signal: AbortSignal) => Promise<unknown>,
  timeoutMs?: number
) {
  return withDeadline('request', { timeoutMs }, LIMIT_MS, (deadline) =>
    link.carry(deadline, (transfer) => node(transfer, deadline.signal), {
      isLarge: true,
      isAlive: true
    })
  )
}

/** A node that sends at a rate for half a minute. */
function sendAt(bytesPerSecond: number, hear?: Link) {
  return async (transfer: Transfer, signal: AbortSignal) => {
    for (let second = 0; second < 30; second++) {
      await delay(1_000, signal)
      hear?.hear(bytesPerSecond)
      transfer.receive(bytesPerSecond)
    }
    return 'done'
  }
}

/** A link whose pings are answered at once. */
function createIdleLink(): Link {
  return new Link({ ping: async () => {} })
}

describe('a default time limit', () => {
  useFakeClock({ mode: 'auto' })

  it('waits for a slow answer, which a given limit does not', async () => {
    const [slow, given] = await Promise.all([
      wait(new Link(), sendAt(40_000)),
      caught(wait(new Link(), sendAt(40_000), LIMIT_MS))
    ])
    expect(slow).to.equal('done')
    expect(given).to.include({ code: 'ERR_TIMEOUT', timeoutMs: LIMIT_MS })
  })

  it('gives up an answer that trickles below 3 kB a second', async () => {
    const link = createIdleLink()
    expect(await caught(wait(link, sendAt(2_500, link)))).to.include({ code: 'ERR_TIMEOUT' })
  })

  it('gives up a node that answers only pings, although they take longer than the first', async () => {
    let tookMs = 50
    const link = new Link({ ping: () => delay(tookMs).then(() => link.hear(12)) })
    link.ping()
    await delay(5_000)
    tookMs = 700
    const startMs = monotonicNow()
    await caught(wait(link, (_, signal) => delay(Infinity, signal)))
    expect(monotonicNow() - startMs).to.be.at.most(LIMIT_MS + 1_000)
  })

  it('waits five minutes for an answer that is stuck behind other downloads', async () => {
    const waitBehind = (seconds: number) => {
      const link = new Link({ ping: () => new Promise(() => {}) })
      return wait(link, async (_, signal) => {
        for (let second = 0; second < seconds; second++) {
          await delay(1_000, signal)
          link.hear(6_000)
        }
        return 'done'
      })
    }
    expect(await waitBehind(300)).to.equal('done')
    expect(await caught(waitBehind(330))).to.include({ code: 'ERR_TIMEOUT' })
  })

  it('allows for the size of an upload, until a ping shows that it has arrived', async () => {
    const upload = async (transfer: Transfer, signal: AbortSignal) => {
      transfer.send(150_000)
      await delay(30_000, signal)
      return 'done'
    }
    const [slow, silent] = await Promise.all([
      wait(new Link(), upload),
      caught(wait(createIdleLink(), upload))
    ])
    expect(slow).to.equal('done')
    expect(silent).to.include({ code: 'ERR_TIMEOUT' })
  })
})

describe('data that arrives well within a round trip of a request', () => {
  useFakeClock({ mode: 'auto' })

  it('is a sign of life only if a ping was on its way, since no other can get ahead of the answer', async () => {
    const isExcused = async (isPinging: boolean) => {
      const link = new Link({ ping: () => new Promise(() => {}) })
      const { promise: answer, resolve } = Promise.withResolvers<void>()
      const askedAtMs = monotonicNow()
      await delay(100)
      link.measureAnswer(askedAtMs)
      link.ping(isPinging)
      const carrying = link.carry(new Deadline(), () => answer, { isLarge: true })
      await delay(40)
      link.hear(20)
      const isBusy = link.busyUntilMs > monotonicNow() + LIMIT_MS
      resolve()
      await carrying
      return isBusy
    }
    expect([await isExcused(false), await isExcused(true)]).to.deep.equal([false, true])
  })
})

describe('a request that was given up before the node was heard', () => {
  useFakeClock({ mode: 'auto' })

  it('excuses silence only once the node is heard, and until a ping is answered', async () => {
    const answers: (() => void)[] = []
    const link = new Link({ ping: () => new Promise<void>((resolve) => answers.push(resolve)) })
    const giveUp = () => Promise.reject(new Error('too late'))
    await caught(link.carry(new Deadline(), giveUp, { isLarge: true }))
    const heardAtMs = performance.now()
    expect(link.busyUntilMs).to.be.at.most(heardAtMs)
    link.hear(12)
    expect(link.busyUntilMs).to.be.at.least(heardAtMs + 45_000)
    answers.splice(0).forEach((answer) => answer())
    await delay(1)
    link.hear(12)
    expect(link.busyUntilMs).to.equal(0)
    expect(answers).to.have.length(0)
  })
})

describe('a link', () => {
  useFakeClock({ mode: 'auto' })

  it('is not carrying an answer if its pings come back, although they take longer than at first', async () => {
    let tookMs = 50
    const link = new Link({ ping: () => delay(tookMs).then(() => link.hear(12)) })
    link.ping()
    await delay(5_000)
    tookMs = 700
    const askedAtMs = monotonicNow()
    const waiting = caught(wait(link, (_, signal) => delay(Infinity, signal), 3_000))
    await delay(1_000)
    while (link.mayBeCarrying(askedAtMs) && monotonicNow() < askedAtMs + 3_000) await delay(50)
    expect(monotonicNow() - askedAtMs).to.be.below(2_000)
    await waiting
  })

  it('counts as slow for five minutes after it has held up a request', async () => {
    const link = new Link()
    await wait(link, sendAt(40_000))
    expect(link.isSlow).to.equal(true)
    await delay(300_000)
    expect(link.isSlow).to.equal(false)
  })

  it('does not count as slow if the node takes its time', async () => {
    const link = createIdleLink()
    await wait(link, () => delay(10_000))
    expect(link.isSlow).to.equal(false)
  })
})
