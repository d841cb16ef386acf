// Runs the React component of docs/feed.md that is built on the two clients, in Chromium.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { expect } from 'chai'
import { build } from 'esbuild'
import { chromium } from 'playwright-core'
import { Resources } from '../../service-node/test/helpers/resources.ts'
import { chromiumOptions } from '../helpers/browsers.ts'
import { startHistoryNode, TOPIC, texts } from '../helpers/history-node.ts'
import { serveTestPage } from '../helpers/test-page.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { FEED_GUIDE } from './feed-app.ts'
import { readSample } from './recipes.ts'

const MOUNT = `
  import { StrictMode } from 'react'
  import { createRoot } from 'react-dom/client'
  import { createLightNode } from 'waku-light/node'

  export async function mount(address) {
    const node = await createLightNode({ serviceNodes: [address] })
    const root = createRoot(document.body.appendChild(document.createElement('div')))
    root.render(<StrictMode><LiveFeed node={node} /></StrictMode>)
  }`

describe('the live feed in React [slow]', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  it('starts during an outage, and then pages, posts and follows in Strict Mode', async () => {
    const service = await startHistoryNode(30)
    resources.add(() => service.close())
    mkdirSync('.cache', { recursive: true })
    const folder = mkdtempSync('.cache/live-feed-')
    resources.add(() => rmSync(folder, { recursive: true }))
    const sample = readSample(FEED_GUIDE, 'LiveFeed').replace('/team-chat/1/feed/plain', TOPIC)
    // Strict Mode needs the development build of React, which the minified test page would not choose.
    await build({
      stdin: { contents: sample + MOUNT, loader: 'tsx', resolveDir: '.' },
      jsx: 'automatic',
      bundle: true,
      format: 'esm',
      outfile: `${folder}/app.js`
    })
    const served = await serveTestPage(pathToFileURL(`${folder}/app.js`))
    resources.add(() => served.close())
    const browser = await chromium.launch(chromiumOptions())
    resources.add(() => browser.close())
    const tab = await browser.newPage()
    tab.setDefaultTimeout(150_000)
    const warnings: string[] = []
    tab.on('pageerror', ({ message }) => warnings.push(message))
    tab.on('console', (message) => {
      const isOutage = message.text().startsWith('WebSocket connection to')
      if (['warning', 'error'].includes(message.type()) && !isOutage) warnings.push(message.text())
    })
    const shows = (expected: string[]) =>
      waitFor(`the list from ${expected[0]} to ${expected.at(-1)}`, async () => {
        return (await tab.locator('li').allTextContents()).reverse().join() === expected.join()
      })
    const indicates = (status: string) => tab.getByRole('status').getByText(status).waitFor()

    await service.stop()
    await tab.goto(served.url)
    await tab.evaluate(`page.mount('${service.address}')`)
    await tab.getByRole('alert').waitFor()
    await service.start()
    await indicates('ready')
    await shows(texts(10, 30))
    await tab.getByText('Older posts').click()
    await shows(texts(0, 30))
    await service.add(30, 32)
    await tab.getByLabel('New post').fill('<b>hello</b>')
    await tab.getByLabel('New post').press('Enter')
    await shows([...texts(0, 32), '<b>hello</b>'])
    await waitFor('an empty draft', async () => !(await tab.getByLabel('New post').inputValue()))
    expect(await tab.getByRole('alert').or(tab.getByText('Older posts')).count()).to.equal(0)
    await service.stop()
    await indicates('connecting')
    expect(warnings).to.deep.equal([])
  })
})
