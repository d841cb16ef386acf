import { withSignals } from './deadline.ts'

/** The part of the Web Locks API (`navigator.locks`) that this package uses. */
export interface Locks {
  /** Runs the callback while holding the lock; passes `null` if `ifAvailable` is set and another holder has the lock. */
  request<T>(
    name: string,
    options: { readonly signal?: AbortSignal; readonly ifAvailable?: boolean },
    callback: (lock: unknown) => Promise<T>
  ): Promise<T>
}

interface Holder {
  /** Aborted if the holder is about to release the lock. */
  readonly signal: AbortSignal
  readonly settled: Promise<unknown>
}

/**
 * Runs a callback while holding a lock.
 *
 * @param shouldWait - false: passes `null` to the callback if somebody else holds the lock. A holder whose signal is aborted does
 * not count; the call waits until it has released the lock.
 * @param signal - ends the wait for the lock, and tells others that the callback is about to end
 */
export type WithLock = <T>(
  name: string,
  shouldWait: boolean,
  signal: AbortSignal,
  callback: (lock: unknown) => Promise<T>
) => Promise<T>

/**
 * Creates locks that exclude callers in this page and, with `navigator.locks`, in other tabs.
 *
 * @param shared - `navigator.locks`; undefined where it does not exist
 */
export function createLocks(shared: Locks | undefined): WithLock {
  const held = new Map<string, Holder>()
  return async (name, shouldWait, signal, callback) => {
    const before = held.get(name)
    if (before !== undefined && !shouldWait && !before.signal.aborted) {
      return await callback(null)
    }
    const take = async (): ReturnType<typeof callback> => {
      await withSignals([signal], async () => await before?.settled)
      return await requestLock(
        shared,
        name,
        shouldWait ? { signal } : { ifAvailable: true },
        callback
      )
    }
    const turn = take()
    const holder = { signal, settled: Promise.allSettled([before?.settled, turn]) }
    held.set(name, holder)
    try {
      return await turn
    } finally {
      if (held.get(name) === holder) {
        held.delete(name)
      }
    }
  }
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
