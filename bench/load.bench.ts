// Measures service nodes on PostgreSQL under load, in processes of their own: 5,000 connected clients, of which 2,000 are subscribed to
// one topic, then pushes and pages per second. NODES=3 starts three nodes instead of one. CLIENTS changes the number of clients.
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import { startFleet } from '../scripts/lib/fleet.ts'
import { installPostgres, startPostgres } from '../scripts/lib/postgres.ts'
import { keepResults, printTable, type Row } from './lib/results.ts'
import { runScript } from './lib/run-script.ts'

const NODES = Number(process.env['NODES'] ?? 1)
const CLIENTS = Number(process.env['CLIENTS'] ?? 5_000)
const SUBSCRIBERS = CLIENTS * 0.4
const PROCESSES = 2
const MESSAGES = 20
const PAUSE_MS = 1_000
const TOPIC = '/bench/1/load/bytes'
const NETWORK = { clusterId: 66, shards: [0, 1, 2, 3, 4, 5, 6, 7] }
/** The limits are for clients of many people, and these come from one address. */
const NO_LIMITS = [
  ...['--max-connections', '9999', '--max-connections-per-address', '9999'],
  ...['--filter-max-subscribers', '9999', '--filter-rate-limit', '999999/1s'],
  ...['--light-push-rate-limit', '999999/1s', '--store-rate-limit', '999999/1s']
]

const postgres = await startPostgres(installPostgres())
const nodes = await startFleet(NODES, postgres, NO_LIMITS)
const addresses = nodes.map(({ address }) => address)
const crowd = await measureCrowd()
const { message: rates } = await runScript<Row>('rates-client.js', addresses)
const rows = [{ nodes: NODES, ...crowd, ...rates }]
await Promise.all(nodes.map((node) => node.kill()))
printTable(rows)
keepResults(`load-nodes-${NODES}`, { clients: CLIENTS, subscribers: SUBSCRIBERS }, rows)
await postgres.stop()

async function measureCrowd(): Promise<Row> {
  const idleMiB = memoryMiB()
  const startedAt = performance.now()
  const args = [CLIENTS, SUBSCRIBERS].map((count) => String(count / PROCESSES))
  const processes = await Promise.all(
    Array.from({ length: PROCESSES }, () =>
      runScript('crowd-client.js', [...args, TOPIC, ...addresses])
    )
  )
  const seconds = (performance.now() - startedAt) / 1_000
  const writer = await createLightNode({
    serviceNodes: addresses.slice(0, 1),
    network: NETWORK,
    allowPrivateAddresses: true
  })
  const lightPush = new LightPushClient(writer)
  const memoryKiB = ((memoryMiB() - idleMiB) * 1024) / CLIENTS
  // On another topic, so that the first message does not pay for the writer's connection.
  await lightPush.push({ contentTopic: '/bench/1/warm/bytes', payload: new Uint8Array(1) })
  await sleep(PAUSE_MS)
  const costsMs: number[] = []
  for (let count = 0; count < MESSAGES; count++) {
    const beforeMs = cpuMs()
    const payload = new Uint8Array(300)
    new DataView(payload.buffer).setFloat64(0, performance.timeOrigin + performance.now())
    await Promise.all([lightPush.push({ contentTopic: TOPIC, payload }), sleep(PAUSE_MS)])
    costsMs.push(cpuMs() - beforeMs)
  }
  const [firstMessageCpuMs, ...laterMs] = costsMs
  const delays: number[] = []
  for (const { child } of processes) {
    const answer = new Promise<number[]>((resolve) => child.once('message', resolve))
    child.send('report')
    delays.push(...(await answer))
    child.kill()
  }
  await writer.close()
  delays.sort((a, b) => a - b)
  return {
    connectedPerSecond: CLIENTS / seconds,
    nodeMemoryPerClientKiB: memoryKiB,
    delivered: delays.length / (SUBSCRIBERS * MESSAGES),
    firstMessageCpuMs,
    laterMessageCpuMs: laterMs.sort((a, b) => a - b)[laterMs.length >> 1],
    delayMedianMs: delays[Math.floor(delays.length * 0.5)],
    delayP99Ms: delays[Math.floor(delays.length * 0.99)]
  }
}

/** The CPU time that the main threads of all nodes have used. Linux only. */
function cpuMs(): number {
  const times = nodes.map(({ pid }) => {
    const [user, system] = readFileSync(`/proc/${pid}/task/${pid}/stat`, 'utf8')
      .split(' ')
      .slice(13)
    return (Number(user) + Number(system)) * 10
  })
  return times.reduce((sum, time) => sum + time)
}

/** Memory of all nodes. Linux only. */
function memoryMiB(): number {
  const sizes = nodes.map(({ pid }) => {
    const status = readFileSync(`/proc/${pid}/status`, 'utf8')
    return Number(/VmRSS:\s+(\d+) kB/.exec(status)?.[1]) / 1024
  })
  return sizes.reduce((sum, size) => sum + size)
}
