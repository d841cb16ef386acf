import { expect } from 'chai'
import { type Browser, chromium, type Page } from 'playwright-core'
import type * as library from 'waku-light'
import type * as lightNode from 'waku-light/node'
import { chromiumOptions } from '../helpers/browsers.ts'
import { serveTestPage, type TestPage } from '../helpers/test-page.ts'
import { closedPort } from './helpers/raw-server.ts'

/** A global variable in the page. */
declare const page: typeof library & typeof lightNode

describe('a page in Chromium that cannot reach its nodes [slow]', () => {
  let testPage: TestPage
  let browser: Browser
  let tab: Page
  let serviceNodes: string[]

  before(async () => {
    testPage = await serveTestPage('waku-light', 'waku-light/node')
    browser = await chromium.launch(chromiumOptions())
    serviceNodes = [
      `ws://127.0.0.1:${await closedPort()}`,
      `ws://localhost:${await closedPort()}/a`
    ]
  })
  beforeEach(async () => {
    tab = await browser.newPage()
    await tab.goto(testPage.url)
  })
  afterEach(() => tab.close())
  after(async () => {
    await browser?.close()
    testPage?.close()
  })

  const push = (): Promise<string> =>
    tab.evaluate(async (serviceNodes) => {
      const node = await page.createLightNode({ serviceNodes })
      const message = { contentTopic: '/a/1/b/c', payload: Uint8Array.of(1) }
      const { error } = await new page.LightPushClient(node).push(message, { retry: false })
      await node.close()
      return String(error?.message)
    }, serviceNodes)

  it('gets one sentence with the addresses, the likely causes and the command', async () => {
    expect(await push()).to.equal(
      `cannot connect to ${serviceNodes.join(' or ')}, probably because the service node is down, the address is wrong or the certificate is not trusted; run "waku-light check" with the address to find the cause`
    )
  })

  it('learns that its permission for local addresses is denied', async () => {
    const { targetInfo } = await (await tab.context().newCDPSession(tab)).send(
      'Target.getTargetInfo'
    )
    await (await browser.newBrowserCDPSession()).send('Browser.setPermission', {
      permission: { name: 'loopback-network' },
      setting: 'denied',
      browserContextId: String(targetInfo.browserContextId)
    })
    expect(await push()).to.include(`this page lacks the browser's "loopback-network" permission`)
  })

  it('sees in a feed when it goes offline and comes back', async () => {
    const feed = await tab.evaluateHandle(async (serviceNodes) => {
      const node = await page.createLightNode({
        serviceNodes,
        network: { clusterId: 66, shards: [0] }
      })
      const criteria = { contentTopics: ['/a/1/b/c'] }
      const feed = page.createFeed(new page.StoreClient(node), criteria, { codec: page.text() })
      feed.subscribe(() => {})
      return feed
    }, serviceNodes)
    for (const isOffline of [true, false]) {
      await tab.context().setOffline(isOffline)
      await tab.waitForFunction(
        ([feed, isOffline]) => /offline/.test(`${feed.getState().error?.message}`) === isOffline,
        [feed, isOffline] as const,
        { timeout: 10_000 }
      )
    }
    expect(await push()).to.not.include('offline')
  })
})
