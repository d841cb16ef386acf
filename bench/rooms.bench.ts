// Times pages, queries, feeds and posts in Chromium, with one service node and with two, beside the last release. RUNS=1 is shorter.
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { serveAppPage, type TestPage } from '../test/helpers/test-page.ts'
import { NETWORK, TOPIC } from './lib/chat.ts'
import { buildRelease } from './lib/release.ts'
import { keepResults, medians, packageVersion, printTable, type Row } from './lib/results.ts'
import { type Room, withRoom } from './lib/room.ts'
import { type Visitor, withVisitor } from './lib/visitor.ts'

/** The exports of rooms-client.js. */
declare const page: { run(task: string, room: object): Promise<number> }

type Cost = Readonly<Record<'ms' | 'kB' | 'cpuMs', number>>

const RUNS = Number(process.env['RUNS'] ?? 3)
const ROUND_TRIP_MS = 100
/** After a task, what it has set off is counted for this long. */
const SETTLE_MS = 1_000
const [SMALL, LARGE] = [10, 10_000]
/** The tasks of each visit, with their headings. A small room has no older pages. */
const VISITS: readonly Readonly<Record<string, string>>[] = [
  { newest: 'connect and `page`', older: 'ten older pages', query: '`query`, up to 1,000' },
  { createFeed: 'connect and `createFeed`', loadOlder: 'five `loadOlder`', post: '`push` to it' },
  { useFeed: 'connect and `useFeed`', post: '`usePost`' }
]

const release = buildRelease()
const releaseVersion = packageVersion(`${release}/package.json`)
const source = readFileSync(new URL('lib/rooms-client.js', import.meta.url), 'utf8')
const [ours, theirs] = [await serveAppPage(source, '.'), await serveAppPage(source, release)]
const rows: Row[] = []
try {
  await withVisitor(async (visitor) => {
    for (const count of [SMALL, LARGE]) {
      for (const nodes of [1, 2]) {
        rows.push(...(await compare(visitor, count, nodes)))
      }
    }
  })
} finally {
  ours.close()
  theirs.close()
}
printTable(rows)
keepResults('rooms', { runs: RUNS, roundTripMs: ROUND_TRIP_MS }, rows, { release: releaseVersion })

async function compare(visitor: Visitor, count: number, nodes: number): Promise<Row[]> {
  const runs: Record<'ours' | 'theirs', Record<string, Cost>>[] = []
  while (runs.length < RUNS) {
    runs.push({
      ours: await measure(visitor, ours, count, nodes),
      theirs: await measure(visitor, theirs, count, nodes)
    })
  }
  return Object.keys(runs[0]?.ours ?? {}).map((task) => {
    const now = medians(runs.flatMap((run) => run.ours[task] ?? [])) as Cost
    const before = medians(runs.flatMap((run) => run.theirs[task] ?? [])) as Cost
    return {
      task,
      messages: count,
      nodes,
      ms: now.ms,
      releaseMs: before.ms,
      kB: now.kB,
      releaseKB: before.kB,
      cpuMs: now.cpuMs,
      releaseCpuMs: before.cpuMs
    }
  })
}

/** Makes all visits to a new room, whose newest message is five minutes old. */
function measure(
  visitor: Visitor,
  site: TestPage,
  count: number,
  nodes: number
): Promise<Record<string, Cost>> {
  const use = async (room: Room): Promise<Record<string, Cost>> => {
    const costs: Record<string, Cost> = {}
    const serviceNodes = room.serviceNodes.slice(0, nodes)
    const given = { serviceNodes, network: NETWORK, topic: TOPIC, count }
    for (const tasks of VISITS) {
      await visitor.tab.goto(site.url)
      for (const [task, heading] of Object.entries(tasks)) {
        if (count === LARGE || !/older/i.test(task)) {
          const [traffic, usage] = [await room.traffic(), await visitor.usage()]
          const ms = await visitor.tab.evaluate((args) => page.run(...args), [task, given] as const)
          await sleep(SETTLE_MS)
          const cpuMs = (await visitor.usage()).pageMs - usage.pageMs
          costs[heading] = { ms, kB: (await room.traffic()).kB - traffic.kB, cpuMs }
        }
      }
    }
    await visitor.tab.goto('about:blank')
    return costs
  }
  const link = { kbitPerSecond: Infinity, roundTripMs: ROUND_TRIP_MS }
  return withRoom({ count, toMsAgo: 5 * 60_000 }, use, link)
}
