import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { expect } from 'chai'
import * as ours from 'waku-light-sdk'
import { BEHAVIOURS } from '../../sdk/test/behaviours/index.ts'

describe('waku-light-sdk beside @waku/sdk', () => {
  const guide = readFileSync('sdk/README.md', 'utf8')
  let original: ChildProcess
  let names: Record<'sdk' | 'utils' | 'waku', string[]>

  before(async () => {
    original = fork('test/interop/js-waku/behaviours.js', {
      execArgv: ['--import=./scripts/use-sources.js'],
      serialization: 'advanced'
    })
    names = (await once(original, 'message'))[0]
  })

  after(() => original.kill())

  it('exports the same names', () => {
    expect(Object.keys(ours)).to.have.members([...names.sdk, 'setDefaultBootstrap'])
    expect(Object.keys(ours.utils)).to.have.members(names.utils)
    expect(Object.keys(ours.waku)).to.have.members(names.waku)
  })

  for (const [index, behaviour] of BEHAVIOURS.entries()) {
    const { name, expected, difference } = behaviour
    it(difference ? `difference: ${name}` : name, async () => {
      const theirs = difference ? difference.original : expected
      let result: unknown
      // The original has races, which are not ours to fix. sdk/test holds our package to `expected`, in one try.
      for (let tries = 0; tries < 3 && !isDeepStrictEqual(result, theirs); tries++) {
        original.send(index)
        result = (await once(original, 'message'))[0].result
      }
      expect(result).to.deep.equal(theirs)
      if (difference) {
        expect(guide.includes(`| ${difference.row} |`), 'its row in the guide').to.equal(true)
      }
    })
  }
})
