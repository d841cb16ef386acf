import { mock } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import { createMemoryChannelArchive } from '../../src/archive/memory-channel-archive.ts'
import { runRetention } from '../../src/archive/retention.ts'
import { history, identify } from './messages.ts'

describe('runRetention', () => {
  beforeEach(() => mock.timers.enable({ apis: ['setTimeout'] }))
  afterEach(() => mock.timers.reset())

  async function pass(seconds: number): Promise<void> {
    for (let passed = 0; passed < seconds; passed++) {
      mock.timers.tick(1_000)
      await setImmediate()
    }
  }

  it('runs when the limit is passed, again after a failure, and within an hour of a small excess', async () => {
    const archive = createMemoryChannelArchive({ identify })
    const ended = new AbortController()
    let runs = 0
    const needs = async (): Promise<[]> => (++runs === 1 ? expect.fail() : [])
    const options = { maxMessages: 100, maxAgeMs: Infinity, now: Date.now, needs, onOverflow() {} }
    const running = runRetention(archive, options, ended.signal)
    const fillTo = async (count: number, seconds: number): Promise<number[]> => {
      await archive.putMany(history(count).slice(await archive.lastSeq('/app/1/a/proto')))
      await pass(seconds)
      return [await archive.count(), runs]
    }
    expect(await fillTo(50, 30)).to.deep.equal([50, 2])
    expect(await fillTo(100, 3)).to.deep.equal([100, 2])
    expect(await fillTo(101, 3)).to.deep.equal([100, 3])
    expect(await fillTo(105, 3)).to.deep.equal([104, 3])
    expect(await fillTo(105, 3_600)).to.deep.equal([100, 4])
    ended.abort()
    await running
  })
})
