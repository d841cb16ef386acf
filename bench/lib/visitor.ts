import { createHash, X509Certificate } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Browser, chromium, type Page } from 'playwright-core'
import { chromiumOptions } from '../../test/helpers/browsers.ts'
import type * as chatModule from './chat.ts'

/** Globals of the page. */
declare const chat: chatModule.Chat
declare const shown: typeof chatModule.shown
declare const views: typeof chatModule.views
declare const counts: Omit<Usage, 'browserMs' | 'pageMs'>

const TIMEOUT_MS = 180_000
/** The most CPU time that a quiet browser uses in half a second. */
const QUIET_MS = 30

/** What a visitor has used so far. */
export interface Usage {
  /** The CPU time of all processes of Chromium, so with the work of IndexedDB and the sockets. */
  readonly browserMs: number
  /** The part of it on the page's main thread. */
  readonly pageMs: number
  readonly transactions: number
  /** Callbacks of `setTimeout` and `setInterval` that have run. */
  readonly timers: number
}

/** A tab in a Chromium of its own, with an empty profile on disk. Its calls fail if the page throws, or takes three minutes. */
export interface Visitor {
  readonly tab: Page
  open(options: chatModule.ChatOptions): Promise<void>
  send(numbers: readonly number[], pauseMs: number): Promise<void>
  readonly shown: typeof chatModule.shown
  usage(): Promise<Usage>
}

/** @param trusted - a certificate that the browser accepts, as PEM text */
export async function withVisitor<T>(
  use: (visitor: Visitor) => Promise<T>,
  trusted?: string
): Promise<T> {
  const profile = mkdtempSync(join(tmpdir(), 'waku-light-bench-'))
  const context = await chromium.launchPersistentContext(profile, {
    ...chromiumOptions(),
    args: trusted === undefined ? [] : [toTrustFlag(trusted)],
    handleSIGTERM: false // Playwright would close the browser, and leave this process waiting.
  })
  try {
    const tab = context.pages()[0] as Page
    await tab.addInitScript(startCounting)
    const browserTools = await (context.browser() as Browser).newBrowserCDPSession()
    const pageTools = await context.newCDPSession(tab)
    await pageTools.send('Performance.enable', { timeDomain: 'threadTicks' })
    const thrown = new Promise<never>((_, reject) => tab.on('pageerror', reject))
    thrown.catch(() => {})
    const expect = <R>(what: string, result: Promise<R>): Promise<R> =>
      Promise.race([result, thrown, failLater(what, tab)])
    const usage = async (): Promise<Usage> => {
      const { processInfo } = await browserTools.send('SystemInfo.getProcessInfo')
      const browserMs = processInfo.reduce((sum, { cpuTime }) => sum + cpuTime * 1e3, 0)
      const { metrics } = await pageTools.send('Performance.getMetrics')
      const pageMs =
        1e3 * (metrics.find(({ name }) => name === 'TaskDuration')?.value ?? Number.NaN)
      return { browserMs, pageMs, ...(await tab.evaluate(() => counts)) }
    }
    await tab.goto('about:blank') // runs startCounting
    await waitUntilQuiet(usage)
    return await use({
      tab,
      open: (options) =>
        expect(
          'the chat opens',
          tab.evaluate((given) => chat.open(given), options)
        ),
      send: (...args) =>
        expect(
          'the messages are stored',
          tab.evaluate((given) => (chat as Required<typeof chat>).send(...given), args)
        ),
      shown: (view) =>
        expect(
          `the page shows ${JSON.stringify(view)}`,
          tab.evaluate((given) => shown(given), view)
        ),
      usage
    })
  } finally {
    await context.close()
    rmSync(profile, { recursive: true, maxRetries: 10 })
  }
}

/** Makes the certificate pass verification, so that a connection takes the same steps as with a public one. */
function toTrustFlag(certificate: string): string {
  const key = new X509Certificate(certificate).publicKey.export({ type: 'spki', format: 'der' })
  return `--ignore-certificate-errors-spki-list=${createHash('sha256').update(key).digest('base64')}`
}

/** Chromium goes on working for a while after it has started. */
async function waitUntilQuiet(usage: Visitor['usage']): Promise<void> {
  for (let before = -Infinity; ; await sleep(500)) {
    const { browserMs } = await usage()
    if (browserMs - before <= QUIET_MS) {
      return
    }
    before = browserMs
  }
}

async function failLater(what: string, tab: Page): Promise<never> {
  await sleep(TIMEOUT_MS, undefined, { ref: false })
  const last = await tab.evaluate(() => JSON.stringify(views.at(-1)))
  throw new Error(`did not happen within ${TIMEOUT_MS / 1e3} s: ${what}. It shows ${last}`)
}

/** Runs in the page, before its own scripts. */
function startCounting(): void {
  const counts = { transactions: 0, timers: 0 }
  Object.assign(globalThis, { counts })
  IDBDatabase.prototype.transaction = new Proxy(IDBDatabase.prototype.transaction, {
    apply(transaction, database, args) {
      counts.transactions++
      return Reflect.apply(transaction, database, args)
    }
  })
  for (const name of ['setTimeout', 'setInterval'] as const) {
    const start = window[name].bind(window)
    Reflect.set(window, name, (run: (...args: unknown[]) => void, ms: number, ...args: unknown[]) =>
      start(() => {
        counts.timers++
        run(...args)
      }, ms)
    )
  }
}
