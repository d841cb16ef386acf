import { BLOCKED_PORT } from '../base/lib/shared-texts.ts'
import { describeOpenFailure } from './open-failure.ts'
import type { OpenSocket, openSocket as openInBrowser } from './open-socket.browser.ts'
import { assertProxyWorks, findDispatcher } from './proxy.ts'

export { assertProxyWorks }

interface Destroyable {
  destroy(): void
}

interface DispatchOptions {
  readonly headers?: Record<string, unknown>
  readonly allowH2?: boolean
}

interface Dispatcher {
  /** The limits of incoming messages. Node's `WebSocket` has none if its dispatcher lacks this. */
  readonly webSocketOptions?: { readonly maxPayloadSize?: number }
  dispatch(options: DispatchOptions, handler: object): unknown
}

/** The largest websocket message. A whole store answer, of up to 15.5 MB, fits into one. */
const MAX_MESSAGE_BYTES = 16 * 1024 * 1024

/**
 * Opens a websocket in Node and gives access to its underlying socket, by means of a custom dispatcher of undici. Bundlers for
 * browsers replace this file by `open-socket.browser.ts` (see `browser` in package.json).
 *
 * @param dialed - holds back an early socket until its dial. An app may set a proxy just after `createLightNode`, as when an imported
 * module makes that call, and a direct connection would reveal its IP address
 */
export const openSocket: typeof openInBrowser = (url, dialed): OpenSocket => {
  assertProxyWorks()
  // Reading `WebSocket` loads undici, which then sets its global dispatcher.
  let dispatcher =
    typeof WebSocket === 'function'
      ? (findDispatcher<Dispatcher>(1) ?? findDispatcher<Dispatcher>(2))
      : undefined
  const sockets: Destroyable[] = []
  let cause: string | undefined
  let isDispatched = false
  const get = (handler: Record<string, unknown>, name: string): unknown => {
    const method = handler[name]
    return typeof method !== 'function'
      ? method
      : (...args: unknown[]): unknown => {
          if (/^on(Request)?Upgrade$/.test(String(name))) {
            sockets.push(...args.filter(isDestroyable))
          }
          cause ??= describeOpenFailure(String(name), args, url)
          return method.apply(handler, args) as unknown
        }
  }
  const send = (options: DispatchOptions, handler: Record<string, unknown>): unknown => {
    isDispatched = true
    assertProxyWorks()
    cause = undefined
    delete options.headers?.['sec-websocket-extensions'] // Encrypted traffic does not compress.
    // The `WebSocket` of undici 8 (Node.js 26) passes a new kind of handler, which older dispatchers reject.
    const [legacy, current] = [1, 2].map(findDispatcher<Dispatcher>)
    dispatcher = 'onRequestStart' in handler ? (current ?? legacy) : (legacy ?? current)
    // Over HTTP/2, we could only destroy the websocket's stream, not its connection.
    return dispatcher?.dispatch({ ...options, allowH2: false }, new Proxy(handler, { get }))
  }
  const dispatch: typeof send = (options, handler) => {
    dialed?.then(() => send(options, handler)).catch(() => socket.close())
    return dialed === undefined ? send(options, handler) : true
  }
  const wrapper = {
    dispatch,
    get webSocketOptions(): Dispatcher['webSocketOptions'] {
      const limits = dispatcher?.webSocketOptions
      const maxPayloadSize = Math.min(limits?.maxPayloadSize || Infinity, MAX_MESSAGE_BYTES)
      return { ...limits, maxPayloadSize }
    }
  }
  const socket = open(url, dispatcher && { dispatcher: wrapper })
  // Node's event says nothing about the cause. Later listeners read it from `message`.
  socket.addEventListener('error', (event) => {
    const { message } = event as { message?: unknown }
    const isBlocked = dispatcher && !isDispatched && /^$|non-101/.test(String(message))
    const value = isBlocked ? BLOCKED_PORT : cause
    if (value !== undefined) {
      Object.defineProperty(event, 'message', { value })
    }
  })
  return {
    socket,
    destroy: () => {
      for (const socket of sockets) {
        socket.destroy()
      }
    }
  }
}

function isDestroyable(value: unknown): value is Destroyable {
  return typeof (value as Partial<Destroyable> | undefined)?.destroy === 'function'
}

/** Other implementations of `WebSocket` may throw for options that they do not know. */
function open(url: string, options: object | undefined): WebSocket {
  try {
    return new WebSocket(url, options as unknown as string[])
  } catch {
    return new WebSocket(url)
  }
}
