import { expect } from 'chai'
import { FollowWindow } from '../../../src/store/follow/follow-window.ts'
import { FakeClock } from '../../helpers/fake-clock.ts'

const SECOND = 1_000_000_000n

describe('the window of follow, while a source is away', () => {
  /** Passes a number of messages without the node `away`. */
  function pass(count: number, window = new FollowWindow(SECOND, 1_000, Date.now)): FollowWindow {
    const { start } = window
    for (let index = 0; index < count; index++) {
      const timestamp = start + BigInt(index)
      window.add({ timestamp, messageHash: new Uint8Array(BigUint64Array.of(timestamp).buffer) })
    }
    window.advance(start + 10n * SECOND, start + 10n * SECOND, ['away'])
    return window
  }

  it('goes back for up to 10,000 messages, and still knows them', () => {
    const window = pass(10_000)
    expect([window.rewind(['away']), window.countFrom(0n)]).to.deep.equal([false, 0])
    expect([window.rewind([]), window.countFrom(0n)]).to.deep.equal([true, 10_000])
    expect(window.start).to.equal(SECOND)
  })

  it('forgets any more than that', () => {
    expect(pass(10_001).rewind([])).to.equal(false)
  })

  it('goes back less and less often for a node that fails at the same place', async () => {
    const clock = new FakeClock()
    clock.install()
    try {
      const window = pass(0)
      const minutes: number[] = []
      for (let minute = 0; minute < 10; minute++) {
        if (window.rewind([])) {
          minutes.push(minute)
          pass(0, window)
        }
        await clock.pass(60_000)
      }
      expect(minutes).to.deep.equal([0, 1, 3, 7])
    } finally {
      clock.uninstall()
    }
  })
})
