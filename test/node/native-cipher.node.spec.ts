import crypto from 'node:crypto'
import { pureJsCrypto } from '@chainsafe/libp2p-noise'
import { expect } from 'chai'
import { chooseNoiseCrypto, noiseCrypto } from '../../src/node/crypto.ts'

describe('the cipher of noise outside of browsers', () => {
  it('is the native one in Node', () => {
    expect(noiseCrypto).to.equal(undefined)
  })

  it('is written in JavaScript if the runtime lacks ChaCha20-Poly1305', () => {
    const { createCipheriv } = crypto
    crypto.createCipheriv = () => {
      throw new Error('Unknown cipher')
    }
    try {
      expect(chooseNoiseCrypto()).to.equal(pureJsCrypto)
    } finally {
      crypto.createCipheriv = createCipheriv
    }
  })
})
