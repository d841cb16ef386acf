import { secp256k1 } from '@noble/curves/secp256k1.js'
import { expect } from 'chai'
import { deriveKey, encrypted, formatKey, parseKey } from 'waku-light/encryption'
import { toHex } from 'waku-light/message'
import { text } from '../../../src/base/message/codec.ts'
import { warningsOf } from '../../helpers/warnings.ts'

describe('keys as people paste them', () => {
  const secret = new Uint8Array(32).fill(0xfb)

  it('are read in hex and base64, with line ends and quotes', () => {
    for (const key of [
      secret,
      secp256k1.getPublicKey(secret),
      secp256k1.getPublicKey(secret, false)
    ]) {
      const base64 = btoa(String.fromCharCode(...key))
      for (const form of [formatKey(key), base64, toHex(key), `0x${toHex(key).toUpperCase()}`]) {
        for (const pasted of [
          form,
          `${form}\r\n`,
          ` "${form}" `,
          `#${form}`,
          form.replace(/.{30}/, '$&\n')
        ]) {
          expect(parseKey(pasted), pasted).to.deep.equal(key)
        }
      }
    }
  })

  it('are refused with the cause', () => {
    expect(() => parseKey(formatKey(secret).slice(1))).to.throw('has 42 characters')
    expect(() => parseKey('1f'.repeat(32).slice(0, 43))).to.throw('has 43 hex digits')
    expect(() => parseKey(`${formatKey(secret).slice(1)}…`)).to.throw('neither base64 nor hex')
    expect(() => encrypted(text(), { key: formatKey(secret) } as never)).to.throw('parseKey')
    expect(() => encrypted(text(), { key: Promise.resolve(secret) } as never)).to.throw('await')
    expect(() => encrypted(text(), secret as never)).to.throw('{ key }')
    expect(() => encrypted(text(), { key: secret, sigPrivKey: secret } as never)).to.throw(
      'signingKey'
    )
  })

  it('keep the space at the end of a passphrase, with a warning that hides it', async () => {
    const warnings = await warningsOf(async () => {
      expect(await deriveKey('sesame ', 'topic')).not.to.deep.equal(
        await deriveKey('sesame', 'topic')
      )
    })
    expect(warnings).to.have.length(1)
    expect(warnings[0]).to.contain('whitespace').and.not.contain('sesame')
  })
})
