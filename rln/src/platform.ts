// The worker, the files and the counters in Node. Bundlers for the web take platform.browser.ts instead.
import { mkdir } from 'node:fs/promises'
import { homedir } from 'node:os'
import { dirname, extname, join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import type { CounterStore } from './counter.ts'
import type { ProvingWorker, WorkerAnswer } from './engine.ts'
import { messageOf } from './errors.ts'

export function toUrl(location: string): URL {
  return /^(https?|file):/.test(location) ? new URL(location) : pathToFileURL(location)
}

/** The worker keeps the process alive only while it works. */
export function startWorker(onAnswer: (answer: WorkerAnswer) => void): ProvingWorker {
  // Flags of the process, such as --input-type, would keep the worker from starting.
  const worker = new Worker(new URL(`worker${extname(import.meta.url)}`, import.meta.url), {
    execArgv: []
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
    const { DatabaseSync } = await import('node:sqlite')
    await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    const database = new DatabaseSync(path)
    try {
      database.exec(`PRAGMA busy_timeout = 10000; PRAGMA synchronous = EXTRA; PRAGMA fullfsync = ON;
        BEGIN IMMEDIATE;
        CREATE TABLE IF NOT EXISTS counters (key TEXT PRIMARY KEY, value TEXT NOT NULL)`)
      const saved = database.prepare('SELECT value FROM counters WHERE key = ?').get(key)?.[
        'value'
      ] as string | undefined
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
}
