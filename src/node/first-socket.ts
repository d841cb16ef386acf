// Chooses the socket that opens before the host exists, and takes the one that the page has opened.
import { tagOf } from '../base/lib/checks.ts'
import { splitAddresses } from '../base/peers/model/address-list.ts'
import {
  formatAddress,
  parseServiceAddress,
  toPolicy,
  toUrl
} from '../base/peers/model/addresses.ts'
import { InvalidArgumentError } from '../errors.ts'
import type { LightNodeOptions } from './light-node.ts'

/** Marks a socket that a light node has taken, even one from another copy of this package. React's Strict Mode passes a socket twice. */
const TAKEN = /* @__PURE__ */ Symbol.for('waku-light.socket')

/** Where the first dial will go. */
export interface FirstSocket {
  readonly url: string
  /** The app's socket to that URL. The light node has to close it. */
  readonly given: WebSocket | undefined
}

/**
 * Returns undefined unless the first address is a websocket address that may be dialed. Runs before the other options are checked, so
 * that the app's socket is closed even if one of them is invalid.
 *
 * @throws an {@link InvalidArgumentError} if `socket` is not a WebSocket to that address
 */
export function claimFirstSocket(options: LightNodeOptions | undefined): FirstSocket | undefined {
  const socket = options?.socket ?? undefined
  if (socket !== undefined && !isSocket(socket)) {
    throw new InvalidArgumentError('socket', 'must be a WebSocket, such as new WebSocket(url)')
  }
  const url = options && findFirstUrl(options)
  if (url === undefined) {
    return undefined
  }
  if (socket !== undefined && socket.url !== url) {
    const problem = `must be opened with the URL of the first service node, ${formatAddress(url)}`
    throw new InvalidArgumentError('socket', problem)
  }
  if (socket !== undefined && !(TAKEN in socket)) {
    Object.defineProperty(socket, TAKEN, { value: true })
    socket.addEventListener('error', () => {}) // The `ws` package would throw if we close it while it connects.
    return { url, given: socket.readyState < socket.CLOSING ? socket : undefined }
  }
  return { url, given: undefined }
}

function findFirstUrl(options: LightNodeOptions): string | undefined {
  try {
    const [first = ''] = [options.serviceNodes ?? []].flat().flatMap(splitAddresses)
    return toUrl(parseServiceAddress(first, toPolicy(options)).multiaddr)?.href
  } catch {
    return undefined // It is a TCP address, or the usual checks will say what is wrong.
  }
}

/** Accepts undici's sockets by their tag. Those of the `ws` package have none, and pass if that is the global `WebSocket`. */
function isSocket(value: unknown): boolean {
  return (
    tagOf(value) === '[object WebSocket]' ||
    (typeof WebSocket === 'function' && value instanceof WebSocket)
  )
}
