import { expect } from 'chai'
import { Deadline } from '../../../../src/base/lib/async/deadline.ts'
import { Pace, type Ticket, type Turn } from '../../../../src/base/peers/limits/pace.ts'
import { RemoteStatusError } from '../../../../src/errors.ts'
import { useFakeClock } from '../../../helpers/fake-clock.ts'
import { caught } from '../../../node/helpers/caught.ts'

const BUSY = new RemoteStatusError({ statusCode: 429, statusDesc: '', requestId: '', peerId: '' })

describe('Pace', () => {
  const time = useFakeClock({ startMs: 1_000_000 })

  function setUp(maxWaiting = Infinity) {
    const pace = new Pace(32, maxWaiting)
    const turns: Turn[] = []
    const add = (count: number, ticket: Ticket = {}): void => {
      for (let index = 0; index < count; index++) {
        pace.enter(ticket).then((turn) => turns.push(turn), expect.fail)
      }
    }
    return { pace, turns, add, pass: (ms = 0) => time.pass(ms) }
  }

  it('pauses longer after each 429 in a row, and counts several during one pause only once [RE-8]', async () => {
    const { pace, pass } = setUp()
    const pauses: number[] = []
    while (pauses.length < 22) {
      pace.report(BUSY)
      const { retryAfterMs } = pace
      pace.report(BUSY)
      expect(pace.retryAfterMs).to.equal(retryAfterMs)
      await pass(Math.ceil(retryAfterMs))
      expect(pace.retryAfterMs).to.equal(0)
      pauses.push(Math.round(retryAfterMs))
    }
    expect(pauses.slice(0, 3)).to.deep.equal([1000, 1200, 1440])
    expect(pauses.at(-1)).to.equal(30_000)
    pace.report()
    pace.report(BUSY)
    expect(pace.retryAfterMs).to.equal(1000)
  })

  it('does not wait longer if the clock is set back [RE-9]', () => {
    const { pace } = setUp()
    pace.report(BUSY)
    time.nowMs -= 500_000
    expect(pace.retryAfterMs).to.equal(1000)
  })

  it('probes with one request, and takes no late answer for the end of a pause', async () => {
    const { turns, add, pass } = setUp()
    add(30)
    await pass()
    const [late, ...refused] = turns.splice(0)
    refused.forEach((turn) => turn.end(BUSY))
    late?.end()
    await pass(999)
    expect(turns).to.have.length(0)
    await pass(500)
    expect(turns).to.have.length(1)
  })

  it('takes any other answer to a probe for the end of the pauses', async () => {
    const { pace, turns, add, pass } = setUp()
    pace.report(BUSY)
    add(2)
    await pass(1_000)
    turns[0]?.end(
      new RemoteStatusError({ statusCode: 505, statusDesc: '', requestId: '', peerId: '' })
    )
    await pass()
    expect(turns).to.have.length(2)
  })

  it('runs as many large requests at a time as the link carries', async () => {
    const { pace, turns, add, pass } = setUp()
    const finish = async (durationMs: number): Promise<void> => {
      for (const turn of turns.splice(0)) {
        turn.measure(40_000, durationMs, durationMs > 1_000)
        turn.end()
      }
      await pass()
    }
    add(100, { bytes: () => 40_000 })
    await pass()
    expect(pace.running).to.equal(2)
    await finish(50)
    expect(pace.running).to.be.at.least(16)
    await finish(100_000)
    expect(pace.running).to.equal(1)
  })

  it("sends an app's own requests during a pause, but no more at a time than its limit", async () => {
    const { pace, pass } = setUp()
    const answered = Promise.withResolvers<void>()
    pace.report(BUSY)
    const sends = Array.from({ length: 40 }, () =>
      pace.send(undefined, new Deadline(), () => answered.promise)
    )
    await pass()
    expect([pace.sending, pace.waiting]).to.deep.equal([32, 8])
    answered.resolve()
    await Promise.all(sends)
    expect([pace.running, pace.waiting]).to.deep.equal([0, 0])
  })

  it("sends a request whose turn an app's wrapper has dropped, although others wait", async () => {
    const { pace, turns, add, pass } = setUp()
    add(20)
    await pass()
    const answer = turns[0]!.run(new Deadline(), (signal) =>
      pace.send(undefined, new Deadline([signal]), async () => 'answer')
    )
    expect(await answer).to.equal('answer')
  })

  it('lets later requests overtake one in the background, but not for ever', async () => {
    const { pace, pass } = setUp()
    const order: boolean[] = []
    pace.report(BUSY)
    for (let index = 0; index < 1_000; index++) {
      const isBackground = index === 0
      pace.enter({ isBackground }).then((turn) => {
        order.push(isBackground)
        turn.end()
      }, expect.fail)
    }
    await pass(60_000)
    expect(order.indexOf(true)).to.be.within(100, 500)
  })

  it('refuses more waiting requests than its limit, and rejects all of them when told to', async () => {
    const { pace } = setUp(1)
    pace.report(BUSY)
    const waiting = caught(pace.enter({}))
    expect(await caught(pace.enter({}))).to.include({ code: 'ERR_LIMIT_EXCEEDED', limit: 1 })
    const error = new Error('down')
    pace.fail(error)
    expect(await waiting).to.equal(error)
    expect([pace.running, pace.waiting]).to.deep.equal([0, 0])
  })
})
