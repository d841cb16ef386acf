import { expect } from 'chai'
import { isLong, seed } from '../helpers/property.ts'
import { simulate } from './simulation.ts'

/** Short runs repeat the same histories; `npm run test:long` looks for new ones. */
const FIRST = isLong ? seed : 1
const RUNS = isLong ? 100 : 1
/** Earlier versions lost or doubled messages, or ended the history early or never, with these seeds. */
const INSTRUCTIVE = [11, 31, 35, 127, 201428, 747126444]

describe(`openChannel in simulated time (seed ${FIRST})`, () => {
  it('shows the same messages everywhere, each one once, with a true status', async () => {
    const seeds = Array.from({ length: RUNS }, (_, index) => FIRST + index)
    for (const next of [...INSTRUCTIVE, ...seeds]) {
      const { problems, log } = await simulate(next)
      expect(problems, `FC_SEED=${next}\n${log.slice(-50).join('\n')}`).to.deep.equal([])
    }
  })

  it('never shows a removed message again, and never sends a cancelled one', async () => {
    for (let next = FIRST; next <= FIRST + RUNS / 4 + 1; next++) {
      const { problems, log } = await simulate(next, true)
      expect(problems, `FC_SEED=${next}\n${log.slice(-50).join('\n')}`).to.deep.equal([])
    }
  })

  it('plays the same history again for the same seed', async () => {
    const withWrongClocksAndRetries = 101491
    expect(await simulate(withWrongClocksAndRetries)).to.deep.equal(
      await simulate(withWrongClocksAndRetries)
    )
  })
})
