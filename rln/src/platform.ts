// The worker, the files and the counters in Node. Bundlers for the web take platform.browser.ts instead.
import { mkdir } from 'node:fs/promises'
import { homedir } from 'node:os'
import { dirname, extname, join, resolve } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { setTimeout } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import type { Change, CounterStore } from './counter.ts'
import type { ProvingWorker, WorkerAnswer } from './engine.ts'
import { messageOf } from './errors.ts'

const SQLITE_BUSY = 5
const LOCK_PAUSE_MS = 20
const MAX_LOCK_ATTEMPTS = 1_500

export function toUrl(location: string): URL {
  return /^(https?|file):/.test(location) ? new URL(location) : pathToFileURL(location)
}

/** The worker keeps the process alive only while it works. */
export function startWorker(onAnswer: (answer: WorkerAnswer) => void): ProvingWorker {
  // Flags of the process, such as --input-type, would keep the worker from starting.
  const worker = new Worker(new URL(`worker${extname(import.meta.url)}`, import.meta.url), {
    execArgv: [],
    resourceLimits: { maxYoungGenerationSizeMb: 4 } // Otherwise the garbage of each witness grows it.
  })
  worker.on('message', (answer: WorkerAnswer) => {
    if ('proof' in answer) {
      worker.unref()
    }
    onAnswer(answer)
  })
  worker.on('error', (error) =>
    onAnswer({ code: 'ERR_RLN_WORKER', message: `the worker failed: ${messageOf(error)}` })
  )
  return {
    postMessage(request) {
      worker.ref()
      worker.postMessage(request)
    },
    terminate: () => worker.terminate()
  }
}

/** SQLite locks the file, and the system frees the lock of a killed process. Each change opens the file again, to notice its deletion. */
export function createCounterStore(
  file: string = join(homedir(), '.waku-light-rln', 'counters.sqlite')
): CounterStore {
  const path = resolve(file)
  return async (key, change) => {
    const sqlite = await import('node:sqlite')
    await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    for (let attempts = 1; ; attempts++) {
      try {
        return changeAndClose(new sqlite.DatabaseSync(path), key, change)
      } catch (cause) {
        const isBusy =
          (cause as { errcode?: number }).errcode === SQLITE_BUSY ||
          messageOf(cause) === 'database is locked' // Deno gives no `errcode` here.
        if (!isBusy || attempts === MAX_LOCK_ATTEMPTS) {
          throw new Error(`${path}: ${messageOf(cause)}`, { cause })
        }
      }
      await setTimeout(LOCK_PAUSE_MS) // SQLite's own waiting would block the process.
    }
  }
}

function changeAndClose<T>(database: DatabaseSync, key: string, change: Change<T>): T {
  try {
    database.exec(`PRAGMA synchronous = EXTRA; PRAGMA fullfsync = ON;
      BEGIN EXCLUSIVE;
      CREATE TABLE IF NOT EXISTS counters (key TEXT PRIMARY KEY, value TEXT NOT NULL)`)
    const row = database.prepare('SELECT value FROM counters WHERE key = ?').get(key)
    const saved = row?.['value'] as string | undefined
    const [text, result] = change(saved)
    if (text !== saved) {
      database.prepare('REPLACE INTO counters VALUES (?, ?)').run(key, text)
    }
    database.exec('COMMIT')
    return result
  } finally {
    database.close()
  }
}
