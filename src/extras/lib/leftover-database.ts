// Opening a database creates it, and aborting its first upgrade should undo that. WebKit keeps it with version 0 instead, and its name
// may be that of a user who has logged out. IndexedDB cannot delete on a condition, so a lock keeps all tabs from opening the database
// between the check of its version and its deletion.
import { timeoutSignal } from '../../base/lib/async/clock.ts'
import { withDeadline } from '../../base/lib/async/deadline.ts'
import { resultOf } from './indexed-db.ts'

const LOCK = 'waku-light/database/'
/** A frozen tab can hold up both the lock and the list of databases. */
const PATIENCE_MS = 5_000

/** The requests of this tab that wait for their lock, with the names of their databases. */
const waiting = /* @__PURE__ */ new Map<() => void, string>()

/** Whether a database certainly does not exist. Unlike opening it, this leaves nothing behind. */
export async function isMissing(name: string): Promise<boolean> {
  return (await attempt(async () => (await findVersion(name)) === undefined)) === true
}

/** Deletes a database if it has version 0. Does nothing without Web Locks, and never rejects. */
export async function deleteLeftover(name: string): Promise<void> {
  await attempt(async () => {
    if ((await findVersion(name)) === 0) {
      await navigator.locks.request(
        LOCK + name,
        { signal: timeoutSignal(PATIENCE_MS) },
        async () => {
          if ((await findVersion(name)) === 0) {
            await resultOf(indexedDB.deleteDatabase(name))
          }
        }
      )
    }
  })
}

/** Makes a request for a database while no tab is in {@link deleteLeftover}. */
export async function withSharedLock<T>(name: string, request: () => Promise<T>): Promise<T> {
  const { promise, resolve } = Promise.withResolvers<T>()
  const start = (): void => {
    if (waiting.delete(start)) {
      resolve(request())
    }
  }
  const lock = async (): Promise<void> =>
    await navigator.locks.request(LOCK + name, { mode: 'shared' }, async () => {
      start()
      await promise
    })
  waiting.set(start, name)
  // Either the request has failed, or this page has no locks and so deletes no leftovers.
  lock().catch(start)
  return await promise
}

/** Makes the waiting requests for a database now. Its deletion must not overtake them, and cannot wait, since the page may be closing. */
export function startWaiting(name: string): void {
  waiting.forEach((database, start) => database === name && start())
}

/** Rejects before Firefox 126, which cannot list databases. */
async function findVersion(name: string): Promise<number | undefined> {
  return (await indexedDB.databases()).find((one) => one.name === name)?.version
}

/** Results in undefined if a task fails or takes too long. */
function attempt<T>(task: () => Promise<T>): Promise<T | undefined> {
  return withDeadline('database', {}, PATIENCE_MS, task).catch(() => undefined)
}
