// Measures the CPU time of LightPushClient and StoreClient on the main thread of Chromium, beside @waku/sdk at the same service node.
// Each run gives each client a new browser, and they take turns, so that both meet the same load. RUNS=9 takes more runs.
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
/** Each size has a topic of its own. `query` reads all of its history, and `page` two fifths. */
const SIZES = [
  { size: '200 bytes', bytes: 200, history: 10_000, pushes: 100 },
  { size: '10 kB', bytes: 10_000, history: 1_000, pushes: 0 },
  { size: '100 kB', bytes: 100_000, history: 500, pushes: 0 }
]
const TASKS = SIZES.flatMap(({ size, bytes, history, pushes }) => [
  { task: '`push`, one at a time', size, bytes, way: undefined, count: pushes },
  { task: '`page`, 20 messages each', size, bytes, way: 'older', count: 0.4 * history },
  { task: '`query`, pages of 100', size, bytes, way: 'hundred', count: history }
]).filter(({ count }) => count > 0)

const { child, message: address } = await runScript<string>('service-node.ts')
const site = await serveBuiltPage(new URL('lib/core-page.js', import.meta.url))
try {
  const runs: Times[][] = Array.from({ length: RUNS }, () => [])
  for (const { bytes, history } of SIZES) {
    await withClient('waku-light', bytes, ({ tab }) =>
      tab.evaluate((given) => page.push(...given), [history, bytes] as const)
    )
    for (const run of runs) {
      const times = await withClient('waku-light', bytes, (ours) =>
        withClient('@waku/sdk', bytes, (sdk) => compare(ours, sdk, bytes))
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
}

function withClient<T>(
  client: string,
  bytes: number,
  use: (visitor: Visitor) => Promise<T>
): Promise<T> {
  return withVisitor(async (visitor) => {
    const args = [client, address, `/bench/1/core${bytes}/bytes`] as const
    await visitor.tab.goto(site.url)
    await visitor.tab.evaluate((given) => page.start(...given), args)
    return await use(visitor)
  })
}

async function compare(ourVisitor: Visitor, sdkVisitor: Visitor, bytes: number): Promise<Times[]> {
  const times: Times[] = []
  for (const task of TASKS.filter((one) => one.bytes === bytes)) {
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
