import { expect } from 'chai'
import * as sdk from 'waku-light-sdk'
import { BEHAVIOURS } from './behaviours/index.ts'
import { observe } from './rig.ts'
import { collectWarnings } from './warnings.ts'

describe('waku-light-sdk [slow]', () => {
  collectWarnings()
  for (const behaviour of BEHAVIOURS) {
    it(behaviour.name, async () => {
      expect(await observe(behaviour, sdk)).to.deep.equal(behaviour.expected)
    })
  }
})
