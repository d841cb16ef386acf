import { expect } from 'chai'
import { isLong, seed } from '../../helpers/property.ts'
import { simulateTight } from './simulation.ts'

/** After a large change, run `CHANNEL_RUNS=2000`. A history takes about half a second. */
const RUNS = Number(process.env['CHANNEL_RUNS'] ?? (isLong ? 20 : 3))

describe('openChannel with tiny limits, in simulated time', () => {
  for (let next = seed; next < seed + RUNS; next++) {
    it(`forgets nothing that it owes to a writer, a reader or a consumer (seed ${next}) [long]`, async () => {
      const { problems, log } = await simulateTight(next)
      expect(problems, `FC_SEED=${next}\n${log.join('\n')}`).to.deep.equal([])
    })
  }

  it('plays the same history again for the same seed [slow]', async () => {
    expect(await simulateTight(1)).to.deep.equal(await simulateTight(1))
  })
})
