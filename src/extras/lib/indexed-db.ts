import {
  isWakuLightError,
  StorageError,
  type StorageFailure,
  StorageFullError,
  type WakuLightError
} from '../../errors.ts'

/** Turns a request into a promise. */
export async function resultOf<T>(request: IDBRequest): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>()
  request.onsuccess = () => resolve(request.result as T)
  request.onerror = () => reject(request.error)
  return await promise
}

/** Opens an object store for reading, in a new transaction. */
export function storeOf(database: IDBDatabase, name: string): IDBObjectStore {
  return database.transaction(name).objectStore(name)
}

/**
 * Runs a task in a write transaction and waits for the commit, because a full disk shows only then.
 *
 * @param names - the object stores to pass to `run`
 * @returns the result of `run`
 * @throws the error of the transaction, or else of `run`; nothing was stored then
 */
export async function change<T>(
  database: IDBDatabase,
  names: readonly string[],
  run: (...stores: IDBObjectStore[]) => Promise<T>,
  options?: IDBTransactionOptions
): Promise<T> {
  const transaction = database.transaction(names, 'readwrite', options)
  const { promise: done, resolve, reject } = Promise.withResolvers<void>()
  transaction.oncomplete = () => resolve()
  transaction.onabort = () => reject(transaction.error)
  try {
    const [result] = await Promise.all([
      run(...names.map((name) => transaction.objectStore(name))),
      done
    ])
    return result
  } catch (error) {
    abort(transaction)
    throw transaction.error ?? error
  }
}

/** Undoes a transaction, unless it has ended. */
export function abort(transaction: IDBTransaction): void {
  try {
    transaction.abort()
  } catch {
    // the transaction has already ended
  }
}

/** Converts an error of the platform into one of this package. */
export function toStorageError(error: unknown): WakuLightError {
  if (isWakuLightError(error)) {
    return error
  }
  const { name, message } = error instanceof Error ? error : { name: '', message: String(error) }
  if (name === 'QuotaExceededError') {
    return new StorageFullError({ cause: error })
  }
  // an AbortError comes from the browser: this package never aborts a transaction without another error
  const [reason, problem]: [StorageFailure, string] =
    name === 'VersionError'
      ? ['newer-schema', 'the database was written by a newer version of this package']
      : name === 'AbortError' || name === 'InvalidStateError'
        ? ['lost', 'the database was closed during the call']
        : ['failed', `database error: ${message}`]
  return new StorageError(reason, problem, { cause: error })
}
