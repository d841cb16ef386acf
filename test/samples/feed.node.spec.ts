// Renders the feed of docs/channels/server-feed.md on a server, and hydrates it in Chromium. test/reach does the same with Next.
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect } from 'chai'
import { build } from 'esbuild'
import { chromium } from 'playwright-core'
import { renderToString } from 'react-dom/server'
import { chromiumOptions } from '../helpers/browsers.ts'
import { startHistoryNode, TOPIC, texts } from '../helpers/history-node.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { FEED_GUIDE, writeFeedApp } from './feed-app.ts'
import { readRecipe, run } from './recipes.ts'

const MARKUP = '</script><script>hasRun = true</script><!--<script>'

/** Hydrates the feed, and notes each post that leaves the document or moves in it. */
const CLIENT = `
  import { StrictMode } from 'react'
  import { hydrateRoot } from 'react-dom/client'
  import { Feed } from './feed'

  globalThis.removed = []
  new MutationObserver((changes) => {
    const nodes = changes.flatMap((change) => [...change.removedNodes])
    removed.push(...nodes.filter((node) => node.tagName).map((node) => node.textContent))
  }).observe(root, { childList: true, subtree: true })
  hydrateRoot(root, <StrictMode><Feed initialPage={initialPage} /></StrictMode>)`

describe('the feed that a server renders [slow]', () => {
  const cleanups: (() => unknown)[] = []

  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
  })

  async function buildApp(address: string) {
    mkdirSync('.cache', { recursive: true })
    const folder = resolve(mkdtempSync('.cache/feed-'))
    cleanups.push(() => rmSync(folder, { recursive: true }))
    writeFeedApp(folder, address, TOPIC)
    writeFileSync(join(folder, 'client.tsx'), CLIENT)
    const forTest =
      'const logged = [], console = { error: (text) => logged.push(text) }\nexport { node, logged }'
    writeFileSync(join(folder, 'page.tsx'), forTest, { flag: 'a' })
    const common = {
      absWorkingDir: folder,
      outdir: 'out',
      bundle: true,
      format: 'esm',
      jsx: 'automatic'
    } as const
    await build({ ...common, entryPoints: ['page.tsx'], packages: 'external', tsconfigRaw: {} })
    await build({ ...common, entryPoints: ['client.tsx'], splitting: true })
    const app = await import(pathToFileURL(join(folder, 'out/page.js')).href)
    cleanups.push(async () => (await app.node)?.close())
    return { app, readScript: (url: string) => readFileSync(join(folder, 'out', url)) }
  }

  async function start() {
    const node = await startHistoryNode(60, {}, (text) => JSON.stringify({ text, note: MARKUP }))
    cleanups.push(() => node.close())
    const { app, readScript } = await buildApp(node.address)
    // On a busy machine, the first connection can outlast the sample's time limit.
    const render = () =>
      waitFor('the server has a page', async () => {
        const element = await app.default()
        return element.props.initialPage && element
      })
    const element = await render()
    const page = element.props.initialPage
    const script = await run(`${readRecipe(FEED_GUIDE, 'u003c')}\nreturn toScript(page)`, { page })
    const html = `<!doctype html><link rel=icon href=data:,><div id=root>${renderToString(element)}</div>
      ${script}<script type=module src=/client.js></script>`
    const server = createServer(({ url = '/' }, response) => {
      response.setHeader('content-type', url === '/' ? 'text/html' : 'text/javascript')
      response.end(url === '/' ? html : readScript(url))
    }).listen(0, '127.0.0.1')
    cleanups.push(() => server.close())
    await once(server, 'listening')
    const browser = await chromium.launch(chromiumOptions())
    cleanups.push(() => browser.close())
    const tab = await browser.newPage()
    tab.setDefaultTimeout(150_000)
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
    const shows = (expected: string[]) =>
      waitFor(`the list from ${expected[0]} to ${expected.at(-1)}`, async () => {
        const shown = await tab.locator('li').allTextContents()
        return (
          shown
            .map((text) => text.trim())
            .reverse()
            .join() === expected.join()
        )
      })
    const post = async (text: string) => {
      await tab.getByLabel('New post').fill(text)
      await tab.getByLabel('New post').press('Enter')
    }
    return { node, app, render, html, tab, url, shows, post }
  }

  it('hydrates in strict mode and goes live, through an outage with a post in it, without a warning', async () => {
    const { node, app, render, html, tab, url, shows, post } = await start()
    expect(html.match(/(?<=<li>)m\d+/g)?.reverse()).to.deep.equal(texts(10, 60))
    const warnings: string[] = []
    tab.on('pageerror', ({ message }) => warnings.push(message))
    tab.on('console', (message) => {
      const isOutage = message.text().startsWith('WebSocket connection to') // The browser itself logs that.
      if (['warning', 'error'].includes(message.type()) && !isOutage) warnings.push(message.text())
    })

    await node.stop()
    expect(renderToString(await app.default())).to.include('<ul></ul>')
    expect(app.logged.at(-1)).to.include('without posts')
    await tab.goto(url)
    expect(await tab.evaluate('globalThis.hasRun')).to.equal(undefined)
    expect(await tab.evaluate('initialPage.messages[0].data.note')).to.equal(MARKUP)
    await tab.locator('form button:enabled').waitFor()
    await post('during the outage')
    await shows([...texts(10, 60), 'during the outage sending'])

    await node.start()
    await tab.getByText('live', { exact: true }).waitFor()
    await shows([...texts(10, 60), 'during the outage stored'])
    await tab.getByText('Older posts').click()
    await shows([...texts(0, 60), 'during the outage stored'])
    expect([await tab.evaluate('removed'), warnings]).to.deep.equal([[], []])
    expect(renderToString(await render())).to.include('<li>during the outage')
  })
})
