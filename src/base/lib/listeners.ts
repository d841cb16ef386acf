/** A list of event listeners. A function that was added twice is called twice. */
export class Listeners<Event> {
  readonly #all = new Set<(event: Event) => void>()

  /** The number of listeners. */
  get size(): number {
    return this.#all.size
  }

  /** Adds a listener. Returns a function that removes it. */
  add(listener: (event: Event) => void): () => void {
    const own = (event: Event): void => listener(event)
    this.#all.add(own)
    return () => {
      this.#all.delete(own)
    }
  }

  /** Calls all listeners. See {@link report}. */
  emit(event: Event): void {
    for (const listener of this.#all) {
      report(listener, event)
    }
  }

  /** Removes all listeners. */
  clear(): void {
    this.#all.clear()
  }
}

/** Calls a listener. Logs its errors to the console, because a bug in the app must not break this package. */
export function report<Event>(listener: ((event: Event) => void) | undefined, event: Event): void {
  try {
    listener?.(event)
  } catch (error) {
    printError(error)
  }
}

/** Like {@link report}, for a listener that may be asynchronous. An unhandled rejection would end a Node.js process. */
export function reportAsync(call: () => unknown): void {
  new Promise((resolve) => resolve(call())).catch(printError)
}

function printError(error: unknown): void {
  console.error(error) // eslint-disable-line no-console -- otherwise nobody would notice the error
}

/**
 * Calls a listener when the browser is online again or the page becomes visible: timers and connections may have been suspended
 * before. Outside of a page it is never called.
 *
 * @param signal - removes the listener
 */
export function onOnline(listener: () => void, signal: AbortSignal): void {
  const { document } = globalThis
  globalThis.addEventListener?.('online', () => listener(), { signal })
  document?.addEventListener(
    'visibilitychange',
    () => {
      if (document.visibilityState === 'visible') {
        listener()
      }
    },
    { signal }
  )
}

/** True if the browser reports that it has no network. */
export function isOffline(): boolean {
  return globalThis.navigator?.onLine === false
}

/** True in a page that the user cannot see. Its timers may be throttled. */
export function isHidden(): boolean {
  return globalThis.document?.visibilityState === 'hidden'
}
