import { expect } from 'chai'
import { monotonicNow, monotonicNowWithSleep } from '../../../../src/base/lib/async/clock.ts'
import { useFakeClock } from '../../../helpers/fake-clock.ts'

describe('the monotonic clocks', () => {
  const clock = useFakeClock()

  it('never go back, and only one of them counts a sleep', async () => {
    const read = () => [monotonicNow(), monotonicNowWithSleep()] as const
    const [awakeMs, withSleepMs] = read()
    for (const stepMs of [-3_600_000, 60_000]) {
      clock.nowMs += stepMs
      await clock.pass(10)
      read()
    }
    expect(read()[0] - awakeMs).to.equal(20)
    expect(read()[1] - withSleepMs).to.be.closeTo(60_020, 1)
  })
})
