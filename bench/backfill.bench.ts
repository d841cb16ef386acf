// A new service node fetches a long history from its peer, while a client pushes to each of them. Both nodes run the built command.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { createDatabase, installPostgres, startPostgres } from '../scripts/lib/postgres.ts'
import { CLI } from '../service-node/test/helpers/cli.ts'
import { fillHistory } from '../service-node/test/helpers/history.ts'
import { CLUSTER, encodeMessage } from '../service-node/test/helpers/messages.ts'
import { metric } from '../service-node/test/helpers/metric.ts'
import { push } from '../service-node/test/helpers/push.ts'
import { Resources } from '../service-node/test/helpers/resources.ts'
import { keepResults, printTable, type Row } from './lib/results.ts'

const MESSAGES = Number(process.env.MESSAGES ?? 1_000_000)
const PAYLOAD_BYTES = 200
const PUSH_INTERVAL_MS = 50
const IDLE_MS = 15_000
const YEAR_MS = 365 * 86_400_000

type Node = Awaited<ReturnType<typeof startNode>>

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
  const old = await startNode(source)
  const startMs = performance.now()
  const added = await startNode(target, '--peer', old.address)
  const nodes = [old, added]
  const memory: number[][] = []
  const busy = await pushUntil(nodes, async () => {
    const copied = await metric(added, 'waku_backfill_received_total')
    const bytes = await Promise.all(
      nodes.map((one) => metric(one, 'process_resident_memory_bytes'))
    )
    memory[copied < MESSAGES / 5 ? 0 : 1] = bytes.map((one) => one / 1e6)
    return copied >= MESSAGES
  })
  const seconds = (performance.now() - startMs) / 1000
  await Promise.all(nodes.map((node) => node.stop()))

  const alone = [await startNode(source), await startNode(target)]
  const endMs = performance.now() + IDLE_MS
  const idle = await pushUntil(alone, async () => performance.now() > endMs)
  await Promise.all(alone.map((node) => node.stop()))

  const row: Record<string, number | string> = { seconds, failed: busy.failed }
  for (const [index, side] of ['old', 'new'].entries()) {
    row[`${side}Memory`] = memory.map((sizes) => Math.round(sizes[index] ?? 0)).join(', ')
    for (const [name, share] of [
      ['Median', 0.5],
      ['P99', 0.99]
    ] as const) {
      const [during = 0, usual = 0] = [busy, idle].map(({ delays }) =>
        percentile(delays[index] ?? [], share)
      )
      row[side + name] = `${during.toFixed(1)} (${(during / usual).toFixed(1)}×)`
    }
  }
  return row
}

/** Returns how long each push took at each node, and how many failed. */
async function pushUntil(
  nodes: readonly Node[],
  isDone: () => Promise<boolean>
): Promise<{ delays: number[][]; failed: number }> {
  let [isRunning, failed] = [true, 0]
  const pushing = nodes.map(async ({ address }) => {
    const client = await resources.client()
    const delays: number[] = []
    for (; isRunning; await sleep(PUSH_INTERVAL_MS)) {
      const startMs = performance.now()
      const { statusCode } = await push(client, address, encodeMessage())
      delays.push(performance.now() - startMs)
      failed += Number(statusCode !== 200)
    }
    return delays.slice(1) // The first one also connects.
  })
  while (!(await isDone())) {
    await sleep(1000)
  }
  isRunning = false
  return { delays: await Promise.all(pushing), failed }
}

async function startNode(
  database: string,
  ...flags: string[]
): Promise<{ address: string; adminUrl: string; stop(): Promise<unknown> }> {
  const usual = `--cluster-id ${CLUSTER} --standalone --admin-port 0`.split(' ')
  const child = spawn(process.execPath, [
    '--no-warnings',
    CLI,
    ...usual,
    '--database',
    database,
    ...flags
  ])
  resources.add(() => child.kill())
  const { promise, resolve, reject } = Promise.withResolvers<{
    multiaddrs: [string]
    adminUrl: string
  }>()
  createInterface(child.stderr).on('line', (line) => {
    if (line.includes('node started')) {
      resolve(JSON.parse(line) as Awaited<typeof promise>)
    }
  })
  const exited = once(child, 'exit').then(() => reject(new Error('the node did not start')))
  const { multiaddrs, adminUrl } = await promise
  const stop = (): Promise<unknown> => {
    child.kill()
    return exited
  }
  return { address: multiaddrs[0], adminUrl, stop }
}

function percentile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length * share)] ?? 0
}
