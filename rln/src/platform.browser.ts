import type { Change, CounterStore } from './counter.ts'
import type { ProvingWorker, WorkerAnswer } from './engine.ts'

/** Not the name of the package alone, which an app might give to its storage and then delete. */
const DATABASE = 'waku-light-rln/message-ids'
const STORE = 'counters'

export function toUrl(location: string): URL {
  return new URL(location, typeof document === 'undefined' ? self.location.href : document.baseURI)
}

export function startWorker(onAnswer: (answer: WorkerAnswer) => void): ProvingWorker {
  // Bundlers find the worker by this exact form.
  const worker = new Worker(new URL('./worker.browser.js', import.meta.url), { type: 'module' })
  worker.onmessage = ({ data }: MessageEvent<WorkerAnswer>) => onAnswer(data)
  worker.onerror = ({ message }) =>
    onAnswer({
      code: 'ERR_RLN_WORKER',
      message: `the worker failed: ${message || 'its script could not be loaded'}`
    })
  return worker
}

/** A frozen page gets no results from IndexedDB, so its transaction would block all tabs. It starts again when the page resumes. */
export function createCounterStore(): CounterStore {
  const page = globalThis.document as Document | undefined
  return async (key, change) => {
    for (;;) {
      const frozen = new AbortController()
      const onFreeze = (): void => frozen.abort()
      page?.addEventListener('freeze', onFreeze)
      try {
        return await changeRecord(key, change, frozen.signal)
      } catch (error) {
        if (!frozen.signal.aborted) {
          throw error
        }
      } finally {
        page?.removeEventListener('freeze', onFreeze)
      }
    }
  }
}

/** Each change opens the database again, so there is no connection for the browser to drop. */
async function changeRecord<T>(key: string, change: Change<T>, signal: AbortSignal): Promise<T> {
  const opening = indexedDB.open(DATABASE, 1)
  opening.onupgradeneeded = () => opening.result.createObjectStore(STORE)
  const database = await resultOf(opening)
  try {
    signal.throwIfAborted()
    const transaction = database.transaction(STORE, 'readwrite', { durability: 'strict' })
    signal.addEventListener('abort', () => {
      try {
        transaction.abort()
      } catch {
        // It is being committed, for which it does not need the page.
      }
    })
    const store = transaction.objectStore(STORE)
    const saved = (await resultOf(store.get(key))) as string | undefined
    const [text, result] = change(saved)
    if (text !== saved) {
      store.put(text, key)
    }
    await new Promise((resolve, reject) => {
      transaction.oncomplete = resolve
      transaction.onabort = () =>
        reject(transaction.error ?? new Error('the IndexedDB transaction was aborted'))
    })
    return result
  } finally {
    database.close()
  }
}

function resultOf<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result)
    request.onerror = () => reject(request.error ?? new Error('the IndexedDB request failed'))
  })
}
