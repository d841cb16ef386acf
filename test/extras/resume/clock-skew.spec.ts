import { expect } from 'chai'
import { ClockSkew } from '../../../src/extras/resume/clock-skew.ts'
import { stored } from '../archive/messages.ts'

const MINUTE_MS = 60_000

/** A page with a wrong clock, and messages that others send. */
class Page {
  networkMs = 1_700_000_000_000
  monotonicMs = 5_000
  clockMs = 0
  readonly skew = new ClockSkew(
    { clock: () => this.networkMs + this.clockMs, monotonicNow: () => this.monotonicMs },
    2 * MINUTE_MS
  )
  #sent: ReturnType<typeof stored>[] = []

  constructor(clockMs: number) {
    this.clockMs = clockMs
    this.skew.confirm([])
  }

  pass(ms: number): void {
    this.networkMs += ms
    this.monotonicMs += ms
  }

  /**
   * Receives a message.
   *
   * @param errorMs - the error of the sender's clock
   * @param lateMs - how long ago it was sent
   */
  receive(errorMs = 0, lateMs = 0): void {
    const sentMs = this.networkMs - lateMs
    const message = stored(BigInt(sentMs + errorMs) * 1_000_000n, `${this.#sent.length}`)
    this.#sent.push(message)
    this.skew.add(message, lateMs + this.clockMs - errorMs)
  }

  /** Compares the archive with a store node that has all messages. */
  compare(): void {
    this.skew.confirm(this.#sent.map((message) => ({ timestamp: 0n, ...message })))
  }
}

describe('ClockSkew', () => {
  for (const clockMs of [0, 45_000, -45_000, -3 * 24 * 60 * MINUTE_MS]) {
    it(`is known after three messages when the clock is off by ${clockMs} ms`, () => {
      const page = new Page(clockMs)
      for (let count = 0; count < 3; count++) {
        page.pass(2_000)
        page.receive(count * 100)
        expect(page.skew.ms).to.equal(undefined)
      }
      page.compare()
      expect(page.skew.ms).to.equal(clockMs)
    })
  }

  it('ignores messages that no store node has', () => {
    const page = new Page(0)
    for (let count = 0; count < 5; count++) {
      page.pass(2_000)
      page.receive(-MINUTE_MS)
    }
    page.skew.confirm([])
    expect(page.skew.ms).to.equal(undefined)
  })

  it('tolerates senders with a wrong clock as long as they are fewer than half', () => {
    const page = new Page(30_000)
    for (const errorMs of [20_000, 0, 20_000, 0, 0, 20_000, 0]) {
      page.pass(2_000)
      page.receive(errorMs)
    }
    page.compare()
    expect(page.skew.ms).to.equal(30_000)
  })

  it('believes no large skew once a stored message has agreed with the clock, until that is set', () => {
    const page = new Page(0)
    const receiveMany = (lateMs: number): void => {
      page.compare()
      for (let count = 0; count < 20; count++) {
        page.pass(2_000)
        page.receive(0, lateMs)
      }
      page.compare()
    }
    page.receive()
    receiveMany(MINUTE_MS)
    expect(page.skew.ms).to.equal(0)
    page.clockMs = 45_000
    receiveMany(0)
    expect(page.skew.ms).to.equal(45_000)
  })

  it('finds a clock that is behind although a delayed message has agreed with it', () => {
    const page = new Page(-45_000)
    for (const lateMs of [45_000, 0, 0]) {
      page.pass(2_000)
      page.receive(0, lateMs)
    }
    page.compare()
    expect(page.skew.ms).to.equal(-45_000)
  })

  it('is not misled by the messages that a frozen page receives when it continues', () => {
    const page = new Page(0)
    for (let count = 0; count < 3; count++) {
      page.pass(2_000)
      page.receive()
    }
    page.pass(30_000)
    for (let lateMs = 30_000; lateMs > 0; lateMs -= 3_000) {
      page.receive(0, lateMs)
    }
    page.compare()
    expect(page.skew.ms).to.equal(0)
    for (let count = 0; count < 10; count++) {
      page.pass(10 * MINUTE_MS)
      page.receive(0, 5 * MINUTE_MS)
      page.compare()
    }
    expect(page.skew.ms).to.equal(0)
  })

  it('resets when the local clock jumps, and after sleep', () => {
    for (const jump of [
      (page: Page) => (page.clockMs -= 10_000),
      (page: Page) => (page.networkMs += MINUTE_MS)
    ]) {
      const page = new Page(10_000)
      const receiveMany = (): void => {
        for (let count = 0; count < 3; count++) {
          page.pass(2_000)
          page.receive()
        }
        page.compare()
      }
      receiveMany()
      expect(page.skew.ms).to.equal(10_000)
      jump(page)
      expect(page.skew.ms).to.equal(undefined)
      page.receive(0, MINUTE_MS) // It may have waited during the sleep.
      page.compare()
      receiveMany()
      expect(page.skew.ms).to.equal(page.clockMs)
    }
  })
})
