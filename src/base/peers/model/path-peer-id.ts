import { multiaddr } from '@multiformats/multiaddr'
import { InvalidArgumentError } from '../../../errors.ts'

/** A peer id of a secp256k1, Ed25519 or RSA key. */
const WHOLE_ID = /^(16U\w{50}|12D\w{49}|Qm\w{44})$/

/** After `/p2p/`, this tells a peer id, even a damaged one, from a folder's name, or a token. */
const LIKE_ID = /^(16U|12D3K|bafz|k51q|kzwf|Qm.{38})|^.{0,4}(iu2HA|3KooW)/i

/** A setting that is empty, missing or was not expanded makes such an address. */
const EMPTY_ID = /\/(p2p|ipfs)\/(\W|$|undefined\b|null\b)/i
const MISSING_PEER_ID = 'the peer id after /p2p/ is missing; check the setting that it comes from'

/**
 * Checks an address that the app has listed. Skipping it, like others that are malformed, could hide the mistake.
 *
 * @throws an {@link InvalidArgumentError} if it has no peer id after `/p2p/`
 */
export function assertNoEmptyPeerId(address: string): void {
  if (EMPTY_ID.test(address) && !/\w{46}/.test(address)) {
    throw new InvalidArgumentError('serviceNodes', `has an address in which ${MISSING_PEER_ID}`)
  }
}

/**
 * Finds the peer id in the path of an address, however it is written. Otherwise a slip would make it an ordinary part of the path, and
 * the node's key would go unchecked. An id without `/p2p/` stays a part of the path, since it may be the client's own.
 *
 * @param refuse - called if the id is damaged or missing, or if there are several
 */
export function findPathPeerId(
  path: string,
  refuse: (reason: string) => never
): string | undefined {
  const text = path.replace(/%(?:25)*([\da-f]{2})/gi, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16))
  )
  const marked = [...text.matchAll(/(?:p2p|ipfs)(?:\W+|(?=16Uiu2|12D3Koo))(?=([^/]+))/gi)]
    .map(([, id = '']) => id.trim())
    .filter((id) => LIKE_ID.test(id))
  const [peerId, other] = new Set(
    marked.map(
      (id) => toUsualForm(id) ?? refuse('the peer id is malformed; copy the whole address again')
    )
  )
  if (peerId === undefined && EMPTY_ID.test(text)) {
    refuse(MISSING_PEER_ID)
  }
  return other === undefined
    ? peerId
    : refuse("the address has several peer ids; keep only the node's own")
}

function toUsualForm(id: string): string | undefined {
  try {
    return multiaddr(multiaddr(`/p2p/${id}`).bytes)
      .getComponents()[0]
      ?.value?.match(WHOLE_ID)?.[0]
  } catch {
    return undefined
  }
}
