import { expect } from 'chai'
import { createMemoryChannelArchive } from '../../../src/extras/archive/memory-channel-archive.ts'
import { runRetention } from '../../../src/extras/archive/retention.ts'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { history } from './messages.ts'

describe('runRetention', () => {
  const clock = useFakeClock()

  it('runs when the limit is passed, again after a failure, and within an hour of a small excess', async () => {
    const archive = createMemoryChannelArchive()
    const ended = new AbortController()
    let runs = 0
    const needs = async (): Promise<[]> => (++runs === 1 ? expect.fail() : [])
    const options = { maxMessages: 100, maxAgeMs: Infinity, now: Date.now, needs, onOverflow() {} }
    const running = runRetention(archive, options, ended.signal)
    const fillTo = async (count: number, seconds: number): Promise<number[]> => {
      await archive.putMany(history(count).slice(await archive.lastSeq('/app/1/a/proto')))
      await clock.pass(seconds * 1_000)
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
