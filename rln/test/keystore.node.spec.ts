import { createCipheriv, scryptSync } from 'node:crypto'
import { keccak_256 } from '@noble/hashes/sha3.js'
import { bytesToHex } from '@noble/hashes/utils.js'
import { expect } from 'chai'
import { encodeWrongly } from '../../test/helpers/encodings.ts'
import { openKeystore } from '../src/keystore.ts'
import { expectCode } from './helpers/member.ts'
import vectors from './vectors/rln-keystore.json' with { type: 'json' }

function encrypt(treeIndex: number): object {
  const key = scryptSync('pässword', Buffer.of(1), 32, { N: 16 })
  const ciphertext = createCipheriv('aes-128-ctr', key.subarray(0, 16), Buffer.alloc(16)).update(
    JSON.stringify({ ...(JSON.parse(vectors.plaintext) as object), treeIndex })
  )
  return {
    crypto: {
      cipher: 'aes-128-ctr',
      cipherparams: { iv: '00'.repeat(16) },
      ciphertext: bytesToHex(ciphertext),
      kdf: 'scrypt',
      kdfparams: { n: 16, r: 8, p: 1, salt: '01' },
      mac: bytesToHex(keccak_256(Buffer.concat([key.subarray(16), ciphertext])))
    }
  }
}

describe('RLN keystore', () => {
  const text = JSON.stringify(vectors.keystore)

  it('opens what a node wrote', async () => {
    expect(await openKeystore(text, vectors.password)).to.include({
      secret: BigInt(vectors.member.secret),
      chainId: 1234n,
      treeIndex: 6
    })
  })

  it('reads scrypt, as text or bytes with a byte order mark, and chooses by treeIndex', async () => {
    const saved = `\uFEFF${JSON.stringify({ credentials: { a: encrypt(1), b: encrypt(2) } })}\r\n`
    expect(await openKeystore(saved, 'pässword', 1)).to.include({ treeIndex: 1 })
    expect(await openKeystore(Buffer.from(saved), 'pässword', 2)).to.include({ treeIndex: 2 })
    expect(
      (await expectCode(openKeystore(saved, 'pässword'), 'ERR_RLN_KEYSTORE')).message
    ).to.include('1, 2')
    await expectCode(openKeystore(saved, 'password'), 'ERR_RLN_PASSWORD')
  })

  it('reads a picked file, and a password as files and keyboards give it', async () => {
    const keystore = new Blob([`\uFEFF${JSON.stringify({ credentials: { a: encrypt(1) } })}`])
    for (const password of ['\uFEFFpässword\r\n', 'pässword'.normalize('NFD')]) {
      expect(await openKeystore(keystore, password)).to.include({ treeIndex: 1 })
    }
  })

  it('refuses a file that is not UTF-8', async () => {
    for (const bytes of encodeWrongly(text)) {
      const error = await expectCode(openKeystore(bytes, vectors.password), 'ERR_RLN_KEYSTORE')
      expect(error.message).to.include('save the file as UTF-8')
    }
  })

  it('does not blame the password for what is no keystore', async () => {
    for (const wrong of [
      './keystore.json',
      'null',
      {},
      { credentials: {} },
      text.slice(0, -9),
      text.replace(/"ciphertext":"\w+/, '"ciphertext":"'),
      text.replace(':1000000', ':4000000000'),
      text.replace('-ctr', '-cbc')
    ]) {
      await expectCode(openKeystore(wrong, vectors.password), 'ERR_RLN_KEYSTORE')
    }
  })
})
