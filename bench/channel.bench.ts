// How soon a returning visitor sees the last messages: from the start of the script until openChannel has read 50 of 10,000 messages
// in IndexedDB, in Chromium. There is no network, and libp2p is not loaded. Then what channels cost at two sizes
// (SIZES=1 for the small one only, CASES=rooms,missed for some cases).
import { chromium } from 'playwright-core'
import { chromiumOptions } from '../test/helpers/browsers.ts'
import { serveTestPage } from '../test/helpers/test-page.ts'
import { measureCosts } from './lib/channel-costs.ts'
import type * as channelPage from './lib/channel-page.ts'
import { keepResults, printTable } from './lib/results.ts'

/** Global of the page. */
declare const page: typeof channelPage

const STORED = 10_000
const VISITS = 20

const testPage = await serveTestPage(new URL('lib/channel-page.ts', import.meta.url))
const browser = await chromium.launch(chromiumOptions())
try {
  const context = await browser.newContext()
  const first = await context.newPage()
  await first.goto(testPage.url)
  await first.evaluate((count) => page.fill(count), STORED)
  await first.close()
  const times: number[] = []
  let shown = 0
  for (let visit = 0; visit < VISITS; visit++) {
    const tab = await context.newPage()
    await tab.goto(testPage.url)
    const { ms, messages } = await tab.evaluate(() => page.opened)
    times.push(ms)
    shown = messages
    await tab.close()
  }
  times.sort((a, b) => a - b)
  const at = (share: number): number => Math.round(times[Math.floor(share * VISITS)] ?? 0)
  const rows = [{ messages: shown, 'median (ms)': at(0.5), 'slowest of 20 (ms)': at(0.95) }]
  printTable(rows)
  keepResults('channel', { stored: STORED, visits: VISITS }, rows)
} finally {
  await browser.close()
  testPage.close()
}

const { SIZES, CASES } = process.env
const costs = await measureCosts((SIZES ?? '1,10').split(',').map(Number), CASES?.split(','))
printTable(costs)
if (SIZES === undefined && CASES === undefined) {
  keepResults('channel-costs', { nodes: 1, heapLimitMb: 256 }, costs)
}
