// Measures how the cost of reading a message depends on the size of the history: 1,000 to 100,000
// messages of 300 bytes, and 1,000,000 with MILLION=1. Reports the node's share separately: its CPU
// time, and the time of a client that reads the same pages without decoding them. Node and client
// run in separate processes, which are new for each size.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Growth } from './lib/growth-client.ts'
import { keepResults, printTable } from './lib/results.ts'
import { runScript } from './lib/run-script.ts'

const CONTENT_TOPIC = '/bench/1/growth/bytes'

const counts = (process.env['COUNTS'] ?? '1000,10000,100000').split(',').map(Number)
if (process.env['MILLION'] !== undefined) {
  counts.push(1_000_000)
}

const inLib = (name: string): string => fileURLToPath(new URL(`lib/${name}`, import.meta.url))
const folder = mkdtempSync(join(tmpdir(), 'waku-light-growth-'))
try {
  const rows = []
  for (const count of counts) {
    const args = [join(folder, `${count}.db`), String(count), CONTENT_TOPIC]
    execFileSync(process.execPath, [...process.execArgv, inLib('fill-archive.ts'), ...args])
    const options = { execArgv: ['--expose-gc'] }
    const { message: growth } = await runScript<Growth>('growth-client.ts', args, options)
    rows.push({ stored: count, ...growth })
    rmSync(args[0] as string, { force: true })
  }
  printTable(rows)
  keepResults('growth', { payloadBytes: 300, pageLimit: 100 }, rows)
} finally {
  rmSync(folder, { recursive: true, force: true })
}
