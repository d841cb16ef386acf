import { multiaddr } from '@multiformats/multiaddr'
import { InvalidArgumentError } from 'waku-light/errors'
import { parseAddress, unwrap } from 'waku-light/internal'
import { errorMessage } from '../errors.ts'
import { hideSecrets, IS_EMPTY, toList } from './text.ts'

/** The peer ids of secp256k1, Ed25519 and RSA keys, and those in the form of a CID. */
const PEER_ID = /^(16U\w{50}|12D\w{49}|Qm\w{44}|[bk]\w{50,})$/

/** @throws an {@link InvalidArgumentError} if the text is not a multiaddr */
export function toMultiaddr(
  parameter: string,
  given: string,
  example = '/ip4/127.0.0.1/tcp/8000/ws'
): string {
  const text = unwrap(String(given))
  if (text === '') {
    throw new InvalidArgumentError(parameter, IS_EMPTY)
  }
  const peerId = /\/p2p\/([^/]*)/.exec(text)?.[1]
  if (peerId !== undefined && !PEER_ID.test(peerId)) {
    throw new InvalidArgumentError(
      parameter,
      `contains a truncated or malformed peer id: '${peerId}'. Copy the full address that the node prints`
    )
  }
  try {
    return multiaddr(text).toString()
  } catch {
    throw new InvalidArgumentError(
      parameter,
      `contains an invalid address: '${hideSecrets(text)}'. Expected a multiaddr such as ${example}`
    )
  }
}

/**
 * Returns the multiaddr of a peer, which may also be given by the URL that its clients use.
 *
 * @throws an {@link InvalidArgumentError} if the text is neither
 */
export function toPeerAddress(parameter: string, given: string): string {
  const text = unwrap(String(given))
  const example = '/ip4/127.0.0.1/tcp/8000/ws or a URL such as wss://node1.example/waku'
  const address = /^[a-z]+:\/\//i.test(text) ? text : toMultiaddr(parameter, text, example)
  try {
    return parseAddress(address).multiaddr
  } catch (error) {
    throw new InvalidArgumentError(parameter, errorMessage(error))
  }
}

/** @throws an {@link InvalidArgumentError} if the node could not serve one of the addresses */
export function toListenAddresses(given: readonly string[], hasCertificate: boolean): string[] {
  const addresses = toList('listen', given).map((text) => toMultiaddr('listen', text))
  if (addresses.length === 0 && given.length > 0) {
    throw new InvalidArgumentError('listen', IS_EMPTY)
  }
  const secure = addresses.find((address) => /\/tcp\/\d+\/(wss|tls)\b/.test(address))
  if (secure !== undefined && !hasCertificate) {
    throw new InvalidArgumentError(
      'listen',
      `address ${secure} requires a certificate. Pass --tls-cert and --tls-key (in the API, the \`tls\` option), or use /ws behind a proxy that terminates TLS`
    )
  }
  if (secure === undefined && hasCertificate) {
    throw new InvalidArgumentError(
      'listen',
      'has no address that ends in /wss, so the certificate would be unused. Add one, or leave out the certificate'
    )
  }
  return addresses
}

/** @throws an {@link InvalidArgumentError} if one of the addresses is not valid */
export function toPeerAddresses(given: readonly string[]): string[] {
  return toList('peers', given).map((text) => toPeerAddress('peers', text))
}
