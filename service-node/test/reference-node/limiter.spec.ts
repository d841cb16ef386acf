import { expect } from 'chai'
import { ReferenceLimiter, type ReferenceRate } from './limiter.ts'

describe('the limiter of the reference node', () => {
  let nowMs = 0
  beforeEach(() => {
    nowMs = 123_456
  })

  const create = (rate: Partial<ReferenceRate> = {}): ReferenceLimiter =>
    new ReferenceLimiter({ count: 5, periodMs: 1_000, ...rate }, () => nowMs)

  /** Makes `count` requests at once, and returns how many passed. */
  const burst = (limiter: ReferenceLimiter, count: number, peerId = 'a'): number =>
    Array.from({ length: count }, () => limiter.admit(peerId)).filter(Boolean).length

  /** Makes a request every `stepMs` until `count` have passed. Returns their times, counted from the first request. */
  const insist = (limiter: ReferenceLimiter, count: number, stepMs: number): number[] => {
    const startMs = nowMs
    const times: number[] = []
    for (; times.length < count; nowMs += stepMs) {
      if (limiter.admit('a')) {
        times.push(nowMs - startMs)
      }
    }
    return times
  }

  it('admits 37 pushes in about three seconds, and then none until ten seconds are over', () => {
    const times = insist(create({ startsFull: true }), 75, 80)
    expect([times[36], times[37], times[73], times[74]]).to.deep.equal([
      2_880, 10_000, 12_880, 20_000
    ])
  })

  it('needs a little over 50 s for 200 pushes', () => {
    expect(insist(create({ startsFull: true }), 200, 80).at(-1)).to.be.within(50_000, 52_000)
  })

  it('admits only 12 or 13 pushes in the first period of a node that has just started', () => {
    const firstPeriod = (stepMs: number): number =>
      insist(create(), 40, stepMs).filter((ms) => ms < 10_000).length
    expect([firstPeriod(40), firstPeriod(45)]).to.deep.equal([12, 13])
  })

  it("spends the peer's token when the node's bucket refuses", () => {
    const limiter = create()
    expect(burst(limiter, 37)).to.equal(5)
    nowMs += 9_000
    expect([burst(limiter, 1), burst(limiter, 1, 'b')]).to.deep.equal([0, 1])
    expect(limiter.counts).to.deep.equal({ answers: 6, refusals: 33 })
  })

  it("creates the node's bucket at the first request, refills it evenly, and shares it between peers", () => {
    const limiter = create()
    nowMs += 60_000
    expect(burst(limiter, 10)).to.equal(5)
    nowMs += 400
    expect(burst(limiter, 10, 'b')).to.equal(2)
    nowMs += 60_000
    expect([burst(limiter, 50, 'c'), burst(limiter, 50, 'd')]).to.deep.equal([37, 13])
  })

  it("counts a peer's periods from its first request, until it has been silent for two of them", () => {
    for (const [silenceMs, expected] of [
      [19_000, 10],
      [29_000, 0]
    ] as const) {
      const limiter = create({ startsFull: true })
      burst(limiter, 1)
      nowMs += silenceMs
      expect(burst(limiter, 40)).to.equal(37)
      nowMs += 1_000
      expect(burst(limiter, 10)).to.equal(expected)
    }
  })

  it('spans ten periods of up to a second, three of up to a minute, and two longer ones', () => {
    const admitted = [1_000, 1_001, 60_000, 60_001].map((periodMs) =>
      burst(create({ count: 10, periodMs, startsFull: true }), 100)
    )
    expect(admitted).to.deep.equal([75, 22, 22, 15])
  })

  it('admits everything without a limit', () => {
    expect(burst(create({ count: Infinity }), 1_000)).to.equal(1_000)
  })
})
