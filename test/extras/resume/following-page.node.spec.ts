import { expect } from 'chai'
import { type Browser, type BrowserContext, chromium, type Page } from 'playwright-core'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode, type LightNode } from 'waku-light/node'
import { type ServiceNodes, startServiceNodes } from '../../browser/start-service-nodes.ts'
import { ChaosProxy } from '../../chaos/proxy.ts'
import { Random } from '../../fuzz/random.ts'
import { chromiumOptions } from '../../helpers/browsers.ts'
import { isLong } from '../../helpers/property.ts'
import { findRenderers, signalProcess } from '../../helpers/renderers.ts'
import { serveTestPage, type TestPage } from '../../helpers/test-page.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import type * as followingPage from './following-page.ts'

const NO_FAULTS = { refuse: 0, cut: 0, corrupt: 0, stall: 0, blackhole: 0, maxDelayMs: 0 }

/** A global variable in the pages. */
declare const page: typeof followingPage

describe('Resume.follow in Chromium over service nodes [slow]', () => {
  let nodes: ServiceNodes
  /** All connections of the pages pass through them. */
  let proxies: readonly ChaosProxy[]
  let serviceNodes: readonly string[]
  let sender: LightNode
  let testPage: TestPage
  let browser: Browser
  let context: BrowserContext
  let topic = ''
  let topics = 0
  let sent: string[] = []

  before(async () => {
    nodes = await startServiceNodes()
    const { clusterId, shards, addresses } = nodes
    sender = await createLightNode({
      network: { clusterId, shards },
      serviceNodes: addresses.flat(),
      allowPrivateAddresses: true
    })
    proxies = await Promise.all(
      addresses.map(([address = '']) => {
        const port = Number(address.split('/')[4])
        return ChaosProxy.start(() => port, new Random(0), NO_FAULTS)
      })
    )
    serviceNodes = proxies.map(
      ({ port }, index) =>
        `/ip4/127.0.0.1/tcp/${port}/ws/p2p/${addresses[index]?.[0]?.split('/p2p/')[1]}`
    )
    testPage = await serveTestPage(new URL('following-page.ts', import.meta.url))
    browser = await chromium.launch(chromiumOptions())
  })

  after(async () => {
    await browser?.close()
    testPage?.close()
    await Promise.all((proxies ?? []).map((proxy) => proxy.close()))
    await sender?.close()
    await nodes?.close()
  })

  beforeEach(async () => {
    context = await browser.newContext()
    topic = `/app/1/page-${topics++}/text`
    sent = []
  })

  afterEach(async () => {
    await context.close()
  })

  async function send(text: string): Promise<void> {
    const payload = new TextEncoder().encode(text)
    const result = await new LightPushClient(sender).push({ contentTopic: topic, payload })
    expect(result).to.include({ status: 'published' })
    sent.push(text)
  }

  async function open(init: Partial<followingPage.PageInit> = {}): Promise<Page> {
    const tab = await context.newPage()
    await tab.exposeFunction('die', () => tab.goto('chrome://crash').catch(() => {}))
    await tab.goto(testPage.url)
    const { clusterId, shards } = nodes
    const opening = tab.evaluate((given) => page.open(given), {
      topic,
      serviceNodes,
      network: { clusterId, shards },
      ...init
    })
    await (init.lastCall === undefined ? opening : opening.catch(() => {}))
    return tab
  }

  /** Stops or continues all pages. */
  async function signalPages(signal: 'SIGSTOP' | 'SIGCONT'): Promise<void> {
    const renderers = await findRenderers(browser)
    expect(renderers).to.not.deep.equal([])
    for (const id of renderers) {
      signalProcess(id, signal)
    }
  }

  const isLive = (tab: Page): Promise<unknown> =>
    waitFor('a node pushes messages', () => tab.evaluate(() => page.status() === 'live'))

  /** Waits until the page has everything that was sent, each message once. */
  async function expectAll(tab: Page): Promise<void> {
    await waitFor('all messages are stored', async () => {
      const { length } = await tab.evaluate((name) => page.texts(name), topic)
      return length >= sent.length
    })
    expect(await tab.evaluate((name) => page.texts(name), topic)).to.deep.equal(sent)
    const added = await tab.evaluate(() => page.added)
    expect(new Set(added)).to.have.property('size', added.length)
  }

  it('loses nothing when the page is killed at any step', async () => {
    for (let lastCall = 1; lastCall <= (isLong ? 20 : 2); lastCall++) {
      await send(`before ${lastCall}`)
      const dying = await open({ lastCall })
      await send(`during ${lastCall}`)
      await waitFor('the page is killed', () => dying.evaluate(() => false).catch(() => true))
      await dying.close()
    }
    await expectAll(await open())
  })

  it('receives what was sent while the page was frozen', async () => {
    const tab = await open()
    await isLive(tab)
    await send('before')
    await expectAll(tab)
    await signalPages('SIGSTOP')
    try {
      await send('during')
      if (isLong) {
        await new Promise((resolve) => setTimeout(resolve, 30_000)) // Nodes notice a page that does not answer.
      }
    } finally {
      await signalPages('SIGCONT')
    }
    await send('after')
    await expectAll(tab)
    await isLive(tab)
  })

  it('receives what was sent while the page was offline', async () => {
    const tab = await open()
    await isLive(tab)
    await send('before')
    await expectAll(tab)
    await context.setOffline(true)
    for (const proxy of proxies) {
      proxy.refuseAll(true)
      proxy.cutAll()
    }
    await waitFor('the page is offline', () => tab.evaluate(() => page.status() === 'offline'))
    await send('during')
    for (const proxy of proxies) {
      proxy.refuseAll(false)
    }
    await context.setOffline(false)
    await send('after')
    await expectAll(tab)
    await isLive(tab)
  })

  it('fetches a message whose push was lost', async () => {
    const tab = await open({ lost: 'lost' })
    await isLive(tab)
    await send('lost')
    await tab.waitForFunction(() => page.added.includes('lost'), undefined, { timeout: 0 })
  })
})
