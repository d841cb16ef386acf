import { expect } from 'chai'
import { hedge } from '../../src/lib/hedge.ts'
import { markProgress } from '../../src/lib/progress.ts'
import { FakeClock } from '../helpers/fake-clock.ts'

describe('hedge', () => {
  function setUp() {
    const time = new FakeClock({ startMs: 0 })
    const sleep = time.sleep.bind(time)
    const { signal } = new AbortController()
    return { time, sleep, options: { signal, sleep, isWeak: (result: string) => result === '' } }
  }

  it('asks no second node while the first makes progress', async () => {
    const { time, sleep, options } = setUp()
    const first = async (signal: AbortSignal) => {
      for (let step = 0; step < 10; step++) {
        await sleep(400)
        markProgress(signal)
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
