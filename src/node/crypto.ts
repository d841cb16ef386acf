import type { noise } from '@chainsafe/libp2p-noise'
import type { PrivateKey } from '@libp2p/interface'
import { UnsupportedError } from '../errors.ts'

/**
 * Faster cryptography for noise, and for the node's key. Undefined in Node, whose own is fast. Bundlers for browsers replace this
 * file by `crypto.browser.ts` (see `browser` in package.json).
 */
export const noiseCrypto: NonNullable<Parameters<typeof noise>[0]>['crypto'] = undefined

/** See {@link noiseCrypto}. */
export const generatePrivateKey: (() => Promise<PrivateKey | undefined>) | undefined = undefined

/** See {@link noiseCrypto}. */
export const verifyWithoutWebCrypto: (() => void) | undefined = undefined

/**
 * Node's cryptography and `TextEncoder` return Node's own bytes, which libp2p recognises with `instanceof`.
 *
 * @throws {@link UnsupportedError} if a test environment has replaced the classes of bytes
 */
export const assertNativeBytes: (() => void) | undefined = () => {
  const bytes: unknown = new TextEncoder().encode()
  if (!(bytes instanceof Uint8Array && bytes.buffer instanceof ArrayBuffer)) {
    throw new UnsupportedError(
      "a test environment such as jsdom has replaced Node's Uint8Array or ArrayBuffer, so libp2p cannot connect. In Vitest, start the file with " +
        '"// @vitest-environment happy-dom", or with "// @vitest-environment node" if it needs no DOM. To keep jsdom, see docs/platforms.md'
    )
  }
}
