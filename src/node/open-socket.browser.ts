/** A websocket whose underlying socket can be destroyed. */
export interface OpenSocket {
  readonly socket: WebSocket
  /** Destroys the underlying socket. Browsers do that themselves. */
  destroy(): void
  /** True if the platform opens only one websocket to a server at a time, as browsers do (RFC 6455, 4.1). */
  readonly isQueued?: boolean | undefined
}

/** Opens a websocket in a browser. It need not wait for the dial, as a socket in Node does. */
export function openSocket(url: string, _dialed?: Promise<void>): OpenSocket {
  return { socket: new WebSocket(url), destroy: () => undefined, isQueued: true }
}

/** A browser applies its proxy by itself. */
export function assertProxyWorks(): void {}
