// The service node's `import` command adds a long history beside a running node, while a client pushes to that node.
import { spawn } from 'node:child_process'
import { randomBytes, randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createWriteStream, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { createDatabase, installPostgres, startPostgres } from '../scripts/lib/postgres.ts'
import { CLI } from '../service-node/test/helpers/cli.ts'
import { Resources } from '../service-node/test/helpers/resources.ts'
import { formatDelay, pushUntil, startNode } from './lib/pushed-node.ts'
import { keepResults, printTable, type Row } from './lib/results.ts'

const MESSAGES = Number(process.env.MESSAGES ?? 1_000_000)
const PAYLOAD_BYTES = 200
const IDLE_MS = 15_000
const YEAR_MS = 365 * 86_400_000

const resources = new Resources()
try {
  const postgres = await startPostgres(installPostgres())
  resources.add(() => postgres.stop())
  const rows: Row[] = []
  for (const lines of [MESSAGES / 10, MESSAGES]) {
    const directory = resources.directory()
    const file = join(directory, 'posts.jsonl')
    await pipeline(makeLines(lines), createWriteStream(file))
    const targets = {
      SQLite: join(directory, 'messages.sqlite'),
      PostgreSQL: await createDatabase(postgres)
    }
    for (const [name, database] of Object.entries(targets)) {
      rows.push({ database: name, lines, ...(await measure(file, database)) })
    }
  }
  printTable(rows)
  keepResults('import', { payloadBytes: PAYLOAD_BYTES }, rows)
} finally {
  await resources.release()
}

function* makeLines(count: number): Generator<string> {
  for (let made = 0; made < count; made++) {
    const contentTopic = `/my-app/1/room-${randomInt(100)}/plain`
    const time = new Date(Date.now() - randomInt(YEAR_MS))
    const text = randomBytes(PAYLOAD_BYTES / 2).toString('hex')
    yield `${JSON.stringify({ contentTopic, time, text })}\n`
  }
}

async function measure(file: string, database: string): Promise<Row> {
  const node = await startNode(resources, database)
  const startMs = performance.now()
  const child = spawn(process.execPath, [CLI, 'import', '--database', database, file], {
    stdio: 'ignore'
  })
  const endMs = once(child, 'exit').then(() => performance.now())
  let memoryMb = 0
  const busy = await pushUntil(resources, [node], async () => {
    if (child.exitCode === null) {
      const status = readFileSync(`/proc/${child.pid}/status`, 'utf8')
      memoryMb = Math.max(memoryMb, Number(/VmHWM:\s*(\d+)/.exec(status)?.[1] ?? 0) / 1000)
    }
    return child.exitCode !== null
  })
  if (child.exitCode !== 0) {
    throw new Error('the import has failed')
  }
  const idleEndMs = performance.now() + IDLE_MS
  const idle = await pushUntil(resources, [node], async () => performance.now() > idleEndMs)
  await node.stop()
  const [during = [], usual = []] = [busy.delays[0], idle.delays[0]]
  return {
    seconds: ((await endMs) - startMs) / 1000,
    memoryMb,
    failed: busy.failed,
    median: formatDelay(during, usual, 0.5),
    p99: formatDelay(during, usual, 0.99)
  }
}
