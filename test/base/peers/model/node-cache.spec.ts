import { expect } from 'chai'
import { NodeCache } from '../../../../src/base/peers/model/node-cache.ts'

describe('NodeCache', () => {
  it('keeps the eight nodes that have answered last, the latest first', async () => {
    const items = new Map<string, string>()
    const storage = {
      getItem: (key: string) => items.get(key) ?? null,
      setItem: (key: string, text: string) => void items.set(key, text)
    }
    const cache = new NodeCache('nodes', storage)
    for (const peerId of 'abcdefghijd') {
      cache.add(peerId, [])
    }
    const loaded = await new NodeCache('nodes', storage).load()
    expect(loaded.map(({ peerId }) => peerId).join('')).to.equal('djihgfec')
  })
})
