import { expect } from 'chai'
import { createKey, createKeyPair, decrypt, encrypt, encrypted } from 'waku-light/encryption'
import { hasErrorCode } from 'waku-light/errors'
import { bytes } from '../../../src/base/message/codec.ts'
import { decryptAsymmetric, encryptAsymmetric } from '../../../src/extras/encryption/ciphers.ts'
import { encodeEnvelope } from '../../../src/extras/encryption/envelope.ts'
import { createStamp } from '../../../src/extras/encryption/stamp.ts'
import { failure } from '../../helpers/collect.ts'
import { readAsBefore, respell, seal, unseal } from './key-holder.ts'

const [ada, grace, eve] = [createKeyPair(), createKeyPair(), createKeyPair()]
const key = createKey()
const data = Uint8Array.of(1, 2, 3)
const context = { contentTopic: '/app/1/a/text', writtenAt: 1_800_000_000_000_000_001n }
const { contentTopic, writtenAt } = context
const room = encrypted(bytes(), { key, signingKey: ada.privateKey })

const isRefused = async (run: () => unknown): Promise<boolean> =>
  hasErrorCode(await failure(async () => await run()), 'ERR_DECRYPTION')

for (const [name, write, stamp] of [
  ['encrypted', async () => await room.encode(data, context), { writtenAt }],
  ['encrypt', () => encrypt(data, { key, signingKey: ada.privateKey }), {}]
] as const) {
  describe(`a signed message of a room, from ${name}`, () => {
    let payload: Uint8Array<ArrayBuffer>
    let plain: Uint8Array<ArrayBuffer>
    before(async () => {
      payload = new Uint8Array((await write()).payload)
      plain = await unseal(payload, key)
    })

    it('is refused if it is encrypted again', async () => {
      const copy = await seal(plain, key)
      expect(await isRefused(() => decrypt(copy, { key }))).to.equal(true)
      expect(await isRefused(() => room.decode({ ...copy, contentTopic }))).to.equal(true)
    })

    it('is refused in another room', async () => {
      const other = createKey()
      const copy = await seal(plain, other, payload.slice(-12))
      expect(await isRefused(() => decrypt(copy, { key: other }))).to.equal(true)
    })

    it('is refused with another spelling of its signature', async () => {
      for (const respelled of respell(plain)) {
        expect(readAsBefore(respelled).signer).to.deep.equal(ada.publicKey)
        const copy = await seal(respelled, key, payload.slice(-12))
        expect(await isRefused(() => decrypt(copy, { key }))).to.equal(true)
      }
    })

    it('is readable by the rules of earlier releases', () => {
      expect(readAsBefore(plain)).to.deep.equal({ payload: data, signer: ada.publicKey, ...stamp })
    })
  })
}

describe('a signed message to one person', () => {
  it('is refused if its recipient encrypts it again, for herself or for another', async () => {
    const options = { publicKey: grace.publicKey, signingKey: ada.privateKey }
    const { payload } = await encrypt(data, options)
    const { plain } = await decryptAsymmetric(payload, grace.privateKey, undefined)
    expect(readAsBefore(new Uint8Array(plain)).signer).to.deep.equal(ada.publicKey)
    for (const { publicKey, privateKey } of [grace, eve]) {
      const copy = await encryptAsymmetric(() => new Uint8Array(plain), publicKey, undefined)
      const read = () => decrypt({ payload: copy, version: 1 }, { privateKey })
      expect(await isRefused(read)).to.equal(true)
    }
  })
})

describe('a signed message of an earlier release', () => {
  it('is readable, however its signature is spelled', async () => {
    const plain = encodeEnvelope(data, ada.privateKey, createStamp(context))
    for (const envelope of [plain, ...respell(plain)]) {
      const content = await room.decode({ ...(await seal(envelope, key)), contentTopic })
      expect(content).to.deep.equal({ data, signer: ada.publicKey, writtenAt })
    }
  })
})
