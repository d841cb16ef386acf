// Tries the built website in Chromium: its search, the look of the reference, and its width on a phone.
import { chromium } from 'playwright-core'
import { preview } from 'vite'
import { chromiumOptions } from '../../test/helpers/browsers.ts'
import { findPort } from './ports.ts'

/** @import { Page } from 'playwright-core' */

/** Only ends a check that hangs. */
const TIMEOUT_MS = 120_000

/** What readers search for, and the page that has to be the first result. */
const SEARCHES = {
  cursor: '/docs/history.html',
  pagination: '/docs/history.html',
  logging: '/docs/troubleshooting.html',
  encrypt: '/docs/more/encryption.html', // although a function has this name
  StoreClient: '/api/store/StoreClient.html',
  LightNode: '/api/node/LightNode.html',
  openChannel: '/api/channel/openChannel.html'
}

/** One page of each kind, and some with very long names. */
const PHONE_PAGES = [
  '/',
  '/docs/history.html',
  '/api/store.html',
  '/api/store/StoreClient.html',
  '/api/wire/decodeFilterSubscribeResponse.html'
]

/**
 * @param {string} folder - of the built website
 * @returns {Promise<string[]>} the problems
 */
export async function checkInBrowser(folder) {
  const port = await findPort()
  const browser = await chromium.launch(chromiumOptions())
  let server
  try {
    server = await preview({
      configFile: false,
      appType: 'mpa',
      logLevel: 'error',
      build: { outDir: folder },
      preview: { host: '127.0.0.1', port, strictPort: true }
    })
    const page = await browser.newPage({ baseURL: `http://127.0.0.1:${port}` })
    page.setDefaultTimeout(TIMEOUT_MS)
    return [
      ...(await checkSearch(page)),
      ...(await checkLabels(page)),
      ...(await checkSidebar(page)),
      ...(await checkPhone(page))
    ]
  } finally {
    await browser.close()
    await server?.close()
  }
}

/**
 * Opens a page that has to exist.
 * @param {Page} page
 * @param {string} path
 */
async function open(page, path) {
  const response = await page.goto(path)
  if (!response.ok()) throw new Error(`the website has no page ${path}`)
}

/** @param {Page} page */
async function checkSearch(page) {
  const problems = []
  await open(page, '/start.html')
  const input = page.locator('#localsearch-input')
  const results = page.locator('.VPLocalSearchBox .result')
  // The key does nothing until the scripts of the page have started.
  for (let left = TIMEOUT_MS / 100; left > 0 && !(await input.isVisible()); left--) {
    await page.keyboard.press('/')
    await page.waitForTimeout(100)
  }
  for (const [query, expected] of Object.entries(SEARCHES)) {
    await input.fill('')
    await results.first().waitFor({ state: 'detached' })
    await input.fill(query)
    const first = await results.first().getAttribute('href')
    if (first.split('#')[0] !== expected) {
      problems.push(`a search for "${query}" finds ${first} first instead of ${expected}`)
    }
  }
  return problems
}

/** @param {Page} page */
async function checkLabels(page) {
  await open(page, '/api/store/StoreClient.html')
  const sizeOf = (locator) =>
    locator.first().evaluate((one) => Number.parseFloat(getComputedStyle(one).fontSize))
  const method = await sizeOf(page.locator('#page'))
  const label = await sizeOf(page.locator('.vp-doc').getByText('Throws', { exact: true }))
  return method >= 1.5 * label
    ? []
    : [`the heading of a method (${method} px) looks like the label "Throws" (${label} px)`]
}

/** @param {Page} page */
async function checkSidebar(page) {
  await open(page, '/api/resume.html')
  const linksOf = (selector) => page.$$eval(selector, (links) => links.map(({ href }) => href))
  const listed = await linksOf('.VPSidebar a')
  const main = await linksOf('#start-here + table td:first-child a')
  if (main.length === 0) return ['api/resume lacks a table of names']
  return main.filter((link) => !listed.includes(link)).map((link) => `the sidebar lacks ${link}`)
}

/** @param {Page} page */
async function checkPhone(page) {
  const problems = []
  await page.setViewportSize({ width: 360, height: 640 })
  for (const path of PHONE_PAGES) {
    await open(page, path)
    const isTooWide = await page.$$eval('html, h1, table', (elements) =>
      elements.some((one) => one.scrollWidth > one.clientWidth)
    )
    if (isTooWide) problems.push(`${path} scrolls sideways on a phone`)
  }
  return problems
}
