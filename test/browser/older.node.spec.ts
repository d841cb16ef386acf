import { readFileSync } from 'node:fs'
import { expect } from 'chai'
import { type Browser, chromium } from 'playwright-core'
import { Resources } from '../../service-node/test/helpers/resources.ts'
import { chromiumOptions } from '../helpers/browsers.ts'
import { startHistoryNode } from '../helpers/history-node.ts'
import { serveTestPage } from '../helpers/test-page.ts'

/** What Firefox 115 or iOS 16 lacks, and we do without. */
const SPARE = [
  'Map.groupBy',
  'Object.groupBy',
  'URL.canParse',
  'URL.parse',
  'String.prototype.isWellFormed',
  'Array.fromAsync',
  'Intl.Segmenter'
]
const NEEDED = ['Promise.withResolvers', 'AbortSignal.any']

describe('an older browser [slow]', () => {
  const resources = new Resources()
  let browser: Browser
  let pageUrl: string
  let nodeUrl: string

  before(async () => {
    const service = await startHistoryNode(0, { sync: true })
    resources.add(() => service.close())
    const served = await serveTestPage(new URL('older-programs.ts', import.meta.url))
    resources.add(() => served.close())
    browser = await chromium.launch(chromiumOptions())
    resources.add(() => browser.close())
    pageUrl = served.url
    nodeUrl = `ws://127.0.0.1:${service.address.split('/')[4]}`
  })
  after(() => resources.release())

  /** Returns the errors of the programs that do not work. */
  async function runWithout(names: string[], polyfills = '') {
    const page = await browser.newPage()
    const uncaught: Error[] = []
    page.on('pageerror', (error) => uncaught.push(error))
    await page.addInitScript(names.map((name) => `delete ${name};`).join('') + polyfills)
    await page.goto(pageUrl)
    const results = await page.evaluate<Record<string, string>>(`page.runPrograms('${nodeUrl}')`)
    const stillMissing = polyfills ? SPARE : names
    expect(
      await page.evaluate(`[${stillMissing.join()}].some(Boolean)`),
      'a global was added'
    ).to.equal(false)
    expect(uncaught).to.deep.equal([])
    return Object.fromEntries(Object.entries(results).filter(([, result]) => result !== 'works'))
  }

  it('is told at the first call what it lacks', async () => {
    const errors = await runWithout([...SPARE, ...NEEDED])
    expect(errors).to.have.keys(
      'clients',
      'files',
      'sync',
      'archive',
      'keys',
      'outbox',
      'channel',
      'logout'
    )
    for (const error of Object.values(errors)) {
      expect(error).to.match(/^ERR_UNSUPPORTED: .*Promise.withResolvers and AbortSignal.any/)
    }
  })

  it('is refused only what cannot work, as in Firefox 121', async () => {
    const errors = await runWithout([...SPARE, 'AbortSignal.any'])
    expect(errors).to.have.keys('outbox', 'channel')
    for (const error of Object.values(errors)) {
      expect(error).to.match(/^ERR_UNSUPPORTED: .*lacks AbortSignal.any;/)
    }
  })

  it("runs everything with the guide's polyfills", async () => {
    const [, polyfills] = /## Older browsers[^]*?```js\n([^]*?)```/.exec(
      readFileSync('docs/reference/platforms.md', 'utf8')
    )!
    expect(await runWithout([...SPARE, ...NEEDED], polyfills)).to.deep.equal({})
  })
})
