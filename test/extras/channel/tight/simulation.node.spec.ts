import { expect } from 'chai'
import { isLong, seed } from '../../../helpers/property.ts'
import { simulateTight } from './simulation.ts'

/** After a large change, run `CHANNEL_RUNS=500` with four values of `FC_SEED`. A history takes half a second, and keeps 2 MB until the process ends. */
const RUNS = Number(process.env['CHANNEL_RUNS'] ?? (isLong ? 20 : 3))
const RELATED_RUNS = Number(process.env['CHANNEL_RUNS'] ?? (isLong ? 6 : 1))
/** Earlier versions hid a gap or an error, or gave a late consumer too little, with these seeds. */
const INSTRUCTIVE = [19, 45, 47, 51, 370, 1109]
/** Earlier versions sent a deleted message again, lost one whose deletion was cancelled, or hid a gap, with these seeds. */
const INSTRUCTIVE_RELATED = [26, 241, 286, 429]

describe('openChannel with tiny limits, in simulated time', () => {
  for (const [next, tag] of [
    ...INSTRUCTIVE.map((one) => [one, '[slow]'] as const),
    ...Array.from({ length: RUNS }, (_, index) => [seed + index, '[long]'] as const)
  ]) {
    it(`forgets nothing that it owes to a writer, a reader or a consumer (seed ${next}) ${tag}`, async () => {
      const { problems, log } = await simulateTight(next)
      expect(problems, `FC_SEED=${next}\n${log.join('\n')}`).to.deep.equal([])
    })
  }

  for (const [next, tag] of [
    ...INSTRUCTIVE_RELATED.map((one) => [one, '[slow]'] as const),
    ...Array.from({ length: RELATED_RUNS }, (_, index) => [seed + index, '[long]'] as const)
  ]) {
    it(`owes the same with related messages, and sends nothing withdrawn (seed ${next}) ${tag}`, async () => {
      const { problems, log } = await simulateTight(next, 'related')
      expect(problems, `FC_SEED=${next}\n${log.join('\n')}`).to.deep.equal([])
    })
  }

  it('plays the same history again for the same seed [slow]', async () => {
    expect(await simulateTight(1)).to.deep.equal(await simulateTight(1))
  })
})
