import { expect } from 'chai'
import {
  createKey,
  createKeyPair,
  decrypt,
  deriveKey,
  encrypt,
  formatKey,
  parseKey,
  toKeyPair
} from 'waku-light/encryption'
import { hasErrorCode } from 'waku-light/errors'
import { fromHex, toHex } from 'waku-light/message'
import { failure } from '../../helpers/collect.ts'
import { isLong } from '../../helpers/property.ts'
import go from '../../vectors/payload-go-waku-0.10.1.json' with { type: 'json' }
import js from '../../vectors/payload-js-waku-0.0.38.json' with { type: 'json' }

const keys = {
  symmetric: { key: fromHex(js.symKey) },
  asymmetric: { privateKey: fromHex(js.recipientPrivateKey) }
}
const payload = new TextEncoder().encode('hello')

describe('decrypt, with messages of other implementations', () => {
  const vectors = [
    ...js.cases.flatMap(({ symmetric, asymmetric, ...rest }) => [
      { ...rest, from: 'js-waku', kind: 'symmetric', encrypted: symmetric },
      { ...rest, from: 'js-waku', kind: 'asymmetric', encrypted: asymmetric }
    ]),
    ...go.map((vector) => ({ ...vector, from: 'go-waku' }))
  ]
  it('has all vectors', () => {
    expect(vectors).to.have.length(32)
  })
  for (const { from, kind, name, signed, encrypted, payload: expected } of vectors) {
    it(`reads ${from}, ${kind}, ${name}${signed ? ', signed' : ''}`, async () => {
      const message = { payload: fromHex(encrypted), version: 1 }
      const decrypted = await decrypt(message, keys[kind as keyof typeof keys])
      expect(toHex(decrypted.payload)).to.equal(expected)
      expect(decrypted.signer && toHex(decrypted.signer)).to.equal(
        signed ? js.signerPublicKey : undefined
      )
    })
  }
})

for (const kind of ['symmetric', 'asymmetric'] as const) {
  describe(`encrypt, ${kind}`, () => {
    const recipient = createKeyPair()
    const key = createKey()
    const [to, withKey] =
      kind === 'symmetric'
        ? [{ key }, { key }]
        : [{ publicKey: recipient.publicKey }, { privateKey: recipient.privateKey }]

    it('returns what decrypt reads, for payloads of any size', async () => {
      for (const length of [0, 1, 189, 190, 253, 254, 255, 256, 70_000]) {
        const content = new Uint8Array(length).fill(7)
        const encrypted = await encrypt(content, to)
        expect(await decrypt(encrypted, withKey)).to.deep.equal({ payload: content })
      }
    })

    it('names the signer', async () => {
      const { privateKey, publicKey } = createKeyPair()
      const encrypted = await encrypt(payload, { ...to, signingKey: privateKey })
      expect(await decrypt(encrypted, withKey)).to.deep.equal({ payload, signer: publicKey })
    })

    it('hides the length of the payload', async () => {
      const lengths = [0, 1, 100].map(async (length) => {
        const encrypted = await encrypt(new Uint8Array(length), to)
        return encrypted.payload.length
      })
      expect(new Set(await Promise.all(lengths)).size).to.equal(1)
    })

    it('cannot be decrypted with another key, or after the message is altered or truncated [long]', async () => {
      const { payload: bytes } = await encrypt(payload, to)
      const other = kind === 'symmetric' ? { key: createKey() } : createKeyPair()
      const isRejected = async (altered: Uint8Array<ArrayBuffer>, options: object) =>
        hasErrorCode(
          await failure(() => decrypt({ payload: altered, version: 1 }, options)),
          'ERR_DECRYPTION'
        )
      const { privateKey, key: otherKey } = { key: undefined, privateKey: undefined, ...other }
      expect(await isRejected(bytes, privateKey ? { privateKey } : { key: otherKey })).to.equal(
        true
      )
      for (let index = 0; index < bytes.length; index += isLong ? 1 : 17) {
        expect(await isRejected(bytes.slice(0, index), withKey), `${index} bytes`).to.equal(true)
        for (const bit of isLong && !privateKey ? [0, 1, 2, 3, 4, 5, 6, 7] : [index % 8]) {
          const flipped = bytes.slice()
          flipped[index] = (flipped[index] ?? 0) ^ (1 << bit)
          expect(await isRejected(flipped, withKey), `bit ${bit} of ${index}`).to.equal(true)
        }
      }
    })
  })
}

describe('keys', () => {
  it('survive formatting for a link and parsing', () => {
    for (const [key, length] of [
      [createKey(), 43],
      [createKeyPair().publicKey, 87]
    ] as const) {
      const text = formatKey(key)
      expect(text)
        .to.match(/^[\w-]+$/)
        .and.have.length(length)
      expect(parseKey(text)).to.deep.equal(key)
    }
  })

  it('are derived from a passphrase and the content topic', async () => {
    const [key, again, other] = await Promise.all([
      deriveKey('correct horse', '/chat/1/a/json'),
      deriveKey('correct horse', '/chat/1/a/json'),
      deriveKey('correct horse', '/chat/1/b/json')
    ])
    expect(again).to.deep.equal(key)
    expect(other).not.to.deep.equal(key)
  })

  for (const [what, run] of [
    ['a short key', () => encrypt(payload, { key: new Uint8Array(31) })],
    ['a key of zeros', () => encrypt(payload, { key: new Uint8Array(32) })],
    ['no key', () => encrypt(payload, {})],
    ['two keys', () => encrypt(payload, { key: createKey(), ...createKeyPair() })],
    ['a public key that is none', () => encrypt(payload, { publicKey: new Uint8Array(65) })],
    ['a short key to decrypt', () => decrypt({ payload, version: 1 }, { key: payload })],
    ['a private key out of range', async () => toKeyPair(new Uint8Array(32).fill(255))],
    ['text that is no key', async () => parseKey('key')],
    ['a key of 33 bytes', async () => formatKey(new Uint8Array(33).fill(1))]
  ] as const) {
    it(`rejects ${what} by name`, async () => {
      const error = await failure(run)
      expect(hasErrorCode(error, 'ERR_INVALID_ARGUMENT'), String(error)).to.equal(true)
    })
  }

  it('do not decrypt a message that is not encrypted', async () => {
    const error = await failure(() => decrypt({ payload }, { key: createKey() }))
    expect(hasErrorCode(error, 'ERR_DECRYPTION')).to.equal(true)
  })
})
