import { ConnectionError, hasErrorCode, isWakuLightError } from '../../../errors.ts'
import { formatAddress, toAddressSpace, toUrl } from '../model/addresses.ts'
import { type Peer, withoutPeerId } from '../model/peer.ts'

/** A WebSocket did not open, and the platform gave no reason. */
export class UnopenedError extends ConnectionError {}

/** Sets {@link ConnectionError.namesNode}. */
export function markAsNaming(error: ConnectionError): ConnectionError {
  return Object.defineProperty(error, 'namesNode', { value: true })
}

export function namesNode(error: unknown): boolean {
  return isWakuLightError(error) && error.namesNode === true
}

/** In a browser, records what is known about a dial that failed for no stated reason. Never rejects. */
export async function noteUnreached(peer: Peer, error: unknown): Promise<void> {
  const [first] = peer.multiaddrs
  const url = globalThis.location && first && isUnexplained(error) && toUrl(first)
  if (url) {
    // `hidePaths` takes a space for the end of a path.
    const address = withoutPeerId(formatAddress(peer.givenAddress ?? url.href)).replace(/ /g, '%20')
    const value = { address, deniedPermission: await findDeniedPermission(url) }
    Object.defineProperty(error, 'unreached', { value, configurable: true })
  }
}

/** The WebSocket transport of an app's own libp2p rejects with a bare event, or with an error that has it as its cause. */
export function isSocketEvent(error: unknown): boolean {
  return error instanceof Event || (error instanceof Error && error.cause instanceof Event)
}

function isUnexplained(error: unknown): boolean {
  if (error instanceof AggregateError) {
    return error.errors.every(isUnexplained)
  }
  return hasErrorCode(error, 'ERR_CONNECTION')
    ? error instanceof UnopenedError || isUnexplained(error.cause)
    : isSocketEvent(error) || hasErrorCode(error, 'ERR_TIMEOUT')
}

/** Chromium asks the user before a public page may reach a local address. A query never causes that prompt. */
async function findDeniedPermission(url: URL): Promise<string | undefined> {
  const space = toAddressSpace(url)
  const name = `${space}-network` as PermissionName
  try {
    const status = space === 'public' ? undefined : await navigator.permissions.query({ name })
    return status?.state === 'denied' ? name : undefined
  } catch {
    return undefined // The browser has no such permission.
  }
}
