// Measures the CPU time of LightPushClient and StoreClient on the main thread of Chromium, beside @waku/sdk at the same service node.
// Each run gives each client a new browser, and they take turns, so that both meet the same load. RUNS=9 takes more runs.
import { serveTestPage } from '../test/helpers/test-page.ts'
import { keepResults, medians, packageVersion, printTable, toRange } from './lib/results.ts'
import { runScript } from './lib/run-script.ts'
import { type Visitor, withVisitor } from './lib/visitor.ts'

/** The exports of core-page.js. */
declare const page: {
  start(client: string, address: string, contentTopic: string): Promise<void>
  push(count: number): Promise<number>
  read(way: string, count: number): Promise<number>
}

type Times = Record<'ours' | 'sdk' | 'ratio', number>

const RUNS = Number(process.env.RUNS ?? 5)
const TURNS = 5
const HISTORY = 10_000
const TASKS = [
  { task: '`push`, one at a time', way: undefined, count: 100 },
  { task: '`page`, 20 messages each', way: 'older', count: 4_000 },
  { task: '`query`, pages of 100', way: 'hundred', count: HISTORY }
]

const { child, message: address } = await runScript<string>('service-node.ts')
const site = await serveTestPage(new URL('lib/core-page.js', import.meta.url))
try {
  await withClient('waku-light', ({ tab }) => tab.evaluate((count) => page.push(count), HISTORY))
  const runs: Times[][] = []
  while (runs.length < RUNS) {
    runs.push(
      await withClient('waku-light', (ours) => withClient('@waku/sdk', (sdk) => compare(ours, sdk)))
    )
  }
  const rows = TASKS.map(({ task }, index) => {
    const times = runs.flatMap((run) => run[index] ?? [])
    return { task, ...medians(times), range: toRange(times.map(({ ratio }) => ratio)) }
  })
  printTable(rows)
  keepResults('core', { runs: RUNS, payloadBytes: 200 }, rows, {
    '@waku/sdk': packageVersion('test/interop/js-waku/node_modules/@waku/sdk/package.json')
  })
} finally {
  site.close()
  child.kill()
}

function withClient<T>(client: string, use: (visitor: Visitor) => Promise<T>): Promise<T> {
  return withVisitor(async (visitor) => {
    const args = [client, address, '/bench/1/core/bytes'] as const
    await visitor.tab.goto(site.url)
    await visitor.tab.evaluate((given) => page.start(...given), args)
    return await use(visitor)
  })
}

async function compare(ourVisitor: Visitor, sdkVisitor: Visitor): Promise<Times[]> {
  const times: Times[] = []
  for (const task of TASKS) {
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
    ({ way, count }) => (way ? page.read(way, count) : page.push(count)),
    task
  )
  if (handled !== task.count) {
    throw new Error(`the client has handled ${handled} of ${task.count} messages`)
  }
  return (1e3 * ((await visitor.usage()).pageMs - before.pageMs)) / handled
}
