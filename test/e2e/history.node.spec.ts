import { readdirSync, readFileSync } from 'node:fs'
import { lpStream } from '@libp2p/utils'
import { expect } from 'chai'
import { type Browser, chromium, type Page } from 'playwright-core'
import type { PreviewServer } from 'vite'
import { LIGHT_PUSH_3 } from 'waku-light/light-push'
import { STORE_BETA4_PROTOCOL, STORE_QUERY_3_PROTOCOL } from 'waku-light/wire'
import type { ServiceNodeOptions } from 'waku-light-service-node'
import { Archive } from '../helpers/archive.ts'
import { chromiumOptions } from '../helpers/browsers.ts'
import { startHistoryNode, TOPIC, texts } from '../helpers/history-node.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { startScriptedNode } from '../node/helpers/scripted-node.ts'
import { serveExample } from './serve-example.ts'

describe('the history viewer [slow]', () => {
  const cleanups: (() => unknown)[] = []
  let server: PreviewServer
  let browser: Browser
  let page: Page
  let errors: Error[]

  before(async () => {
    server = await serveExample('history')
    browser = await chromium.launch(chromiumOptions())
  })
  after(async () => {
    await browser?.close()
    await server?.close()
  })
  beforeEach(async () => {
    errors = []
    page = await browser.newPage({ timezoneId: 'UTC' })
    page.setDefaultTimeout(150_000)
    page.on('pageerror', (error) => errors.push(error))
  })
  afterEach(async () => {
    await page.close()
    for (const cleanup of cleanups.splice(0)) await cleanup()
    expect(errors).to.deep.equal([])
  })

  const visit = (query: string) => page.goto(`${server.resolvedUrls?.local[0]}?${query}`)
  const button = (name: string) => page.getByRole('button', { name, exact: true })
  const says = (text: string) => page.getByText(text).waitFor()
  const read = () =>
    page.locator('li').evaluateAll((items) => items.map((item) => item.lastChild?.textContent))
  const shows = (wanted: string[]) =>
    // Reading fails while the page navigates.
    waitFor(wanted.join(), async () => (await read().catch(() => [])).join() === wanted.join())

  async function open(count: number, options?: ServiceNodeOptions) {
    const node = await startHistoryNode(count, options)
    cleanups.push(() => node.close())
    await visit(`node=${node.address}`)
    return node
  }

  /** Opens a node that has one store protocol. */
  async function openScripted(protocol: string, count: number) {
    const archive = new Archive()
    for (const [index, text] of texts(0, count).entries()) {
      const timestamp = BigInt(Date.UTC(2026, 0, 1, 0, index)) * 1_000_000n
      const payload = new TextEncoder().encode(text)
      archive.add({ contentTopic: TOPIC, payload, timestamp }, '/waku/2/rs/66/0')
    }
    const node = await startScriptedNode({ clusterId: 66, shards: [0] })
    cleanups.push(() => node.stop())
    await node.libp2p.handle(protocol, async (stream) => {
      const frames = lpStream(stream)
      const request = await frames.read()
      await frames.write(archive.answer(protocol, request.subarray()))
      await stream.close()
    })
    await visit(`node=${node.address}`)
    return node
  }

  async function send(text: string) {
    await page.getByLabel('Message', { exact: true }).fill(text)
    await button('Send').dblclick()
  }

  it('loads in both directions, jumps to a date, and goes to a message that it has sent', async () => {
    const node = await open(25)
    await shows(texts(15, 25))
    await says(TOPIC)
    expect(await button('Newer').isDisabled()).to.equal(true)
    for (const from of [5, 0]) {
      await button('Older').click()
      await shows(texts(from, 25))
      expect(await button('Older').isDisabled()).to.equal(from === 0)
    }
    await page.getByLabel('Date').fill(new Date(node.timeOf(8)).toISOString().slice(0, 16))
    await button('Jump').click()
    await shows(texts(3, 13))
    await node.add(25, 26)
    await page.reload()
    await shows(texts(3, 13))
    await button('Newer').click()
    await shows(texts(3, 23))
    await send('hello')
    await shows([...texts(17, 26), 'hello'])
  })

  it('has a link on each message, which marks it and goes live at the end', async () => {
    const node = await open(25)
    await button('Older').click()
    await shows(texts(5, 25))
    await page.locator('li', { hasText: 'm12' }).getByRole('link').click()
    await shows(texts(7, 17))
    expect(await page.locator('[aria-current]').textContent()).to.match(/m12$/)
    await button('Newer').click()
    await says('New messages appear here.')
    await node.add(25, 26)
    await shows(texts(7, 26))
    await page.getByLabel('Message', { exact: true }).fill('draft')
    await button('Newest').click()
    await shows(texts(16, 26))
    expect(await page.locator('#send input').inputValue()).to.equal('draft')
  })

  it('opens around the cursor of a link with `before` or `after`', async () => {
    const { address } = await open(25)
    const anchor = await page.locator('li', { hasText: 'm15' }).getAttribute('id')
    for (const name of ['before', 'after']) {
      await visit(`node=${address}&${name}=${anchor}`)
      await shows(texts(10, 20))
    }
  })

  it('starts an empty history with a message, which is sent once and stays text', async () => {
    await open(0)
    await says('New messages appear here.')
    await send('<b>hello</b>')
    await shows(['<b>hello</b>'])
    await waitFor('an empty field', async () => !(await page.locator('#send input').inputValue()))
    await send('again')
    await says('again')
    expect(await read()).to.deep.equal(['<b>hello</b>', 'again'])
  })

  it('keeps the text of a message that the node refuses', async () => {
    let isRefusing = false
    await open(0, { authorize: ({ action }) => action !== 'push' || !isRefusing })
    isRefusing = true
    await send('hello')
    await says('Your message was not sent.')
    expect(await page.locator('#send input').inputValue()).to.equal('hello')
  })

  it("posts although the device's clock is wrong", async () => {
    await open(0, { now: () => BigInt(Date.now() + 60_000) * 1_000_000n })
    await send('hello')
    await shows(['hello'])
    expect(await page.locator('#send input').inputValue()).to.equal('')
  })

  it('needs no file outside its folder', () => {
    for (const name of readdirSync('examples/history')) {
      expect(readFileSync(`examples/history/${name}`, 'utf8'), name).not.to.include('../')
    }
  })

  it('warns of a message that the node took without an answer', async () => {
    const node = await openScripted(STORE_QUERY_3_PROTOCOL, 0)
    await node.libp2p.handle(LIGHT_PUSH_3.protocol, async (stream) => {
      await lpStream(stream).read()
      await stream.close()
    })
    await page.reload()
    await send('hello')
    await says('Your message may have been sent.')
    expect(await page.locator('#send input').inputValue()).to.equal('hello')
  })

  it('says that the node is away, and loads the page once it is back', async () => {
    const node = await open(25)
    await shows(texts(15, 25))
    await node.stop()
    await button('Older').click()
    await says('Cannot load messages right now.')
    expect(await read()).to.deep.equal(texts(15, 25))
    await node.start()
    await shows(texts(5, 25))
    await says('New messages appear here.')
  })

  it('offers a way on from a damaged link, and from one without a node', async () => {
    const { address } = await open(3)
    await visit(`node=${address}&after=${'A'.repeat(63)}`)
    await says('This link is invalid.')
    await button('Newest').click()
    await shows(texts(0, 3))
    expect(page.url()).not.to.contain('after=')

    await visit('')
    await page.getByLabel('Address').fill(address)
    await button('Open').click()
    await shows(texts(0, 3))
  })

  it('adds new messages to the newest page, also after an outage', async () => {
    const node = await open(3)
    await shows(texts(0, 3))
    await node.add(3, 4)
    await shows(texts(0, 4))
    await node.stop()
    await says('Cannot load messages right now.')
    await node.start()
    await node.add(4, 6)
    await shows(texts(0, 6))
    await says('New messages appear here.')
  })

  it('turns pages at a node with an older protocol', async () => {
    await openScripted(STORE_BETA4_PROTOCOL, 15)
    await shows(texts(5, 15))
    await button('Older').click()
    await shows(texts(0, 15))
  })
})
