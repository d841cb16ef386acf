// A Node.js program sets its proxy as undici's global dispatcher. A connection around it would reveal the program's IP address.

import { UnsupportedError } from '../errors.ts'

/** The classes that add no proxy. Any other may be one, or wrap one. Bundlers add a digit or an underscore to a name. */
const PLAIN = /^_?(Agent|Dispatcher1Wrapper)\d*$/

/** Returns the global dispatcher for one version of undici's dispatcher API. */
export function findDispatcher<T extends object>(version: number): T | undefined {
  const global = globalThis as unknown as Record<symbol, T | undefined>
  return global[Symbol.for(`undici.globalDispatcher.${version}`)]
}

/** True if the program has set a proxy. It can do so at any time. */
export function hasProxy(): boolean {
  return [1, 2].map(findDispatcher).some((one) => one && !PLAIN.test(one.constructor?.name))
}

/** @throws an {@link UnsupportedError} if the program has a proxy that `WebSocket` or `fetch` would ignore */
export function assertProxyWorks(): void {
  if (!hasProxy()) {
    return
  }
  const { undici = '', deno } = globalThis.process?.versions ?? {}
  // This comes first, because reading `WebSocket` can make Node.js 26 replace an older dispatcher.
  if (
    Number.parseInt(undici, 10) >= 8 &&
    PLAIN.test(findDispatcher(2)?.constructor?.name ?? 'Agent')
  ) {
    throw new UnsupportedError(
      'this version of Node.js ignores a proxy or other dispatcher from an older undici; set it with undici 8'
    )
  }
  if (deno !== undefined || !(Symbol.toStringTag in WebSocket.prototype)) {
    throw new UnsupportedError(
      "only Node's built-in WebSocket can use the proxy; run in Node.js and don't replace the global WebSocket, or use a bridge"
    )
  }
}
