import { expect } from 'chai'
import { deleteStorage } from 'waku-light/channel'
import { createCounterStore } from '../src/platform.browser.ts'

describe('RLN counters in IndexedDB', () => {
  it('change one at a time, and outlive deleteStorage', async () => {
    const key = crypto.randomUUID()
    const raise = (): Promise<number> =>
      createCounterStore()(key, (saved = '') => [`${saved}.`, saved.length])
    expect(new Set(await Promise.all(Array.from({ length: 10 }, raise))).size).to.equal(10)
    await deleteStorage('waku-light-rln')
    expect(await raise()).to.equal(10)
  })
})
