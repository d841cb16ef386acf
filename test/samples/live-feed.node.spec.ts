// Runs the React component of docs/feed.md that is built on `createFeed`, on a server and in Chromium.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { expect } from 'chai'
import { build } from 'esbuild'
import { type Browser, chromium, type Page } from 'playwright-core'
import { createElement } from 'react'
import { renderToString } from 'react-dom/server'
import { createFeed, StoreClient, text } from 'waku-light'
import { createLightNode } from 'waku-light/node'
import type { ServiceNodeOptions } from 'waku-light-service-node'
import { Resources } from '../../service-node/test/helpers/resources.ts'
import { chromiumOptions } from '../helpers/browsers.ts'
import { startHistoryNode, TOPIC, texts } from '../helpers/history-node.ts'
import { serveTestPage, type TestPage } from '../helpers/test-page.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { FEED_GUIDE } from './feed-app.ts'
import { readRecipe, readSample, run } from './recipes.ts'

const APP = `
  import { Activity, StrictMode } from 'react'
  import { createRoot, hydrateRoot } from 'react-dom/client'
  import { createLightNode } from 'waku-light/node'

  const container = document.createElement('div')
  let root
  let props = { room: 'lobby', mode: 'visible' }
  export let pages = 0
  const { page } = StoreClient.prototype
  StoreClient.prototype.page = function (...args) {
    pages++
    return page.apply(this, args)
  }

  export function show(changes) {
    const { mode, ...others } = (props = { ...props, ...changes })
    root ??= createRoot(document.body.appendChild(container))
    root.render(<StrictMode><Activity mode={mode}><LiveFeed {...others} /></Activity></StrictMode>)
  }

  export async function connect(address) {
    show({ node: await createLightNode({ serviceNodes: [address] }) })
  }

  export async function hydrate(html, initialPage, address) {
    document.body.appendChild(container).innerHTML = html
    const node = await createLightNode({ serviceNodes: [address] })
    function App() {
      const isInBrowser = useSyncExternalStore(() => () => {}, () => true, () => false)
      return <LiveFeed room="lobby" initialPage={initialPage} node={isInBrowser ? node : undefined} />
    }
    window.first = container.querySelector('li')
    hydrateRoot(container, <StrictMode><App /></StrictMode>)
  }`

describe('the live feed in React [slow]', () => {
  const [shared, resources] = [new Resources(), new Resources()]
  let served: TestPage
  let browser: Browser
  let tab: Page
  let warnings: string[]

  before(async () => {
    mkdirSync('.cache', { recursive: true })
    const folder = mkdtempSync('.cache/live-feed-')
    shared.add(() => rmSync(folder, { recursive: true }))
    // Strict Mode needs the development build of React, which the minified test page would not choose.
    await build({
      stdin: { contents: readSample(FEED_GUIDE, 'LiveFeed') + APP, loader: 'tsx', resolveDir: '.' },
      jsx: 'automatic',
      bundle: true,
      format: 'esm',
      outfile: `${folder}/app.js`
    })
    served = await serveTestPage(pathToFileURL(`${folder}/app.js`))
    shared.add(() => served.close())
    browser = await chromium.launch(chromiumOptions())
    shared.add(() => browser.close())
  })
  after(() => shared.release())
  afterEach(async () => {
    await resources.release()
    expect(warnings).to.deep.equal([])
  })

  async function open(count: number, options?: ServiceNodeOptions) {
    const service = await startHistoryNode(count, options)
    resources.add(() => service.close())
    tab = await browser.newPage()
    resources.add(() => tab.close())
    tab.setDefaultTimeout(150_000)
    warnings = []
    tab.on('pageerror', ({ message }) => warnings.push(message))
    tab.on('console', (message) => {
      const isOutage = message.text().startsWith('WebSocket connection to')
      if (['warning', 'error'].includes(message.type()) && !isOutage) warnings.push(message.text())
    })
    await tab.goto(served.url)
    return service
  }
  const call = (name: string, ...args: unknown[]) =>
    tab.evaluate(`page.${name}(...${JSON.stringify(args)})`)
  const read = async () => (await tab.locator('li').allTextContents()).reverse()
  const shows = (expected: string[]) =>
    waitFor(
      `the list from ${expected[0]} to ${expected.at(-1)}`,
      async () => (await read()).join() === expected.join()
    )
  const draft = () => tab.getByLabel('New post').inputValue()
  /** Takes the messages that the sample has logged for the developer. */
  function expectLogged(pattern: RegExp) {
    expect(warnings).to.not.deep.equal([])
    for (const text of warnings.splice(0)) expect(text).to.match(pattern)
  }
  async function post(words: string) {
    await tab.getByLabel('New post').fill(words)
    await tab.getByLabel('New post').press('Enter')
  }

  it('starts during an outage, and then pages, posts and follows in Strict Mode', async () => {
    const service = await open(30)
    await service.stop()
    await call('connect', service.address)
    await tab.getByText('Cannot read posts. Still trying…').waitFor()
    await service.start()
    await shows(texts(10, 30))
    expectLogged(/^cannot connect to/)
    await tab.getByText('Older posts').click()
    await shows(texts(0, 30))
    await service.add(30, 32)
    await post('<b>hello</b>')
    await shows([...texts(0, 32), '<b>hello</b>'])
    await waitFor('an empty draft', async () => !(await draft()))
    expect(await tab.getByRole('alert').or(tab.getByText('Older posts')).count()).to.equal(0)
  })

  it('keeps its older pages in a hidden Activity, and starts anew in another room', async () => {
    const service = await open(30)
    await call('connect', service.address)
    await shows(texts(10, 30))
    await tab.getByText('Older posts').click()
    await shows(texts(0, 30))
    await call('show', { mode: 'hidden' })
    await tab.locator('main').waitFor({ state: 'hidden' })
    await service.add(30, 32)
    await call('show', { mode: 'visible' })
    await shows(texts(0, 32))
    expect(await tab.evaluate('page.pages'), 'pages').to.equal(2)

    await tab.getByLabel('New post').fill('for the lobby')
    await call('show', { room: 'other' })
    await shows([])
    expect(await draft()).to.equal('')
    await service.add(32, 33)
    await post('elsewhere')
    await shows(['elsewhere'])
    await call('show', { room: 'lobby' })
    await shows(texts(13, 33))
  })

  it('is rendered on a server, and goes on from that page after hydration', async () => {
    const service = await open(30)
    const node = await createLightNode({ serviceNodes: [service.address] })
    resources.add(() => node.close())
    const store = new StoreClient(node)
    const initialPage = await store.page({ contentTopics: [TOPIC] }, { codec: text() })
    const recipe = readRecipe(FEED_GUIDE, 'LiveFeed', 'tsx').replace('export ', '')
    const React = await import('react')
    const { useEffect, useMemo, useSyncExternalStore } = React
    const imports = { React, useEffect, useMemo, useSyncExternalStore, createFeed, text }
    const LiveFeed = await run(`${recipe}; return LiveFeed`, imports)
    const html = renderToString(createElement(LiveFeed, { room: 'lobby', initialPage }))
    expect(html.match(/(?<=<li>)\w+/g)).to.deep.equal(texts(10, 30).reverse())

    await service.add(30, 31)
    await call('hydrate', html, initialPage, service.address)
    await shows(texts(10, 31))
    expect(await tab.evaluate('[first.isConnected, page.pages]')).to.deep.equal([true, 0])
    await tab.getByText('Older posts').click()
    await shows(texts(0, 31))
  })

  it('keeps the draft, and tells a post that was not sent from one that may be lost', async () => {
    let isRefusing = true
    const service = await open(0, {
      authorize: ({ action }) => action !== 'push' || !isRefusing,
      now: () => BigInt(Date.now() + 60_000) * 1_000_000n
    })
    await call('connect', service.address)
    await post('hello')
    await tab.getByText('Your post was not sent').waitFor()
    expectLogged(/403/)
    isRefusing = false
    await tab.reload()
    await call('connect', service.address)
    await post('hello')
    await tab.getByText('Your post may be lost').waitFor()
    expectLogged(/check the clock/)
    expect([await draft(), await tab.getByRole('alert').count()]).to.deep.equal(['hello', 1])
  })
})
