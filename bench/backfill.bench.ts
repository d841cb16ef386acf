// A new service node fetches a long history from its peer, while a client pushes to each of them. Both nodes run the built command.
import { join } from 'node:path'
import { createDatabase, installPostgres, startPostgres } from '../scripts/lib/postgres.ts'
import { fillHistory } from '../service-node/test/helpers/history.ts'
import { metric } from '../service-node/test/helpers/metric.ts'
import { Resources } from '../service-node/test/helpers/resources.ts'
import { formatDelay, pushUntil, startNode } from './lib/pushed-node.ts'
import { keepResults, printTable, type Row } from './lib/results.ts'

const MESSAGES = Number(process.env.MESSAGES ?? 1_000_000)
const PAYLOAD_BYTES = 200
const IDLE_MS = 15_000
const YEAR_MS = 365 * 86_400_000

const resources = new Resources()
try {
  const file = join(resources.directory(), 'old.sqlite')
  await fillHistory(file, MESSAGES, { spanMs: YEAR_MS, payloadBytes: PAYLOAD_BYTES })
  const postgres = await startPostgres(installPostgres())
  resources.add(() => postgres.stop())
  const targets = {
    SQLite: join(resources.directory(), 'new.sqlite'),
    PostgreSQL: await createDatabase(postgres)
  }
  const rows: Row[] = []
  for (const [name, database] of Object.entries(targets)) {
    rows.push({ database: name, ...(await measure(file, database)) })
  }
  printTable(rows)
  keepResults('backfill', { messages: MESSAGES, payloadBytes: PAYLOAD_BYTES }, rows)
} finally {
  await resources.release()
}

async function measure(source: string, target: string): Promise<Row> {
  const old = await startNode(resources, source)
  const startMs = performance.now()
  const added = await startNode(resources, target, '--peer', old.address)
  const nodes = [old, added]
  const memory: number[][] = []
  const busy = await pushUntil(resources, nodes, async () => {
    const copied = await metric(added, 'waku_backfill_received_total')
    const bytes = await Promise.all(
      nodes.map((one) => metric(one, 'process_resident_memory_bytes'))
    )
    memory[copied < MESSAGES / 5 ? 0 : 1] = bytes.map((one) => one / 1e6)
    return copied >= MESSAGES
  })
  const seconds = (performance.now() - startMs) / 1000
  await Promise.all(nodes.map((node) => node.stop()))

  const alone = [await startNode(resources, source), await startNode(resources, target)]
  const endMs = performance.now() + IDLE_MS
  const idle = await pushUntil(resources, alone, async () => performance.now() > endMs)
  await Promise.all(alone.map((node) => node.stop()))

  const row: Record<string, number | string> = { seconds, failed: busy.failed }
  for (const [index, side] of ['old', 'new'].entries()) {
    row[`${side}Memory`] = memory.map((sizes) => Math.round(sizes[index] ?? 0)).join(', ')
    for (const [name, share] of [
      ['Median', 0.5],
      ['P99', 0.99]
    ] as const) {
      row[side + name] = formatDelay(busy.delays[index] ?? [], idle.delays[index] ?? [], share)
    }
  }
  return row
}
