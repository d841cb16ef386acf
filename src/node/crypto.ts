import { type ICryptoInterface, pureJsCrypto } from '@chainsafe/libp2p-noise'
import type { PrivateKey } from '@libp2p/interface'
import { findBuiltIn } from '../base/lib/built-in.ts'
import { UnsupportedError } from '../errors.ts'

/**
 * Other cryptography for noise, and for the node's key. Undefined in Node, whose own is fast. Bundlers for browsers replace this
 * file by `crypto.browser.ts` (see `browser` in package.json).
 */
export const noiseCrypto: ICryptoInterface | undefined = /* @__PURE__ */ chooseNoiseCrypto()

/**
 * Returns ciphers in JavaScript if `node:crypto` lacks ChaCha20-Poly1305, as in Bun. Noise would use that for frames from 1,200 bytes
 * on, so the connection would open, and end at the first larger message.
 */
export function chooseNoiseCrypto(): ICryptoInterface | undefined {
  try {
    const [key, nonce] = [new Uint8Array(32), new Uint8Array(12)]
    const native = findBuiltIn('node:crypto')
    native?.createCipheriv('chacha20-poly1305', key, nonce, { authTagLength: 16 })
    return native === undefined ? pureJsCrypto : undefined
  } catch {
    return pureJsCrypto
  }
}

/** See {@link noiseCrypto}. */
export const generatePrivateKey: (() => Promise<PrivateKey | undefined>) | undefined = undefined

/** See {@link noiseCrypto}. */
export const verifyWithoutWebCrypto: (() => void) | undefined = undefined

/**
 * Node's cryptography and `TextEncoder` return Node's own bytes, which libp2p recognises with `instanceof`.
 *
 * @throws an {@link UnsupportedError} if a test environment has replaced the classes of bytes
 */
export const assertNativeBytes: (() => void) | undefined = () => {
  const bytes: unknown = new TextEncoder().encode()
  if (!(bytes instanceof Uint8Array && bytes.buffer instanceof ArrayBuffer)) {
    throw new UnsupportedError(
      "a test environment such as jsdom has replaced Node's Uint8Array or ArrayBuffer, so libp2p cannot connect. In Vitest, start the file with " +
        '"// @vitest-environment happy-dom", or with "// @vitest-environment node" if it needs no DOM. To keep jsdom, see waku-light/docs/more/testing.md#tests-with-vitest. ' +
        'In Jest, add the setup file from waku-light/docs/more/testing.md#tests-with-jest'
    )
  }
}
