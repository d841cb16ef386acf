import { UnsupportedError } from '../../errors.ts'

/**
 * Refuses libp2p 2 and older, whose streams work in another way. A libp2p does not tell its version, but `use` came with 3. An
 * object that has only the methods that we need passes.
 *
 * @throws an {@link UnsupportedError}
 */
export function assertLibp2pVersion(libp2p: object): void {
  if ('getPublicKey' in libp2p && !('use' in libp2p)) {
    throw new UnsupportedError(
      'this version of libp2p is too old; waku-light requires 3.0 or newer'
    )
  }
}
