import { expect } from 'chai'
import { Semaphore } from '../../../../src/base/lib/async/concurrency.ts'
import { Deadline, delay, withDeadline } from '../../../../src/base/lib/async/deadline.ts'
import { useFakeClock } from '../../../helpers/fake-clock.ts'
import { caught } from '../../../node/helpers/caught.ts'

const LIMIT_MS = 30_000

/** A request that does something once a second. It gets only a signal, as a public call does. */
function request(signal: AbortSignal, seconds: number, tick: 'renew' | 'allow', end?: boolean) {
  return withDeadline('request', { signal }, 10_000, async (deadline) => {
    for (let second = 0; second < seconds; second++) {
      await delay(1_000, deadline)
      deadline[tick]()
    }
    if (end !== undefined) {
      deadline.judge(end)
    }
  })
}

/** Returns after how many seconds a call times out that then waits for ever. */
async function timeOut(run: (deadline: Deadline) => Promise<unknown>, timeoutMs?: number) {
  const startMs = performance.now()
  const error = await caught(
    withDeadline('call', { timeoutMs }, LIMIT_MS, async (deadline) => {
      await run(deadline)
      await delay(Infinity, deadline)
    })
  )
  expect(error).to.include({ code: 'ERR_TIMEOUT', operation: 'call' })
  return Math.floor((performance.now() - startMs) / 1_000)
}

describe('a deadline', () => {
  const clock = useFakeClock({ mode: 'auto' })

  it('counts from the last useful work of a step, unless the caller has given the limit', async () => {
    expect(await timeOut(({ signal }) => request(signal, 100, 'renew'))).to.equal(130)
    expect(await timeOut(({ signal }) => request(signal, 100, 'renew'), 40_000)).to.equal(40)
  })

  it('takes an allowance for useful work if the node accepts, and for none if it refuses', async () => {
    expect(await timeOut(({ signal }) => request(signal, 50, 'allow', true))).to.equal(80)
    expect(await timeOut(({ signal }) => request(signal, 50, 'allow', false))).to.equal(50)
    expect(await timeOut(({ signal }) => request(signal, 20, 'allow', false))).to.equal(30)
  })

  it('is not held off by refused requests that overlap', async () => {
    const lane = async ({ signal }: Deadline, startMs: number) => {
      for (await delay(startMs); ;) {
        await request(signal, 8, 'allow', false)
      }
    }
    const seconds = await timeOut((call) => Promise.all([lane(call, 0), lane(call, 4_000)]))
    expect(seconds).to.be.within(30, 38)
  })

  it('waits for one repetition of a request that got no answer, but not for ever', async () => {
    const repeat = (count: number, end?: boolean) =>
      timeOut(async ({ signal }) => {
        await request(signal, 50, 'allow')
        for (let index = 0; index < count; index++) {
          await request(signal, 50, 'allow', end)
        }
      })
    expect(await repeat(1, true)).to.equal(130)
    expect(await repeat(1_000)).to.be.within(100, 101)
  })

  it('counts the work of the tasks ahead in a queue', async () => {
    const line = new Semaphore(1, Infinity)
    const ahead = [1, 2].map(() =>
      line.run(({ signal }) => request(signal, 50, 'renew'), new Deadline())
    )
    expect(await timeOut((call) => line.run(async () => {}, call))).to.equal(130)
    await Promise.all(ahead)
  })

  for (const stepMs of [-3_600_000, 3_600_000]) {
    it(`ignores a step of the clock by ${stepMs} ms`, async () => {
      const run = async ({ signal }: Deadline) => {
        await request(signal, 10, 'renew')
        clock.nowMs += stepMs
      }
      expect(await timeOut(run)).to.equal(40)
    })
  }
})
