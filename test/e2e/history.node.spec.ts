import { readdirSync, readFileSync } from 'node:fs'
import { lpStream } from '@libp2p/utils'
import { expect } from 'chai'
import { type Browser, chromium, type Page } from 'playwright-core'
import type { PreviewServer } from 'vite'
import { STORE_BETA4_PROTOCOL } from 'waku-light/wire'
import type { ServiceNodeOptions } from 'waku-light-service-node'
import { Archive } from '../helpers/archive.ts'
import { chromiumOptions } from '../helpers/browsers.ts'
import { startHistoryNode, TOPIC, texts } from '../helpers/history-node.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { startScriptedNode } from '../node/helpers/scripted-node.ts'
import { serveExample } from './serve-example.ts'

const PHONE = { width: 360, height: 560 }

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
    page
      .locator('li:has(a)')
      .evaluateAll((items) => items.map((item) => item.lastChild?.textContent))
  const shows = (wanted: string[]) =>
    // Reading fails while the page navigates.
    waitFor(wanted.join(), async () => (await read().catch(() => [])).join() === wanted.join())
  const row = (text: string) => page.locator('li', { hasText: new RegExp(`${text}(?!\\d)`) })
  const marked = () =>
    page
      .locator('[aria-current]')
      .evaluateAll((items) => items.map((item) => item.lastChild?.textContent))
  const isInView = (text: string) =>
    row(text).evaluate((item) => {
      const [inner, outer] = [item, item.parentElement!].map((one) => one.getBoundingClientRect())
      return inner!.top > outer!.top - 2 && inner!.bottom < outer!.bottom + 2
    })
  const notice = () => page.locator('#notice').textContent()
  const countSaved = () =>
    page.evaluate(async () => {
      const read = <T>(request: IDBRequest<T>) =>
        new Promise<T>((resolve) => (request.onsuccess = () => resolve(request.result)))
      const [info] = await indexedDB.databases()
      if (info === undefined) return 0
      const database = await read(indexedDB.open(info.name!))
      const counting = read(database.transaction('entries').objectStore('entries').count())
      return await counting.finally(() => database.close())
    })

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
    await waitFor('the message', async () => (await read()).slice(-2).join() === 'm25,hello')
    await page.goBack()
    await shows(texts(3, 13))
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
      expect(await notice()).to.equal('')
    }
  })

  it('starts an empty history with a message, which is sent once and stays text', async () => {
    await open(0)
    await says('New messages appear here.')
    await send('<b>hello</b>')
    await shows(['<b>hello</b>'])
    await waitFor('an empty field', async () => !(await page.locator('#send input').inputValue()))
    await send('again')
    await shows(['<b>hello</b>', 'again'])
    expect(await page.locator('li').count()).to.equal(2)
  })

  it('shows why the node has refused a message, which can be sent again or discarded', async () => {
    let isRefusing = true
    await open(0, { validate: () => !isRefusing || { reason: 'No ads, please' } })
    for (const text of ['hello', 'buy now']) {
      await send(text)
      await row(text).getByText('Not sent: No ads, please').waitFor()
    }
    await page.reload()
    await row('buy now').getByRole('button', { name: 'Discard' }).click()
    await row('buy now').waitFor({ state: 'detached' })
    isRefusing = false
    await button('Retry').click()
    await shows(['hello'])
    expect(await page.locator('li').count()).to.equal(1)
  })

  it('sends nothing for a blank message', async () => {
    await open(0)
    for (const text of ['   ', '\u00a0\u200b', ' hello ']) await send(text)
    await waitFor('the message', async () => (await read()).join().includes('hello'))
    expect(await read()).to.deep.equal(['hello'])
    expect(await page.locator('li').count()).to.equal(1)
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

  it('shows a message from an older page during an outage, and sends it once after a reload', async () => {
    const node = await open(25)
    await visit(`node=${node.address}&date=${new Date(node.timeOf(0)).toISOString()}`)
    await shows(texts(0, 10))
    await node.stop()
    await send('hello')
    await row('hello').getByText('Waiting').waitFor()
    await waitFor('the message to be saved', countSaved) // It is shown before that.
    await page.reload()
    await row('hello').getByText('Waiting').waitFor()
    await node.start()
    await waitFor('the message', async () => (await read()).slice(-2).join() === 'm24,hello')
    expect(await row('hello').count()).to.equal(1)
    expect(await isInView('hello')).to.equal(true)
  })

  it('posts from an older page in a browser that forbids storage', async () => {
    await page.addInitScript(() => {
      for (const name of ['indexedDB', 'localStorage', 'sessionStorage']) {
        Object.defineProperty(window, name, {
          get() {
            throw new DOMException('Access is denied', 'SecurityError')
          }
        })
      }
    })
    const node = await open(12)
    await visit(`node=${node.address}&date=${new Date(node.timeOf(0)).toISOString()}`)
    await shows(texts(0, 10))
    await send('hello')
    await waitFor('the message', async () => (await read()).slice(-2).join() === 'm11,hello')
    await says('This browser cannot save')
  })

  it('follows new messages after the list has shrunk, unless the reader has scrolled up', async () => {
    await page.setViewportSize({ ...PHONE, height: 700 })
    const node = await open(12)
    await shows(texts(2, 12))
    const add = async (number: number) => {
      await node.add(number, number + 1)
      await shows(texts(2, number + 1))
      return await isInView(`m${number}`)
    }
    await page.setViewportSize(PHONE)
    expect(await add(12), 'in a smaller window').to.equal(true)
    await page.locator('footer').evaluate((footer) => footer.append(' A notice.'.repeat(10)))
    expect(await add(13), 'above a notice').to.equal(true)
    await row('m2').evaluate((item) => item.scrollIntoView())
    expect(await add(14), 'after scrolling up').to.equal(false)
    await send('hello')
    await shows([...texts(2, 15), 'hello'])
    expect(await isInView('hello')).to.equal(true)
  })

  it('marks and shows the message of a date, also near either end on a phone', async () => {
    await page.setViewportSize(PHONE)
    const node = await open(25)
    const expected = { m0: -100, m1: 1, m12: 11.5, m23: 23, m24: 50 }
    for (const [text, minute] of Object.entries(expected)) {
      await visit(`node=${node.address}&date=${new Date(node.timeOf(minute)).toISOString()}`)
      await row(text).waitFor()
      expect(await marked()).to.deep.equal([text])
      expect(await isInView(text), text).to.equal(true)
    }
  })

  it('says that the message of a link is gone, but not if the link only has punctuation', async () => {
    const node = await open(25)
    const anchor = await row('m16').getAttribute('id')
    for (const around of [`${anchor}).`, `“${anchor}”`, anchor!.replace(/[-_]+$/, '')]) {
      await visit(`node=${node.address}&around=${around}`)
      await shows(texts(11, 21))
      expect([await marked(), await notice()]).to.deep.equal([['m16'], ''])
    }
    await node.remove(16)
    await page.reload()
    await says('The linked message is no longer available.')
    expect(await read()).to.deep.equal([...texts(11, 16), ...texts(17, 22)])
    expect(await marked()).to.deep.equal([])
  })

  it('drops a removed message, and keeps the focus in a later one', async () => {
    await page.clock.install()
    const node = await open(5)
    const link = row('m4').getByRole('link')
    await link.focus()
    await node.remove(2)
    await waitFor('the removal', async () => {
      await page.clock.fastForward(2_000)
      return (await read()).join() === 'm0,m1,m3,m4'
    })
    expect(await link.evaluate((one) => one === document.activeElement)).to.equal(true)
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

  it('shows the newest page for a damaged link, and a message that is sent there', async () => {
    const { address } = await open(3)
    for (const place of ['date=yesterday', 'around=Ag', `after=${'A'.repeat(63)}`]) {
      await visit(`node=${address}&${place}`)
      await says('This link is damaged')
      await shows(texts(0, 3))
    }
    await send('hello')
    await shows([...texts(0, 3), 'hello'])

    await visit(`node=${address}&topic=lobby`)
    await says('Cannot open this link')
    expect(await button('Send').isVisible()).to.equal(false)
  })

  it('asks for a missing or invalid node, and then opens the rest of the link', async () => {
    const { address } = await open(0)
    const topic = '/team-chat/1/other/plain'
    await visit(`node=${address}&topic=${topic}`)
    await send('hello')
    const anchor = await page.locator('li:has(a)').getAttribute('id')
    await visit(`topic=${topic}&around=${anchor}`)
    await page.getByLabel('Address').fill('/ip4/127.0.0.1/tcp/port/ws')
    await button('Open').click()
    await says('Cannot open this link')
    await page.getByLabel('Address').fill(address)
    await button('Open').click()
    await shows(['hello'])
    expect(await marked()).to.deep.equal(['hello'])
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
