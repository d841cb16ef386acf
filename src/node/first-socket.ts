// Chooses the socket that opens before the host exists, and takes those that the page has opened.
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

/** Maps the URL of each early socket to the app's socket, or to undefined if we open it. The light node has to close them all. */
export type FirstSockets = ReadonlyMap<string, WebSocket | undefined>

/**
 * Takes the app's sockets, and adds the first address if it is a websocket address that may be dialed. Runs before the other options are
 * checked, so that the app's sockets are closed even if one of them is invalid.
 *
 * @throws an {@link InvalidArgumentError} unless `socket` is a WebSocket to the first address, or a list of WebSockets to any addresses
 */
export function claimFirstSockets(options: LightNodeOptions | undefined): FirstSockets {
  const sockets = [options?.socket].flat().filter((one) => one !== undefined && one !== null)
  if (!sockets.every(isSocket)) {
    const problem = 'must be a WebSocket, such as new WebSocket(url), or a list of them'
    throw new InvalidArgumentError('socket', problem)
  }
  const isList = Array.isArray(options?.socket)
  const [first, ...others] = findUrls(options ?? {})
  const urls = isList ? [first, ...others] : [first]
  const wrong = sockets.find(({ url }) => !urls.includes(url))
  // An address without a URL may be the one that this socket was meant for.
  if (wrong !== undefined && !urls.includes(undefined)) {
    const node = isList ? 'a listed service node' : 'the first service node'
    const problem = `must be opened with the URL of ${node}, ${urls.map(formatAddress).join(' or ')}`
    throw new InvalidArgumentError('socket', `${problem}, not ${formatAddress(wrong.url)}`)
  }
  const claimed = new Map<string, WebSocket | undefined>()
  for (const socket of sockets) {
    if (urls.includes(socket.url) && !(TAKEN in socket)) {
      Object.defineProperty(socket, TAKEN, { value: true })
      socket.addEventListener('error', () => {}) // The `ws` package would throw if we close it while it connects.
      if (socket.readyState < socket.CLOSING) {
        claimed.get(socket.url)?.close()
        claimed.set(socket.url, socket)
      }
    }
  }
  return first === undefined ? claimed : claimed.set(first, claimed.get(first))
}

function findUrls(options: LightNodeOptions): (string | undefined)[] {
  const addresses = [options.serviceNodes ?? []].flat().flatMap(splitAddresses)
  return addresses.map((address) => {
    try {
      return toUrl(parseServiceAddress(address, toPolicy(options)).multiaddr)?.href
    } catch {
      return undefined // It is a TCP address, or the usual checks will say what is wrong.
    }
  })
}

/** Accepts undici's sockets by their tag. Those of the `ws` package have none, and pass if that is the global `WebSocket`. */
function isSocket(value: unknown): boolean {
  return (
    tagOf(value) === '[object WebSocket]' ||
    (typeof WebSocket === 'function' && value instanceof WebSocket)
  )
}
