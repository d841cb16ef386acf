import { readFileSync } from 'node:fs'
import { expect } from 'chai'
import { judgeStatus } from '../../../src/base/lib/verdict.ts'

const ADVICE = { later: 'yes, later', login: 'after a login', elsewhere: 'no', final: 'no' }

describe("the reference on a node's refusal", () => {
  const reference = readFileSync('docs/reference/imports-and-errors.md', 'utf8')

  it('says for each status whether the library itself would try again', () => {
    const rows = [...reference.matchAll(/^\| (\d{3}.*?) \| (.+?) \|/gm)]
    const documented = rows.flatMap(([, codes, advice]) =>
      codes!.match(/\d{3}/g)!.map((code) => [Number(code), advice] as const)
    )
    expect(documented.map(([code]) => code)).to.include.members([400, 403, 429, 500])
    for (const [code, advice] of documented) {
      expect(advice, `${code}`).to.equal(ADVICE[judgeStatus(code)])
    }
  })

  it('does not say that a retry helps after every status', () => {
    expect(reference).to.match(/^\| `ERR_REMOTE_STATUS` \|[^|]+\| \[depends on/m)
  })
})
