import { expect } from 'chai'
import { createIndexedDbArchive, createMemoryArchive } from 'waku-light/archive'
import { failureOf } from '../../helpers/collect.ts'

describe('waku-light/archive outside a browser', () => {
  it('does not access IndexedDB or BroadcastChannel when imported', async () => {
    const touched: string[] = []
    const restore = ['indexedDB', 'IDBKeyRange', 'BroadcastChannel'].map((name) => {
      const own = Object.getOwnPropertyDescriptor(globalThis, name)
      Object.defineProperty(globalThis, name, {
        configurable: true,
        get: () => touched.push(name)
      })
      return () => {
        Reflect.deleteProperty(globalThis, name)
        if (own !== undefined) Object.defineProperty(globalThis, name, own)
      }
    })
    try {
      await import(new URL('../../../src/extras/archive/index.ts?again', import.meta.url).href)
      await createMemoryArchive().close()
    } finally {
      for (const back of restore) back()
    }
    expect(touched).to.deep.equal([])
  })

  it('rejects with reason unavailable', async () => {
    const error = await failureOf('ERR_STORAGE', () => createIndexedDbArchive('chat'))
    expect(error.reason).to.equal('unavailable')
  })
})
