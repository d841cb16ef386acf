import { expect } from 'chai'
import { isLong, seed } from '../../helpers/property.ts'
import { type Extra, simulate } from './simulation.ts'

/** After a large change, run `CHANNEL_RUNS=500`. A history takes over a second. */
const RUNS = Number(process.env['CHANNEL_RUNS'] ?? (isLong ? 8 : 1))
/** Earlier versions lost or doubled messages, or ended the history early or never, with these seeds. */
const INSTRUCTIVE = [11, 31, 35, 127, 201428, 747126444]

async function expectNoProblems(next: number, extra?: Extra): Promise<void> {
  const { problems, log } = await simulate(next, extra)
  expect(problems, `FC_SEED=${next}\n${log.slice(-50).join('\n')}`).to.deep.equal([])
}

describe('openChannel in simulated time', () => {
  // A test for each history: together, they can take longer than the time limit of one test.
  for (const [next, tag] of [
    ...INSTRUCTIVE.map((one) => [one, '[slow]'] as const),
    ...Array.from({ length: RUNS }, (_, index) => [seed + index, '[long]'] as const)
  ]) {
    it(`shows the same messages everywhere, each one once, with a true status (seed ${next}) ${tag}`, () =>
      expectNoProblems(next))
  }

  for (let next = seed; next <= seed + RUNS / 4 + 1; next++) {
    it(`never shows a removed message again, and never sends a cancelled one (seed ${next}) [slow]`, () =>
      expectNoProblems(next, 'removals'))
  }

  for (let next = seed; next < seed + RUNS / 2; next++) {
    it(`shows the same reactions, edits and deletions everywhere, and keeps no deleted text (seed ${next}) [slow]`, () =>
      expectNoProblems(next, 'related'))
  }

  it('plays the same history again for the same seed [slow]', async () => {
    const withWrongClocksAndRetries = 101491
    expect(await simulate(withWrongClocksAndRetries)).to.deep.equal(
      await simulate(withWrongClocksAndRetries)
    )
  })
})
