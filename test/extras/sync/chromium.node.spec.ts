import { expect } from 'chai'
import { type Browser, type BrowserContext, chromium, type Page } from 'playwright-core'
import type * as archives from 'waku-light/archive'
import type * as messages from 'waku-light/message'
import type * as nodes from 'waku-light/node'
import type * as stores from 'waku-light/store'
import type * as syncs from 'waku-light/sync'
import { createServiceNode, type ServiceNode } from 'waku-light-service-node'
import { chromiumOptions } from '../../helpers/browsers.ts'
import { serveTestPage, type TestPage } from '../../helpers/test-page.ts'

/** Loaded into the pages by this test. */
declare const page: typeof archives & typeof messages & typeof nodes & typeof stores & typeof syncs
declare global {
  var local: archives.Archive
  var synced: syncs.Sync
  var outcomes: string[]
}

const CLUSTER = 42

/** Covers what needs a real browser: its WebSocket, IndexedDB, and Web Locks shared by tabs. */
describe('createSync in Chromium [slow]', () => {
  let browser: Browser
  let context: BrowserContext
  let testPage: TestPage
  const running: ServiceNode[] = []

  before(async () => {
    const rooms = ['archive', 'message', 'node', 'store', 'sync']
    testPage = await serveTestPage(...rooms.map((room) => `waku-light/${room}`))
    browser = await chromium.launch(chromiumOptions())
  })

  after(async () => {
    await browser?.close()
    testPage?.close()
  })

  beforeEach(async () => {
    context = await browser.newContext()
  })

  afterEach(async () => {
    await context.close()
    await Promise.all(running.splice(0).map((node) => node.close()))
  })

  async function serviceNode(): Promise<ServiceNode> {
    const node = await createServiceNode({ clusterId: CLUSTER, sync: true })
    running.push(node)
    return node
  }

  /** Opens a tab with the messages `own`, which syncs with the given nodes. */
  async function openTab(
    serviceNodes: readonly ServiceNode[],
    own: number,
    init: Pick<syncs.SyncOptions, 'automatic' | 'intervalMs'> = { automatic: false }
  ): Promise<Page> {
    const tab = await context.newPage()
    await tab.goto(testPage.url)
    await tab.evaluate(
      async ({ addresses, clusterId, count, options }) => {
        const node = await page.createLightNode({
          serviceNodes: addresses,
          network: { clusterId, shards: [0] }
        })
        globalThis.local = await page.createIndexedDbArchive('sync')
        const pubsubTopic = `/waku/2/rs/${clusterId}/0`
        await local.putMany(
          Array.from({ length: count }, () => {
            const message = {
              payload: crypto.getRandomValues(new Uint8Array(100)),
              contentTopic: '/app/1/chat/proto',
              timestamp: BigInt(Date.now() - 600_000) * 1_000_000n
            }
            const messageHash = page.messageHash(pubsubTopic, message)
            return { ...message, pubsubTopic, messageHash }
          })
        )
        const store = new page.StoreClient(node)
        globalThis.outcomes = []
        globalThis.synced = await page.createSync({ node, store, archive: local }, options)
        synced.onEvent(({ type, detail }) => {
          if (type === 'sync:end') {
            outcomes.push(detail.outcome)
          }
        })
      },
      {
        addresses: serviceNodes.map(
          ({ multiaddrs }) => multiaddrs.find((address) => address.includes('/ws')) ?? ''
        ),
        clusterId: CLUSTER,
        count: own,
        options: { ...init, contentTopics: 'all' as const }
      }
    )
    return tab
  }

  async function syncWith(tab: Page, node: ServiceNode) {
    return await tab.evaluate(async (peer) => {
      const { outcome, received, sent } = await synced.syncNow({ peer })
      return { outcome, received, sent, count: await local.count() }
    }, node.peerId)
  }

  it('carries messages between two nodes that are not connected, and to another page', async () => {
    const [a, b] = [await serviceNode(), await serviceNode()]
    const tab = await openTab([a, b], 30)
    expect(await syncWith(tab, a)).to.deep.equal({
      outcome: 'reconciled',
      received: 0,
      sent: 30,
      count: 30
    })
    const before = context
    context = await browser.newContext()
    const second = await openTab([a, b], 20)
    expect(await syncWith(second, b)).to.include({ outcome: 'reconciled', sent: 20 })
    // the first tab carries messages from one node to the other
    expect(await syncWith(tab, b)).to.include({ outcome: 'reconciled', sent: 30, received: 20 })
    expect(await syncWith(tab, a)).to.include({ outcome: 'reconciled', sent: 20, received: 0 })
    expect(await syncWith(second, a)).to.include({ outcome: 'reconciled', received: 30, count: 50 })
    for (const node of [a, b]) {
      expect(await syncWith(tab, node)).to.include({ outcome: 'in-sync', count: 50 })
    }
    await before.close()
  })

  it('syncs automatically in one tab at a time', async () => {
    const node = await serviceNode()
    const options = { automatic: true, intervalMs: 50 }
    const [first, second] = [await openTab([node], 3, options), await openTab([node], 2, options)]
    await first.waitForFunction(() => outcomes.length > 3)
    expect(await second.evaluate(() => outcomes)).to.deep.equal([])
    await first.close()
    await second.waitForFunction(() => outcomes.length > 3)
    expect(await second.evaluate(() => local.count())).to.equal(5)
  })
})
