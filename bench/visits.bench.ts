// How soon a chat shows a message on a phone's link, beside `@waku/sdk`, in Chromium with two service nodes. The page and its
// websockets share the link (RUNS=1 for another number of runs).
import { type ChatOptions, PAGE_SIZE } from './lib/chat.ts'
import { type ChatSite, type Client, serveChat } from './lib/chat-site.ts'
import { keepResults, medians, packageVersion, printTable } from './lib/results.ts'
import { withRoom } from './lib/room.ts'
import { withVisitor } from './lib/visitor.ts'

interface Times extends Record<string, number> {
  readonly firstMs: number
  readonly secondMs: number
  /** Until the second visit shows a message that was published after the first one. */
  readonly missedMs: number
}

const LINK = { kbitPerSecond: 1_600, roundTripMs: 150 }
const CLIENTS: readonly Client[] = ['@waku/sdk', 'waku-light/node', 'waku-light/node/mini']
const RUNS = Number(process.env['RUNS'] ?? 3)

const variants: { client: Client; isSplit: boolean; site: ChatSite; runs: Times[] }[] = []
try {
  for (const client of CLIENTS) {
    for (const isSplit of [false, true]) {
      variants.push({ client, isSplit, site: await serveChat(client, isSplit), runs: [] })
    }
  }
  // The variants take turns, so that a busy machine slows all of them.
  for (let run = 1; run <= RUNS; run++) {
    for (const { site, runs } of variants) {
      runs.push(await visitTwice(site))
    }
    console.error(`measured run ${run} of ${RUNS} after ${Math.round(process.uptime())} s`)
  }
} finally {
  for (const { site } of variants) {
    site.close()
  }
}

const sdk = medians(variants[0]?.runs ?? []) as Times
const rows = variants.map(({ client, isSplit, site, runs }) => {
  const { firstMs, secondMs, missedMs } = medians(runs) as Times
  return {
    client,
    import: isSplit ? '`import()`' : 'static',
    kB: site.kB,
    firstMs,
    firstTimesSdk: firstMs / sdk.firstMs,
    secondMs,
    secondTimesSdk: secondMs / sdk.secondMs,
    missedMs
  }
})
printTable(rows)
keepResults('visits', { ...LINK, nodes: 2, runs: RUNS }, rows, {
  '@waku/sdk': packageVersion('test/interop/js-waku/node_modules/@waku/sdk/package.json')
})

function visitTwice({ port }: ChatSite): Promise<Times> {
  return withRoom(
    { count: PAGE_SIZE },
    (room) =>
      withVisitor(async ({ tab, shown }) => {
        const relayed = await room.link.relay(`/ip4/127.0.0.1/tcp/${port}`)
        const options: ChatOptions = { serviceNodes: room.serviceNodes, history: 'page' }
        const query = new URLSearchParams({ options: JSON.stringify(options) })
        const url = `http://127.0.0.1:${relayed.split('/').at(-1)}/?${query}`

        await tab.goto(url)
        const first = await shown({})
        await shown({ count: PAGE_SIZE })
        await tab.goto('about:blank')
        const newest = await room.publish(1)

        await tab.goto(url)
        const second = await shown({})
        const missed = await shown({ newest })
        return { firstMs: first.ms, secondMs: second.ms, missedMs: missed.ms }
      }),
    LINK
  )
}
