import { expect } from 'chai'
import { formatKey, loadKeyPair, parseKey, restoreKeyPair } from 'waku-light/encryption'

describe('loadKeyPair', () => {
  it('creates the key on the first visit, and loads the same one afterwards', async () => {
    const name = `keys-${crypto.randomUUID()}`
    const [first, beside] = await Promise.all([loadKeyPair(name), loadKeyPair(name)])
    expect(beside).to.deep.equal(first)
    expect(await loadKeyPair(name)).to.deep.equal(first)
    expect((await loadKeyPair(`${name}-2`)).privateKey).not.to.deep.equal(first.privateKey)
    indexedDB.deleteDatabase(name)
    indexedDB.deleteDatabase(`${name}-2`)
  })

  it('loads a restored backup after the browser has deleted the key', async () => {
    const name = `keys-${crypto.randomUUID()}`
    const original = await loadKeyPair(name)
    const backup = formatKey(original.privateKey)
    indexedDB.deleteDatabase(name)
    expect(await loadKeyPair(name)).not.to.deep.equal(original)
    expect(await restoreKeyPair(name, parseKey(backup))).to.deep.equal(original)
    expect(await restoreKeyPair(name, original.publicKey).catch(String)).to.contain('32 bytes')
    expect(await loadKeyPair(name)).to.deep.equal(original)
    indexedDB.deleteDatabase(name)
  })
})
