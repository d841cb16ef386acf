// Measures the CPU time of LightPushClient and StoreClient on the main thread of Chromium, beside @waku/sdk at the same service node.
// Each run gives each client a new browser, and they take turns, so that both meet the same load. RUNS=9 takes more runs.
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { toPubsubTopic } from 'waku-light/message'
import { encodeWakuMessage } from 'waku-light/wire'
import { toArchivedMessage } from '../service-node/src/archive/archived-message.ts'
import { SqliteArchive } from '../service-node/src/archive/sqlite-archive.ts'
import { serveBuiltPage } from '../test/helpers/test-page.ts'
import { keepResults, medians, packageVersion, printTable, toRange } from './lib/results.ts'
import { runScript } from './lib/run-script.ts'
import { type Visitor, withVisitor } from './lib/visitor.ts'

/** The exports of core-page.js. */
declare const page: {
  start(client: string, address: string, contentTopic: string): Promise<void>
  push(count: number, bytes: number): Promise<number>
  read(way: string, count: number): Promise<number>
}

type Times = Record<'ours' | 'sdk' | 'ratio', number>

const RUNS = Number(process.env.RUNS ?? 5)
const TURNS = 5
/** Each size has a topic of its own, whose history is spread over the last ten hours. */
const HISTORIES = [
  { size: '200 bytes', bytes: 200, count: 10_000 },
  { size: '10 kB', bytes: 10_000, count: 1_000 },
  { size: '100 kB', bytes: 100_000, count: 500 }
]
const HISTORY_NS = 10n * 3_600_000_000_000n
/** `share` is how much of the history a task reads. */
const WAYS = [
  { task: '`page`, scrolling back', way: 'older', share: 0.4, maxBytes: Infinity },
  { task: 'the same with `text()`', way: 'olderText', share: 0.4, maxBytes: 10_000 },
  { task: '`page`, only the newest', way: 'newest', share: 0.2, maxBytes: 10_000 },
  { task: '`query`, pages of 100', way: 'hundred', share: 1, maxBytes: Infinity }
]
const TASKS = [
  ...HISTORIES.flatMap(({ size, bytes, count }) =>
    WAYS.filter(({ maxBytes }) => bytes <= maxBytes).map(({ task, way, share }) => ({
      task,
      size,
      bytes,
      way,
      count: share * count,
      topic: toTopic(bytes)
    }))
  ),
  {
    task: '`push`, one at a time',
    size: '200 bytes',
    bytes: 200,
    way: undefined,
    count: 100,
    topic: toTopic(0)
  }
]

const folder = mkdtempSync(join(tmpdir(), 'waku-light-core-'))
const database = join(folder, 'archive.db')
await fillArchive(database)
const { child, message: address } = await runScript<string>('service-node.ts', [database])
const site = await serveBuiltPage(new URL('lib/core-page.js', import.meta.url))
try {
  const runs: Times[][] = Array.from({ length: RUNS }, () => [])
  for (const topic of new Set(TASKS.map((task) => task.topic))) {
    for (const run of runs) {
      const times = await withClient('waku-light', topic, (ours) =>
        withClient('@waku/sdk', topic, (sdk) => compare(ours, sdk, topic))
      )
      run.push(...times)
    }
  }
  const rows = TASKS.map(({ task, size }, index) => {
    const times = runs.flatMap((run) => run[index] ?? [])
    return { task, size, ...medians(times), range: toRange(times.map(({ ratio }) => ratio)) }
  })
  printTable(rows)
  keepResults('core', { runs: RUNS }, rows, {
    '@waku/sdk': packageVersion('test/interop/js-waku/node_modules/@waku/sdk/package.json')
  })
} finally {
  site.close()
  child.kill()
  await once(child, 'exit')
  rmSync(folder, { recursive: true })
}

function toTopic(bytes: number): string {
  return `/bench/1/core${bytes}/plain`
}

/** Writes to the node's file, since a node refuses a push with an old timestamp. */
async function fillArchive(database: string): Promise<void> {
  const now = BigInt(Date.now()) * 1_000_000n
  const retention = { maxAgeMs: 24 * 3_600_000, maxCount: 100_000 }
  const archive = new SqliteArchive({ database, retention, now: () => now })
  const network = { clusterId: 66, shards: [0, 1, 2, 3, 4, 5, 6, 7] }
  for (const { bytes, count } of HISTORIES) {
    const contentTopic = toTopic(bytes)
    const pubsubTopic = toPubsubTopic(contentTopic, network)
    const messages = Array.from({ length: count }, (_, index) => {
      const payload = new TextEncoder().encode(randomBytes(bytes / 2).toString('hex'))
      const timestamp = now - (HISTORY_NS * BigInt(index)) / BigInt(count)
      const message = { contentTopic, payload, timestamp }
      return toArchivedMessage(pubsubTopic, message, encodeWakuMessage(message), now)
    })
    await archive.insertAll(messages)
  }
  archive.close()
}

function withClient<T>(
  client: string,
  topic: string,
  use: (visitor: Visitor) => Promise<T>
): Promise<T> {
  return withVisitor(async (visitor) => {
    const args = [client, address, topic] as const
    await visitor.tab.goto(site.url)
    await visitor.tab.evaluate((given) => page.start(...given), args)
    return await use(visitor)
  })
}

async function compare(ourVisitor: Visitor, sdkVisitor: Visitor, topic: string): Promise<Times[]> {
  const times: Times[] = []
  for (const task of TASKS.filter((one) => one.topic === topic)) {
    await measure(ourVisitor, task) // to warm up
    await measure(sdkVisitor, task)
    let [ours, sdk] = [0, 0]
    for (let turn = 0; turn < TURNS; turn++) {
      ours += (await measure(ourVisitor, task)) / TURNS
      sdk += (await measure(sdkVisitor, task)) / TURNS
    }
    times.push({ ours, sdk, ratio: ours / sdk })
  }
  return times
}

/** Returns the CPU time for each message, in microseconds. */
async function measure(visitor: Visitor, task: (typeof TASKS)[number]): Promise<number> {
  const before = await visitor.usage()
  const handled = await visitor.tab.evaluate(
    ({ way, count, bytes }) => (way ? page.read(way, count) : page.push(count, bytes)),
    task
  )
  if (handled !== task.count) {
    throw new Error(`the client has handled ${handled} of ${task.count} messages`)
  }
  return (1e3 * ((await visitor.usage()).pageMs - before.pageMs)) / handled
}
