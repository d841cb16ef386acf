import { after } from '../../base/lib/async/clock.ts'
import { delay } from '../../base/lib/async/deadline.ts'
import { assertPlatform } from '../../base/lib/platform.ts'
import { hasErrorCode, StorageError, TimeoutError } from '../../errors.ts'
import { watchDeletion } from './deletion-notice.ts'
import { FreezeGuard } from './freeze-guard.ts'
import { abort, resultOf, toStorageError } from './indexed-db.ts'
import { deleteLeftover, isMissing, startWaiting, withSharedLock } from './leftover-database.ts'

/** How long to wait for a database that another tab blocks, in milliseconds. */
const OPEN_TIMEOUT_MS = 10_000
const FIRST_REOPEN_MS = 100

/**
 * How a database was lost: a script `deleted` it, a newer version of the app `upgraded` it, or the
 * user or the browser `cleared` it.
 */
export type Loss = 'deleted' | 'upgraded' | 'cleared'

/** Options for opening an IndexedDB {@link Database}. */
export interface DatabaseOptions {
  readonly version: number
  /**
   * Creates the object stores, or migrates them from `oldVersion`, which is 0 for a new database.
   * The callback may only await requests that belong to the upgrade transaction. If it fails or the
   * tab is killed, the database is left unchanged.
   */
  readonly upgrade: (open: IDBOpenDBRequest, oldVersion: number) => unknown
  /**
   * The timeout for opening the database, in milliseconds. It doesn't apply to migrations.
   *
   * @default 10000
   */
  readonly timeoutMs?: number | undefined
  /**
   * If true, the database must already exist when it is first opened. If it is missing, it is not
   * created, and every operation rejects with a {@link StorageError} whose `reason` is `lost`.
   */
  readonly shouldExist?: boolean | undefined
  /**
   * The kinds of data loss to recover from by recreating the database, empty. If the database is
   * lost in a way that isn't listed here, every operation rejects.
   */
  readonly survives?: readonly Loss[] | undefined
  readonly onLost?: ((error: StorageError, loss: Loss) => void) | undefined
}

/**
 * An IndexedDB database. Opens when it is first used, and again when the browser has closed it, as iOS does in the background. Never
 * blocks a tab that deletes or upgrades it.
 */
export class Database {
  readonly #name: string
  readonly #options: DatabaseOptions
  readonly #guard = new FreezeGuard()
  #opening: Promise<IDBDatabase> | undefined
  /** If a database that should exist is new, it was cleared. */
  #shouldExist: boolean
  #mayCreate: boolean
  #lost: StorageError | undefined

  constructor(name: string, options: DatabaseOptions) {
    this.#name = name
    this.#options = options
    this.#shouldExist = options.shouldExist === true
    this.#mayCreate = !this.#shouldExist
  }

  /**
   * Runs an operation. Operations start in the order of their calls.
   *
   * @throws a {@link StorageError} or {@link StorageFullError}
   */
  async use<T>(operation: (database: IDBDatabase) => Promise<T>): Promise<T> {
    if (this.#lost !== undefined) {
      throw this.#lost
    }
    this.#opening ??= this.#open()
    const opening = this.#opening
    let database: IDBDatabase | undefined
    try {
      database = await opening
      return await this.#guard.run(() => operation(database as IDBDatabase))
    } catch (cause) {
      const error = toStorageError(cause)
      // Safari loses connections without an event, and then fails with an UnknownError.
      if (this.#opening === opening && (!database || hasErrorCode(error, 'ERR_STORAGE'))) {
        this.#opening = undefined
        database?.close()
      }
      throw this.#lost ?? error
    }
  }

  /** Closes the connection after the running transactions. The next operation opens it again. */
  async close(): Promise<void> {
    const opening = this.#opening
    this.#guard.stop()
    this.#opening = undefined
    this.#shouldExist = false
    await opening?.then((database) => database.close()).catch(() => {})
  }

  async #open(): Promise<IDBDatabase> {
    if (!this.#mayCreate && (await isMissing(this.#name))) {
      throw this.#lose('cleared')
    }
    const database = await connect(this.#name, {
      ...this.#options,
      onDeleted: () => this.#lose('deleted'),
      upgrade: (request, oldVersion) => {
        if (this.#shouldExist && oldVersion === 0) {
          this.#lose('cleared')
        }
        if (this.#lost !== undefined) {
          throw this.#lost
        }
        return this.#options.upgrade(request, oldVersion)
      }
    })
    if (this.#lost !== undefined) {
      database.close() // It may belong to the next login.
      throw this.#lost
    }
    this.#shouldExist = true
    this.#mayCreate = true
    this.#guard.watch(database)
    database.onversionchange = ({ newVersion }) => {
      database.close()
      this.#opening = undefined
      this.#lose(newVersion === null ? 'deleted' : 'upgraded')
    }
    database.onclose = () => {
      this.#opening = undefined
      this.#reopen().catch(() => {})
    }
    return database
  }

  /** Finds out whether the data is gone, without waiting for an operation. Opening fails while the browser is clearing it. */
  async #reopen(): Promise<void> {
    for (let pauseMs = FIRST_REOPEN_MS; pauseMs < OPEN_TIMEOUT_MS; pauseMs *= 2) {
      await delay(pauseMs)
      if (!this.#shouldExist || (await this.use(async () => true).catch(() => false))) {
        return
      }
    }
  }

  #lose(loss: Loss): StorageError {
    const by = loss === 'upgraded' ? ' by another version of the app' : ''
    const error = new StorageError('lost', `the database was ${loss}${by}`)
    this.#shouldExist = false
    if (!this.#mayCreate || !this.#options.survives?.includes(loss)) {
      this.#lost = error
    }
    this.#options.onLost?.(error, loss)
    return error
  }
}

/** Opens a database for one operation. Creates none, and results in undefined if there is none or it is deleted meanwhile. */
export async function visitDatabase<T>(
  name: string,
  schema: Pick<DatabaseOptions, 'version' | 'upgrade'>,
  operation: (database: IDBDatabase) => Promise<T>
): Promise<T | undefined> {
  let isGone = false
  const onLost = (_: StorageError, loss: Loss): void => {
    isGone = loss !== 'upgraded'
  }
  const database = new Database(name, { ...schema, shouldExist: true, onLost })
  try {
    return await database.use(operation)
  } catch (error) {
    if (isGone) {
      return undefined
    }
    throw error
  } finally {
    await database.close()
  }
}

/**
 * Deletes a database. Every {@link Database} that has it open, in any tab, reports it as `deleted`.
 *
 * @throws a {@link StorageError}; if the reason is `blocked`, the browser still deletes it once the
 * other tab lets go
 */
export async function deleteDatabase(name: string): Promise<void> {
  const start = async (): Promise<unknown> => await resultOf(indexedDB.deleteDatabase(name))
  try {
    startWaiting(name)
    await waitFor(start, OPEN_TIMEOUT_MS)
  } catch (error) {
    throw toStorageError(error)
  }
}

async function connect(
  name: string,
  {
    version,
    upgrade,
    onDeleted,
    timeoutMs = OPEN_TIMEOUT_MS
  }: DatabaseOptions & { onDeleted: () => void }
): Promise<IDBDatabase> {
  let failure: unknown
  let isNew = false
  const start = async (stopTimer: () => void): Promise<IDBDatabase> => {
    const request = indexedDB.open(name, version)
    request.onupgradeneeded = async ({ oldVersion }) => {
      stopTimer()
      isNew = oldVersion === 0
      const transaction = request.transaction as IDBTransaction
      // The request only says that it was aborted, also when the disk is full.
      transaction.onabort = () => {
        failure = transaction.error ?? failure
      }
      try {
        if (failure !== undefined) {
          throw toStorageError(failure) // Nobody waits any more, and a logout may have come in between.
        }
        await upgrade(request, oldVersion)
      } catch (error) {
        failure = error
        abort(transaction)
      }
    }
    request.addEventListener('success', () => failure !== undefined && request.result.close())
    return await resultOf(request)
  }
  // This also runs if the request fails after the time limit.
  const cleanUp = async (error: unknown): Promise<never> => {
    if (isNew) {
      await deleteLeftover(name)
    }
    throw error
  }
  try {
    return await waitFor(
      (stopTimer) =>
        watchDeletion(name, onDeleted, () => withSharedLock(name, () => start(stopTimer))).catch(
          cleanUp
        ),
      timeoutMs
    )
  } catch (error) {
    failure ??= error
    throw failure
  }
}

/** Waits for a request to open or delete a database, which other tabs can hold up. */
async function waitFor<T>(
  start: (stopTimer: () => void) => Promise<T>,
  timeoutMs: number
): Promise<T> {
  assertPlatform()
  if (globalThis.indexedDB === undefined) {
    throw new StorageError('unavailable', 'IndexedDB is not available in this environment')
  }
  const { promise: expired, reject } = Promise.withResolvers<never>()
  // There is no `blocked` event if the other tab is frozen, or if an earlier request still waits.
  const expire = (): void =>
    reject(
      new StorageError(
        'blocked',
        'another tab is blocking the database; close or reload that tab',
        {
          cause: new TimeoutError('open', timeoutMs)
        }
      )
    )
  const cancel = after(timeoutMs, expire)
  try {
    return await Promise.race([start(cancel), expired])
  } catch (error) {
    // private windows and sandboxed iframes
    throw error instanceof Error && ['SecurityError', 'InvalidStateError'].includes(error.name)
      ? new StorageError('unavailable', 'access to IndexedDB was denied', { cause: error })
      : error
  } finally {
    cancel()
  }
}
