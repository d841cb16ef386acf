/** The part of the Web Locks API (`navigator.locks`) that this package uses. */
export interface Locks {
  /** Runs the callback while holding the lock. */
  request<T>(
    name: string,
    options: { readonly mode?: 'shared'; readonly steal?: boolean; readonly signal?: AbortSignal },
    callback: (lock: unknown) => Promise<T>
  ): Promise<T>
}

/** The part of the Web Locks API that tabs use. */
export interface TabLocks extends Locks {
  query(): Promise<{ readonly held?: readonly { readonly name?: string }[] }>
}

/**
 * Calls {@link Locks.request}, or the callback alone where there are no locks: outside of browsers, and in sandboxed iframes,
 * whose storage is not shared.
 */
export async function requestLock<T>(
  shared: Locks | undefined,
  name: string,
  options: Parameters<Locks['request']>[1],
  callback: (lock: unknown) => Promise<T>
): Promise<T> {
  let isTaken = false
  try {
    return shared === undefined
      ? await callback(name)
      : await shared.request(name, options, async (lock) => {
          isTaken = true
          return await callback(lock)
        })
  } catch (error) {
    if (isTaken || (error as Partial<Error> | undefined)?.name !== 'SecurityError') {
      throw error
    }
    return await callback(name)
  }
}

/** Why a request for a lock rejects when another tab has taken the lock over. */
export const LOCK_LOST = 'another tab has taken the lock'

/** Like {@link requestLock}. If another tab takes the lock over, aborts the callback's signal, and waits for the lock again. */
export async function keepLock<T>(
  shared: Locks | undefined,
  name: string,
  signal: AbortSignal,
  callback: (signal: AbortSignal) => Promise<T>
): Promise<T> {
  for (;;) {
    const lost = new AbortController()
    try {
      return await requestLock(shared, name, { signal }, () =>
        callback(AbortSignal.any([signal, lost.signal]))
      )
    } catch (error) {
      if (error !== LOCK_LOST) {
        throw error
      }
      lost.abort()
    }
  }
}
