import { expect } from 'chai'
import { Deadline } from '../../../../src/base/lib/async/deadline.ts'
import { hedge } from '../../../../src/base/lib/async/hedge.ts'
import { useFakeClock } from '../../../helpers/fake-clock.ts'

describe('hedge', () => {
  const time = useFakeClock({ startMs: 0 })

  function setUp() {
    const sleep = time.sleep.bind(time)
    const { signal } = new AbortController()
    return { time, sleep, options: { signal, isWeak: (result: string) => result === '' } }
  }

  it('asks no second node while the first makes progress', async () => {
    const { time, sleep, options } = setUp()
    const first = async (signal: AbortSignal) => {
      const work = new Deadline([signal])
      for (let step = 0; step < 10; step++) {
        await sleep(400)
        work.renew()
      }
      return 'first'
    }
    const result = hedge(first, async () => 'second', options)
    await time.runUntil(60_000)
    expect(await result).to.equal('first')
  })

  it('waits for a large answer that has begun, although another node has answered with nothing', async () => {
    const { time, sleep, options } = setUp()
    const first = async (signal: AbortSignal, claim: () => void) => {
      await sleep(1_500, signal)
      claim()
      await sleep(20_000, signal)
      return 'history'
    }
    const result = hedge(first, async () => '', options)
    await time.runUntil(60_000)
    expect(await result).to.equal('history')
  })
})
