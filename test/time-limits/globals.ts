import type { Random } from './random.ts'

/**
 * Replaces `WebSocket`, and the globals besides the clock that would make two runs of a seed differ. Call it before the clock is
 * installed. Returns a function that restores them.
 */
export function replaceGlobals(random: Random, webSocket: unknown): () => void {
  const restores: (() => void)[] = []
  const replace = (owner: object, name: string, value: unknown): void => {
    const own = Object.getOwnPropertyDescriptor(owner, name)
    Object.defineProperty(owner, name, { value, configurable: true, writable: true })
    restores.unshift(() =>
      own === undefined
        ? Reflect.deleteProperty(owner, name)
        : Object.defineProperty(owner, name, own)
    )
  }
  // Work on other threads finishes in the order in which it started, one result in each task.
  let previous: Promise<unknown> = Promise.resolve()
  const keepOrder = (owner: object, name: string): void => {
    const original = Reflect.get(owner, name) as (...args: unknown[]) => Promise<unknown>
    replace(owner, name, function (this: unknown, ...args: unknown[]) {
      const work = original.apply(this, args)
      previous = Promise.allSettled([previous, work]).then(() => new Promise(setImmediate))
      return previous.then(() => work)
    })
  }
  replace(globalThis, 'WebSocket', webSocket)
  replace(console, 'warn', () => undefined) // A channel warns when it is closed with failed messages.
  replace(navigator, 'locks', undefined)
  replace(Math, 'random', random.next)
  replace(crypto, 'getRandomValues', (view: Uint8Array) => {
    random.fill(new Uint8Array(view.buffer, view.byteOffset, view.byteLength))
    return view
  })
  replace(AbortSignal, 'timeout', (ms: number) => {
    const controller = new AbortController()
    setTimeout(() => controller.abort(new DOMException('timed out', 'TimeoutError')), ms)
    return controller.signal
  })
  keepOrder(Blob.prototype, 'arrayBuffer')
  for (const name of ['importKey', 'encrypt', 'decrypt', 'digest']) {
    keepOrder(crypto.subtle, name)
  }
  return () => {
    for (const restore of restores) {
      restore()
    }
  }
}
