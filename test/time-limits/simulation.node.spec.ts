// TIME_LIMITS_SEEDS=2000 runs that many seeds, from FC_SEED on. TIME_LIMITS_TRACE=1 prints all that happens in each.
import { expect } from 'chai'
import { runs } from '../helpers/property.ts'
import { findViolations } from './rules.ts'
import { simulate } from './simulation.ts'
import { type StoredFiles, storeFiles } from './stored-files.ts'
import { formatRun, formatViolation } from './trace.ts'

const { FC_SEED = 1, TIME_LIMITS_SEEDS, TIME_LIMITS_TRACE } = process.env
const seed = Number(FC_SEED)
const count = Number(TIME_LIMITS_SEEDS ?? runs(100))

describe('time limits, in a simulation [long]', () => {
  let stored: StoredFiles

  before(async () => {
    stored = await storeFiles()
  })

  for (let current = seed; current < seed + count; current++) {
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
