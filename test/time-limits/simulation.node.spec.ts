// TIME_LIMITS_SEEDS=2000 runs that many seeds, from FC_SEED on. TIME_LIMITS_TRACE=1 prints all that happens in each.
import { expect } from 'chai'
import { isLong, runs } from '../helpers/property.ts'
import { findViolations } from './rules.ts'
import { simulate } from './simulation.ts'
import { type StoredFiles, storeFiles } from './stored-files.ts'
import { formatRun, formatViolation } from './trace.ts'

const { FC_SEED = 1, TIME_LIMITS_SEEDS, TIME_LIMITS_TRACE } = process.env
const seed = Number(FC_SEED)
const count = Number(TIME_LIMITS_SEEDS ?? runs(100))

/** Seeds with rare cases, each of which has shown a fault in the library or in a rule. */
const RARE_SEEDS = [
  444, 867058, 867159, 901743, 902728, 910465, 910857, 913883, 915096, 940426, 940708, 942599,
  950152
]
const counted = Array.from({ length: count }, (_, index) => seed + index)
const seeds = isLong && !TIME_LIMITS_SEEDS ? [...counted, ...RARE_SEEDS] : counted

describe('time limits, in a simulation [long]', () => {
  let stored: StoredFiles

  before(async () => {
    stored = await storeFiles()
  })

  for (const current of seeds) {
    it(`keeps the rules with FC_SEED=${current}`, async () => {
      const run = await simulate(current, stored)
      if (TIME_LIMITS_TRACE !== undefined) {
        process.stdout.write(`\nseed ${current}\n${formatRun(run)}\n`)
      }
      const violations = findViolations(run.records)
      if (violations.length > 0) {
        expect.fail(
          violations.map((one) => `seed ${current}, ${formatViolation(run, one)}`).join('\n')
        )
      }
    })
  }

  it('replays a seed in the same way', async () => {
    const first = formatRun(await simulate(seed, stored))
    expect(formatRun(await simulate(seed, stored))).to.equal(first)
  })
})
