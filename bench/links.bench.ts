// Measures time and bytes over the links of phones, beside `@waku/sdk` and beside the time that the payloads alone need on the link.
// Clients have their default options, and their time includes connecting. Each run has its own link and its own model of
// logos-delivery, without rate limits. The runs mostly wait for their links, so they all run at once.
import type { ChildProcess } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { toPubsubTopic } from 'waku-light/message'
import { ReferenceNode } from '../service-node/test/reference-node/reference-node.ts'
import { SlowLink } from '../test/helpers/slow-link.ts'
import { keepResults, packageVersion, printTable, type Row } from './lib/results.ts'
import { runScript } from './lib/run-script.ts'

interface Case {
  readonly task: keyof typeof TASKS
  readonly count: number
  readonly payloadBytes: number
  readonly kbitPerSecond: number
  /** The bandwidth changes when this many bytes have come down the link. */
  readonly change?: { readonly afterBytes: number; readonly kbitPerSecond: number }
}

interface Outcome {
  readonly ms?: number
  readonly failure?: string
}

const ROUND_TRIP_MS = 300
/** A run that takes longer has failed. */
const MAX_RUN_MS = 90_000
/** The pause between the starts of two runs, so that their handshakes do not compete for the CPU. */
const START_GAP_MS = 300
const NETWORK = { clusterId: 66, shards: [0, 1, 2, 3, 4, 5, 6, 7] }
const CONTENT_TOPIC = '/bench/1/links/bytes'

const TASKS = { history: 'read', channel: 'open a channel on', publish: 'publish' }

const HISTORIES = [
  { count: 50, payloadBytes: 2_500, kbitPerSecond: 50 },
  { count: 50, payloadBytes: 20_000, kbitPerSecond: 400 },
  { count: 50, payloadBytes: 80_000, kbitPerSecond: 1_600 },
  {
    count: 50,
    payloadBytes: 32_000,
    kbitPerSecond: 1_600,
    change: { afterBytes: 800_000, kbitPerSecond: 400 }
  }
]

/** Messages are published at once. They need 16 s, which is within the 20 s that stores allow. */
const CASES: readonly Case[] = [
  ...HISTORIES.map((history) => ({ task: 'history' as const, ...history })),
  ...HISTORIES.map((history) => ({ task: 'channel' as const, ...history })),
  { task: 'publish', count: 1, payloadBytes: 100_000, kbitPerSecond: 50 },
  { task: 'publish', count: 8, payloadBytes: 100_000, kbitPerSecond: 400 },
  { task: 'publish', count: 32, payloadBytes: 100_000, kbitPerSecond: 1_600 }
]

const sdkVersion = packageVersion('test/interop/js-waku/node_modules/@waku/sdk/package.json')
const clients = new Map<string, ChildProcess>()
for (const client of ['waku-light', ...(sdkVersion === undefined ? [] : ['@waku/sdk'])]) {
  clients.set(client, (await runScript('links-client.js', [client])).child.setMaxListeners(0))
}
const runs = CASES.flatMap((one) =>
  [...clients]
    .filter(([client]) => one.task !== 'channel' || client === 'waku-light')
    .map(([client, child]) => ({ one, client, child }))
)
const rows = await Promise.all(
  runs.map(async ({ one, client, child }, id) => {
    await delay(id * START_GAP_MS)
    return await measure(one, client, child, id)
  })
)
for (const child of clients.values()) {
  child.kill()
}
printTable(rows)
const conditions = { roundTripMs: ROUND_TRIP_MS, maxRunMs: MAX_RUN_MS }
keepResults('links', conditions, rows, { '@waku/sdk': sdkVersion })

async function measure(one: Case, client: string, child: ChildProcess, id: number): Promise<Row> {
  const { task, count, payloadBytes, kbitPerSecond, change } = one
  const node = await startNode(one)
  const link = new SlowLink({ kbitPerSecond, roundTripMs: ROUND_TRIP_MS })
  const changing = setInterval(() => {
    if (change !== undefined && link.bytes.down >= change.afterBytes) {
      link.kbitPerSecond = change.kbitPerSecond
    }
  }, 10)
  const address = await link.relay(node.address)
  const job = { ...one, id, address, contentTopic: CONTENT_TOPIC, network: NETWORK }
  const outcome = await runJob(child, job)
  const bytes = link.bytes.up + link.bytes.down
  clearInterval(changing)
  await link.close()
  await node.stop()

  const stored = new Set(node.archive.rows.map(({ digest }) => digest)).size
  const failure = outcome.failure ?? (stored < count ? `stored ${stored} of ${count}` : undefined)
  const seconds = failure === undefined ? (outcome.ms ?? 0) / 1_000 : undefined
  const limitSeconds = toLimitSeconds(one)
  return {
    case: `${TASKS[task]} ${count} × ${payloadBytes / 1_000} kB`,
    kbitPerSecond: [one, ...(change === undefined ? [] : [change])]
      .map((speed) => speed.kbitPerSecond.toLocaleString('en'))
      .join(', then '),
    client,
    limitSeconds,
    seconds,
    timesLimit: seconds && seconds / limitSeconds,
    kB: bytes / 1_000,
    timesPayload: bytes / (count * payloadBytes),
    result: failure === undefined ? 'done' : `failed: ${failure}`
  }
}

async function startNode({ task, count, payloadBytes }: Case): Promise<ReferenceNode> {
  const node = await ReferenceNode.start({ ...NETWORK, limits: { pushesPerSecond: Infinity } })
  for (let age = task === 'publish' ? 0 : count; age > 0; age--) {
    const timestamp = node.timeBefore(age * 60_000)
    const message = { contentTopic: CONTENT_TOPIC, payload: randomBytes(payloadBytes), timestamp }
    node.archive.add(message, toPubsubTopic(CONTENT_TOPIC, NETWORK))
  }
  return node
}

async function runJob(child: ChildProcess, job: { readonly id: number }): Promise<Outcome> {
  const { promise, resolve } = Promise.withResolvers<Outcome>()
  const timer = setTimeout(resolve, MAX_RUN_MS, { failure: `over ${MAX_RUN_MS / 1_000} s` })
  const onEnd = (): void => resolve({ failure: 'its process ended' })
  child.on('exit', onEnd).on('message', (answer: Outcome & { id: number }) => {
    if (answer.id === job.id) {
      resolve(answer)
    }
  })
  child.send(job, (error) => error && onEnd())
  return await promise.finally(() => clearTimeout(timer))
}

/** The time that the payloads alone need on the link. */
function toLimitSeconds({ count, payloadBytes, kbitPerSecond, change }: Case): number {
  const seconds = (bytes: number, kbit: number): number => (bytes * 8) / (kbit * 1_000)
  const bytes = count * payloadBytes
  return change === undefined
    ? seconds(bytes, kbitPerSecond)
    : seconds(change.afterBytes, kbitPerSecond) +
        seconds(bytes - change.afterBytes, change.kbitPerSecond)
}
