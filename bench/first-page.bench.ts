// How soon a small app shows its first page of history, beside `@waku/sdk`: from the start of the navigation, in a new Chromium, over
// https and wss on a phone's link (RUNS=1 for another number of runs).
import assert from 'node:assert/strict'
import { selfSignedCertificate } from '../test/node/helpers/certificate.ts'
import { PAGE_SIZE, toText } from './lib/chat.ts'
import { type ChatSite, serveSite } from './lib/chat-site.ts'
import { keepResults, medians, packageVersion, printTable, toRange } from './lib/results.ts'
import { withRoom } from './lib/room.ts'
import { withVisitor } from './lib/visitor.ts'

interface Setup {
  readonly client: '@waku/sdk' | 'waku-light/node' | 'waku-light/node/mini'
  readonly options: readonly ('store.peers' | 'network' | 'socket')[]
}

interface Times extends Record<string, number> {
  /** Until the last byte of the script has arrived. */
  readonly downloadedMs: number
  readonly firstPageMs: number
}

/** A global of the pages that use `socket`. */
declare const wakuSocket: WebSocket

const LINK = { kbitPerSecond: 1_600, roundTripMs: 150 }
const MESSAGES = 1_000
const RUNS = Number(process.env['RUNS'] ?? 7)
/** The ratios refer to the first setup, the faster one of `@waku/sdk`. Each of the last three adds one step to the setup before it. */
const SETUPS: readonly Setup[] = [
  { client: '@waku/sdk', options: ['store.peers'] },
  { client: '@waku/sdk', options: [] },
  { client: 'waku-light/node', options: [] },
  { client: 'waku-light/node', options: ['network'] },
  { client: 'waku-light/node', options: ['network', 'socket'] },
  { client: 'waku-light/node/mini', options: ['network', 'socket'] }
]

const tls = selfSignedCertificate()
const variants: { setup: Setup; site: ChatSite; runs: Times[] }[] = []
try {
  for (const setup of SETUPS) {
    variants.push({ setup, site: await serveSite(toPage(setup), tls), runs: [] })
  }
  // The variants take turns, so that a busy machine slows all of them.
  for (let run = 1; run <= RUNS; run++) {
    for (const { setup, site, runs } of variants) {
      runs.push(await visit(setup, site))
    }
    console.error(`measured run ${run} of ${RUNS} after ${Math.round(process.uptime())} s`)
  }
} finally {
  for (const { site } of variants) {
    site.close()
  }
}

const sdkRuns = variants[0]?.runs ?? []
const rows = variants.map(({ setup, site, runs }) => {
  const ratios = runs.map((times, run) => times.firstPageMs / (sdkRuns[run] as Times).firstPageMs)
  return {
    client: setup.client,
    options: setup.options.map((name) => `\`${name}\``).join(', '),
    kB: site.kB,
    ...medians(runs),
    ...(runs !== sdkRuns && { ...medians([{ timesSdk: ratios }]), range: toRange(ratios) })
  }
})
printTable(rows)
keepResults('first-page', { ...LINK, pageSize: PAGE_SIZE, runs: RUNS }, rows, {
  '@waku/sdk': packageVersion('test/interop/js-waku/node_modules/@waku/sdk/package.json')
})

/** The service node's port differs between visits, so the page reads its `url` and `multiaddr` from the query string. */
function toPage({ client, options }: Setup): string {
  const fromQuery = (name: string): string => `new URLSearchParams(location.search).get('${name}')`
  const hasSocket = options.includes('socket')
  const app =
    client === '@waku/sdk'
      ? `import { createLightNode } from '../../test/interop/js-waku/sdk.js'
        import { readFirstPage } from './sdk-client.js'
        const texts = await readFirstPage(createLightNode, ${fromQuery('multiaddr')}, ${options.includes('store.peers')})`
      : `import { createLightNode } from '${client}'
        import { readFirstPage } from './first-page-client.ts'
        const texts = await readFirstPage(createLightNode, {
          serviceNodes: [${fromQuery('url')}],
          ${options.includes('network') ? 'network: NETWORK,' : ''}
          ${hasSocket ? 'socket: window.wakuSocket' : ''}
        })`
  return `<!doctype html><html><head><link rel="icon" href="data:,">
    ${hasSocket ? `<script>window.wakuSocket = new WebSocket(${fromQuery('url')})</script>` : ''}
    <script type="module">
      import { NETWORK, show, shown, views } from './chat.ts'
      Object.assign(globalThis, { shown, views })
      ${app}
      document.querySelector('pre').textContent = texts.join('\\n')
      show(texts.length, texts.at(-1) ?? '')
    </script></head><body><pre></pre></body></html>`
}

/** The browser, its profile, the service nodes and the link are all new, so nothing is cached, resumed or still connected. */
function visit({ client, options }: Setup, site: ChatSite): Promise<Times> {
  const name = [client, ...options].join(', ')
  const newest = Array.from({ length: PAGE_SIZE }, (_, index) =>
    toText(MESSAGES - PAGE_SIZE + 1 + index)
  )
  return withRoom(
    { count: MESSAGES },
    ({ link, serviceNodes: [multiaddr = ''] }) =>
      withVisitor(async ({ tab, shown }) => {
        const host = await link.relay(`/ip4/127.0.0.1/tcp/${site.port}`)
        const query = new URLSearchParams({ url: toUrl('wss', multiaddr), multiaddr })
        await tab.goto(`${toUrl('https', host)}?${query}`)
        const { ms: firstPageMs } = await shown({})

        const texts = (await tab.textContent('pre'))?.split('\n')
        assert.deepEqual(texts, newest, `${name}: the page shows the wrong messages`)
        assert(link.bytes.down > site.kB * 1e3, `${name}: the page's files did not cross the link`)
        const connections = link.countConnections(multiaddr)
        assert.equal(connections, 1, `${name}: ${connections} connections to the service node`)
        if (options.includes('socket')) {
          const isOpen = await tab.evaluate(() => wakuSocket.readyState === WebSocket.OPEN)
          assert(isOpen, `${name}: the only connection is not the early socket`)
        }
        const downloadedMs = await tab.evaluate(() => {
          const scripts = performance.getEntriesByType('resource') as PerformanceResourceTiming[]
          return Math.max(...scripts.map(({ responseEnd }) => responseEnd))
        })
        return { downloadedMs, firstPageMs }
      }, tls.cert),
    { ...LINK, hasHandshake: true, tls }
  )
}

function toUrl(scheme: string, multiaddr: string): string {
  const [, , host, , port] = multiaddr.split('/')
  return `${scheme}://${host}:${port}/`
}
