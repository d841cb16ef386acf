import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { chromium, type Page } from 'playwright-core'
import { LightPushClient } from 'waku-light/light-push'
import { toPubsubTopic, type WakuMessage } from 'waku-light/message'
import { createLightNode } from 'waku-light/node'
import { encodeWakuMessage } from 'waku-light/wire'
import { toArchivedMessage } from '../../service-node/src/archive/archived-message.ts'
import { SqliteArchive } from '../../service-node/src/archive/sqlite-archive.ts'
import { createServiceNode, type ServiceNode } from '../../service-node/src/index.ts'
import { chromiumOptions } from '../../test/helpers/browsers.ts'
import type * as costsPage from './channel-costs-page.ts'

/** Global of the page. */
declare const page: typeof costsPage

const NETWORK = { clusterId: 66, shards: [0] }
const UNLIMITED = { perService: { count: 1_000_000, periodMs: 1_000 } }

/** A service node, and a Chromium with an empty profile on disk and a heap of 256 MB. */
export interface Rig {
  readonly tab: Page
  /** Leaves the page, and adds messages to the node's history. */
  store(messages: readonly WakuMessage[]): Promise<void>
  /** Loads the page anew, and opens channels. Returns how many milliseconds the opening took. */
  visit(topics: readonly string[], options?: costsPage.PageOptions): Promise<number>
  /** Waits until all channels are live, and the store has not been asked for five seconds. */
  rest(): Promise<typeof costsPage.counts>
  /** Publishes from outside the browser. */
  publish(count: number, make: (index: number) => WakuMessage): Promise<void>
  /** The page's heap after a garbage collection, and the time that its main thread has worked. */
  usage(): Promise<{ heapMb: number; busyMs: number }>
}

export async function withRig<T>(url: string, use: (rig: Rig) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), 'waku-light-bench-'))
  const database = join(folder, 'node.db')
  const retention = { maxAgeMs: 1e9, maxCount: 1e6 }
  const browser = await chromium.launchPersistentContext(join(folder, 'profile'), {
    ...chromiumOptions(),
    args: ['--js-flags=--max-old-space-size=256']
  })
  let node: ServiceNode | undefined
  const address = async (): Promise<string> => {
    node ??= await createServiceNode({
      clusterId: NETWORK.clusterId,
      shardCount: 1,
      standalone: true,
      database,
      retention,
      listen: ['/ip4/127.0.0.1/tcp/0/ws'],
      rateLimits: { lightPush: UNLIMITED, store: UNLIMITED }
    })
    return node.multiaddrs[0] ?? ''
  }
  try {
    const tab = await browser.newPage()
    tab.setDefaultTimeout(300_000)
    const devTools = await browser.newCDPSession(tab)
    await devTools.send('Performance.enable', { timeDomain: 'threadTicks' })
    const busyMs = async (): Promise<number> => {
      const { metrics } = await devTools.send('Performance.getMetrics')
      return 1_000 * (metrics.find(({ name }) => name === 'TaskDuration')?.value ?? Number.NaN)
    }
    return await use({
      tab,
      async store(messages) {
        await tab.goto(url)
        await node?.close()
        node = undefined
        const now = BigInt(Date.now()) * 1_000_000n
        const archive = new SqliteArchive({ database, retention, now: () => now })
        await archive.insertAll(
          messages.map((one) =>
            toArchivedMessage(
              toPubsubTopic(one.contentTopic, NETWORK),
              one,
              encodeWakuMessage(one),
              now
            )
          )
        )
        archive.close()
      },
      async visit(topics, options = {}) {
        await tab.goto(url)
        const given = { address: await address(), topics, options }
        return await tab.evaluate((one) => page.open(one.address, one.topics, one.options), given)
      },
      async rest() {
        await tab.waitForFunction(
          () => page.channels.every(({ status }) => status.connection === 'live'),
          undefined,
          { polling: 200 }
        )
        for (let before = -1; ; await sleep(5_000)) {
          const counts = await tab.evaluate(() => page.counts)
          if (counts.requests === before) {
            return counts
          }
          before = counts.requests
        }
      },
      async publish(count, make) {
        const sender = await createLightNode({ serviceNodes: [await address()] })
        try {
          const lightPush = new LightPushClient(sender)
          for (let index = 0; index < count; index++) {
            const { status, hint } = await lightPush.push(make(index))
            if (status !== 'published') {
              throw new Error(`message ${index} is ${status}: ${hint}`)
            }
            await tab.evaluate(() => {}) // Keeps to the pace of the page.
            if ((index + 1) % 1_000 === 0) {
              console.error(`  published ${index + 1} of ${count}`)
            }
          }
        } finally {
          await sender.close()
        }
      },
      async usage() {
        const ms = await busyMs()
        await devTools.send('HeapProfiler.collectGarbage')
        const { usedSize } = await devTools.send('Runtime.getHeapUsage')
        return { heapMb: usedSize / 1e6, busyMs: ms }
      }
    })
  } finally {
    await browser.close()
    await node?.close()
    rmSync(folder, { recursive: true })
  }
}
