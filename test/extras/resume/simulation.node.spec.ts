import { expect } from 'chai'
import { isLong, seed } from '../../helpers/property.ts'
import { simulateDeployment } from './deployments.ts'
import { simulate } from './simulation.ts'

/** After a change of the rules of resume, run `RESUME_RUNS=10000`, which takes about a quarter of an hour. */
const RUNS = Number(process.env['RESUME_RUNS'] ?? (isLong ? 80 : 5))

/** Messages were pruned while older ones were loaded, or while a gap was filled; the clock changed before the end. */
const ONCE_FAILED = [51, 1_004_657, 4_001_155, 7_000_849]

describe(`createResume in simulated time (seed ${seed}) [long]`, () => {
  it('loses no message that a reachable node had, and records nothing that was not compared', async function () {
    this.timeout(Math.max(this.timeout(), RUNS * 1_000))
    const seeds = Array.from({ length: RUNS }, (_, index) => seed + index)
    for (const next of [...ONCE_FAILED, ...seeds]) {
      const { problems, log } = await simulate(next)
      expect(problems, `FC_SEED=${next}\n${log.slice(-50).join('\n')}`).to.deep.equal([])
    }
  })

  it('gives a reader who joins last what any store has, however the nodes are deployed', async () => {
    for (let next = seed; next < seed + (isLong ? 100 : 15); next++) {
      expect(await simulateDeployment(next), `FC_SEED=${next}`).to.deep.equal([])
    }
  })
})
