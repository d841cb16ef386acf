import { ConnectionError, hasErrorCode } from '../../../errors.ts'
import { formatAddress, toAddressSpace, toUrl } from '../model/addresses.ts'
import { type Peer, withoutPeerId } from '../model/peer.ts'
import { UNREACHED } from '../outage.ts'

/** A socket did not open. */
export class OpenError extends ConnectionError {
  constructor(address: string, reason?: string, options?: { cause?: unknown }) {
    super(`cannot connect to ${address}${reason ? `: ${reason}` : ''}`, options)
  }

  /** Tells {@link NoUsablePeerError} not to repeat the address. */
  get namesNode(): true {
    return true
  }
}

/** A WebSocket did not open, and the platform gave no reason. */
export class UnopenedError extends OpenError {}

/** In a browser, records what is known about a dial that failed for no stated reason. Never rejects. */
export async function noteUnreached(peer: Peer, error: unknown): Promise<void> {
  const [first] = peer.multiaddrs
  const url = globalThis.location && first && isUnexplained(error) && toUrl(first)
  if (url) {
    // `hidePaths` takes a space for the end of a path.
    const address = withoutPeerId(formatAddress(peer.givenAddress ?? url.href)).replace(/ /g, '%20')
    UNREACHED.set(error as Error, { address, denied: await findDeniedPermission(url) })
  }
}

/** The WebSocket transport of an app's own libp2p rejects with a bare event. */
function isUnexplained(error: unknown): boolean {
  if (error instanceof AggregateError) {
    return error.errors.every(isUnexplained)
  }
  return hasErrorCode(error, 'ERR_CONNECTION')
    ? error instanceof UnopenedError || isUnexplained(error.cause)
    : error instanceof Event || hasErrorCode(error, 'ERR_TIMEOUT')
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
