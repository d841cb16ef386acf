import { expect } from 'chai'
import { FakeClock, useFakeClock } from './fake-clock.ts'

const wait = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))

describe('FakeClock', () => {
  it('restores the globals', () => {
    const read = () => [setTimeout, clearTimeout, setInterval, Date.now, performance.now]
    const before = read()
    new FakeClock().install().uninstall()
    expect(read()).to.deep.equal(before)
  })

  describe('by hand', () => {
    const clock = useFakeClock({ startMs: 0 })

    it('fires timers in order, and lets promises settle between them', async () => {
      const times: number[] = []
      const note = () => times.push(Date.now())
      const interval = setInterval(note, 40)
      await Promise.all([wait(10).then(() => clock.sleep(20).then(note)), clock.pass(90)])
      clearInterval(interval)
      expect([times, Date.now(), clock.timers]).to.deep.equal([[30, 40, 80], 90, 0])
    })

    it('sets the wall clock without moving timers or the monotonic clock', async () => {
      const startMs = performance.now()
      setTimeout(() => {}, 10)
      clock.nowMs += 1000
      await clock.pass(9)
      expect([Date.now(), performance.now() - startMs, clock.timers]).to.deep.equal([1009, 9, 1])
    })

    it('ends a sleep with the reason of its signal', async () => {
      const ended = new AbortController()
      const sleeping = clock.sleep(Infinity, ended.signal).catch((reason: unknown) => reason)
      await clock.pass(1000)
      ended.abort('why')
      expect([await sleeping, clock.timers]).to.deep.equal(['why', 0])
    })
  })

  describe('by itself', () => {
    useFakeClock({ startMs: 0, mode: 'auto' })

    it('skips to the next timer, but not while WebCrypto works', async () => {
      const waiting = wait(3_600_000)
      await crypto.subtle.digest('SHA-256', new Uint8Array(1_000_000))
      expect(Date.now()).to.equal(0)
      await waiting
      expect(Date.now()).to.equal(3_600_000)
    })
  })

  describe('fast', () => {
    useFakeClock({ startMs: 0, mode: 'fast' })

    it('fires a timer at its exact time', async () => {
      const startMs = Date.now()
      const endMs = await new Promise<number>((resolve) =>
        setTimeout(() => resolve(Date.now()), 200)
      )
      expect(endMs - startMs).to.equal(200)
    })
  })
})
