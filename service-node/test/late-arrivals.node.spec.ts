import { expect } from 'chai'
import * as fc from 'fast-check'
import { type Mark, NO_MARKS } from '../src/archive/archive.ts'
import {
  findLateArrivals,
  LATE_ARRIVALS_KEY,
  noteLateArrivals
} from '../src/archive/late-arrivals.ts'
import { NOW } from './helpers/messages.ts'
import { makeRows } from './helpers/rows.ts'

const SECOND = 1_000_000_000n

describe('the record of late arrivals', () => {
  it('reaches back to every late message since any version, and stays small', async () => {
    const [row] = makeRows(1)
    const ages = fc.array(fc.bigInt({ min: 0n, max: 1_000n }), { maxLength: 100, size: 'max' })
    await fc.assert(
      fc.property(ages, fc.boolean(), (seconds, isForward) => {
        const times = seconds.map((age) => NOW - age * SECOND)
        let mark: Mark
        const versions = (isForward ? times.sort() : times).map((timestamp) => {
          const { version } = findLateArrivals(mark, 0)
          const update = noteLateArrivals(NO_MARKS, [{ ...row!, timestamp }], NOW).get(
            LATE_ARRIVALS_KEY
          )
          mark = typeof update === 'function' ? update(mark) : mark
          return version
        })
        for (const [index, version] of versions.entries()) {
          const [oldest] = times
            .slice(index)
            .filter((time) => NOW - time > 60n * SECOND)
            .sort()
          const { from } = findLateArrivals(mark, version)
          expect(from === undefined).to.equal(oldest === undefined)
          expect(BigInt(from ?? 0) <= (oldest ?? 0n)).to.equal(true)
        }
        expect(mark?.length ?? 0).to.be.below(1_500)
      })
    )
  })
})
