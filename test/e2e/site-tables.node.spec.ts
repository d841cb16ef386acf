import { globSync, readFileSync } from 'node:fs'
import { expect } from 'chai'
import { type Browser, chromium, type Page } from 'playwright-core'
import { createMarkdownRenderer } from 'vitepress'
import { chromiumOptions } from '../helpers/browsers.ts'

const THEME = 'node_modules/vitepress/dist/client/theme-default/styles'
const STYLES = [
  `${THEME}/vars.css`,
  `${THEME}/base.css`,
  `${THEME}/components/vp-doc.css`,
  'site/.vitepress/theme/style.css'
]

/** Typedoc takes too long for a test, so this stands for the widest tables of the API reference. */
const REFERENCE = `| Property | Type | Default value | Description |
| --- | --- | --- | --- |
| <a id="a"></a> \`allowPrivateAddressesOfDiscoveredNodes?\` | \`Pick\`\\<[\`DeprecatedResumeComponents\`](#a), \`"queryPages"\`\\> | \`DEFAULT_MAX_MESSAGE_BYTES\` | See https://example.org/specifications/waku/standards/core/message.html. |

| Parameter | Type |
| --- | --- |
| \`allowPrivateAddressesOfDiscoveredNodesAndTheirPeers\` | \`boolean\` |`

// Renders the tables with the website's options and styles, which is much faster than building it.
describe("the website's tables at a width of 360 px [slow]", () => {
  let browser: Browser
  let page: Page

  before(async () => {
    const { markdown } = await import(
      String(new URL('../../site/.vitepress/markdown.js', import.meta.url))
    )
    const renderer = await createMarkdownRenderer('.', markdown)
    const guides = globSync('{*,*/README,docs/**/*,service-node/docs/*}.md')
    const tables = guides.flatMap((file) => readFileSync(file, 'utf8').match(/(^\|.*\n)+/gm) ?? [])
    const html = await renderer.renderAsync([...tables, REFERENCE].join('\n'))
    browser = await chromium.launch(chromiumOptions())
    page = await browser.newPage({ viewport: { width: 360, height: 640 } })
    await page.setContent(`<!doctype html><div class="vp-doc" style="margin: 0 24px">${html}</div>`)
    for (const path of STYLES) await page.addStyleTag({ path })
  })

  after(() => browser?.close())

  it('are not cut off', async () => {
    const cut = await page.$$eval('table', (tables) =>
      tables.filter((one) => one.scrollWidth > one.clientWidth).map((one) => one.rows[1]?.innerText)
    )
    expect(cut).to.deep.equal([])
  })

  it('squeeze no sentence into a narrow column', async () => {
    const squeezed = await page.$$eval('td', (cells) =>
      cells
        .filter((one) => one.innerText.length > 40 && one.offsetWidth < 120)
        .map((one) => one.innerText)
    )
    expect(squeezed).to.deep.equal([])
  })

  it('name the column of a cell whose heading is hidden', async () => {
    const cell = page.locator('td', { hasText: 'example.org/specifications' })
    const label = await cell.evaluate((one) => getComputedStyle(one, '::before').content)
    expect(label).to.include('Description')
  })
})
