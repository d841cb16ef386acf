import { expect } from 'chai'
import type * as TabPage from '../extras/channel/tab-page.ts'
import { serveTestPage, type TestPage } from '../helpers/test-page.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { bundleFirstProgram } from '../samples/first-programs.ts'
import { type SeededNode, startSeededNode } from '../samples/seeded-node.ts'
import type * as RemotePage from './remote-page.ts'
import { openTwoTabs, type Tab, type TwoTabs } from './tabs.ts'

declare const page: typeof TabPage & typeof RemotePage

const TOPIC = '/tabs/1/webkit/plain'

describe('pages in WebKit', () => {
  let node: SeededNode
  let served: TestPage
  let browser: TwoTabs
  let first: Tab
  let second: Tab

  before(async () => {
    node = await startSeededNode()
    served = await serveTestPage(
      new URL('../extras/channel/tab-page.ts', import.meta.url),
      new URL('remote-page.ts', import.meta.url)
    )
    browser = await openTwoTabs(served.url)
    ;[first, second] = browser.tabs
  })
  after(async () => {
    await browser?.close()
    served?.close()
    await node?.close()
  })
  afterEach(async () => {
    for (const tab of browser.tabs) {
      expect(await tab.evaluate(() => page.uncaught)).to.deep.equal([])
      await tab.reload()
    }
    await first.evaluate(() => Promise.all(['chat', 'team-chat'].map(page.deleteStorage)))
  })

  async function runReadme(region: string): Promise<void> {
    await first.evaluate(
      (code) => import(URL.createObjectURL(new Blob([code], { type: 'text/javascript' }))),
      await bundleFirstProgram(region, JSON.stringify(node.address))
    )
  }

  const open = (tab: Tab): Promise<void> =>
    tab.evaluate((topic, address) => page.open(topic, [address]), TOPIC, node.address)
  const send = (tab: Tab, text: string): Promise<void> =>
    tab.evaluate(async (data) => {
      await page.channels[0]!.send(data)
      await page.channels[0]!.flush({ timeoutMs: Infinity })
    }, text)
  const look = (tab: Tab): Promise<TabPage.Look> => tab.evaluate(() => page.look())
  const until = (tab: Tab, condition: (seen: TabPage.Look) => boolean): Promise<true> =>
    waitFor(String(condition), async () => condition(await look(tab)))

  /** The first tab leads. */
  async function openBoth(): Promise<void> {
    for (const tab of browser.tabs) {
      await open(tab)
      await until(tab, ({ connection }) => connection === 'live')
    }
  }

  it("run the README's clients", async () => {
    await runReadme('clients')
    expect(await first.evaluate(() => page.printed.join())).to.match(/^published.*earlier.*hello$/)
  })

  it("run the manual's first chat", async () => {
    await runReadme('chat')
    const shown = /^live\s+Grace: earlier \(received\)\s+Ada: hello \(stored\)/
    await waitFor(`the page to show ${shown}`, async () =>
      shown.test(await first.evaluate(() => document.body.innerText))
    )
  })

  it('share a connection, hand it over, and keep their messages across a reload', async () => {
    await openBoth()
    await send(second, 'one')
    await until(first, ({ texts }) => texts.includes('one'))
    expect(await look(second)).to.include({ connects: 0 })
    await first.reload()
    await send(second, 'two')
    expect(await look(second)).to.include({ connects: 1 })
    await open(first)
    expect(await look(first)).to.deep.include({ texts: ['one', 'two'], connects: 0 })
  })

  it('keep no database after a logout, although the other tab goes on listing topics', async () => {
    await openBoth()
    await Promise.all([
      first.evaluate(async () => {
        while ((await page.listTopics('chat').catch(() => undefined))?.length !== 0) {}
      }),
      second.evaluate(() => page.deleteStorage('chat'))
    ])
    await until(first, ({ error }) => error === 'StorageError')
    expect(await first.evaluate(() => indexedDB.databases())).to.deep.equal([])
  })
})
