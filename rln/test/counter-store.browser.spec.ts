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

  it('are strictly durable, and give no result if the commit fails', async () => {
    const put = Reflect.get(IDBObjectStore.prototype, 'put')
    IDBObjectStore.prototype.put = function (...args) {
      expect(this.transaction.durability).to.equal('strict')
      const request = put.apply(this, args)
      request.onsuccess = () => this.transaction.abort() // As on a full disk.
      return request
    }
    const outcome = await createCounterStore()(crypto.randomUUID(), () => ['text', 'saved']).catch(
      String
    )
    IDBObjectStore.prototype.put = put
    expect(outcome).to.include('aborted')
  })
})
