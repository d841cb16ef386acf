import { createHash } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { type Browser, chromium, type Locator, type Page } from 'playwright-core'
import type { PreviewServer } from 'vite'
import { createKeyPair, encrypt, formatKey, parseKey } from 'waku-light/encryption'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import { StoreClient } from 'waku-light/store'
import { createServiceNode, type ServiceNode } from 'waku-light-service-node'
import { chromiumOptions } from '../helpers/browsers.ts'
import { collect } from '../helpers/collect.ts'
import { type RelayingNode, startRelayingNode } from './relaying-node.ts'
import { serveExample } from './serve-example.ts'

const NETWORK = { clusterId: 66, shardCount: 8 }
const TIMEOUT_MS = 150_000
const PHOTO = { name: 'chat.webp', mimeType: 'image/webp', buffer: readFileSync('docs/chat.webp') }

// One story: each test goes on where the one before has stopped.
describe('the example inbox [slow]', () => {
  let server: PreviewServer
  let browser: Browser
  let first: ServiceNode
  let second: RelayingNode
  let agent: Page
  let ada: Page
  let link: URL
  let folder: string
  const errors: string[] = []

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'waku-light-inbox-'))
    server = await serveExample('inbox')
    browser = await chromium.launch(chromiumOptions())
    first = await createServiceNode({ ...NETWORK, listen: ['/ip4/127.0.0.1/tcp/0/ws'] })
    // The visitors' node. After a restart, it fetches from the agent's what it has missed.
    second = await startRelayingNode(first, { ...NETWORK, database: join(folder, 'second.db') })
    const address = first.multiaddrs[0]!.split('/p2p/')[0]!
    agent = await open(`${server.resolvedUrls!.local[0]}?node=${address}`)
    link = new URL((await agent.getByText('Open as a visitor').getAttribute('href'))!)
    link.searchParams.set('node', second.address)
  })

  afterEach(() => expect(errors.splice(0)).to.deep.equal([]))

  after(async () => {
    await browser?.close()
    await server?.close()
    await second?.close()
    await first?.close()
    rmSync(folder, { recursive: true })
  })

  const row = (name: string): Locator => agent.locator('.row', { hasText: name })

  /** Opens a page in a browser profile of its own. The policy is off, so that it cannot hide a script that the page would run. */
  async function open(url: string): Promise<Page> {
    const context = await browser.newContext({ locale: 'en-GB', bypassCSP: true })
    context.setDefaultTimeout(TIMEOUT_MS)
    const page = await context.newPage()
    page.on('pageerror', ({ message }) => errors.push(message))
    await page.goto(url)
    return page
  }

  async function visit(name: string): Promise<Page> {
    const page = await open(link.href)
    await page.getByLabel('Your name').fill(name)
    await page.keyboard.press('Enter')
    return page
  }

  /** Returns the newest payload of a topic, in hex. */
  async function fetchNewest(topic: string): Promise<string> {
    const node = await createLightNode({ serviceNodes: [second.address] })
    const messages = await collect(new StoreClient(node).query({ contentTopics: [topic] }))
    await node.close()
    return Buffer.from(messages.at(-1)!.payload).toString('hex')
  }

  it('lists visitors with unread counts and who is online, and lets the agent answer', async () => {
    ada = await visit('Ada')
    await say(ada, 'My parcel is late')
    await say(ada, 'It is number 7')
    const grace = await visit('<b>Grace</b>')
    await say(grace, 'Hello')
    await row('Ada').getByLabel('2 unread').waitFor()
    await row('<b>Grace</b>').getByLabel('1 unread').waitFor()
    await row('Grace').getByLabel('online').waitFor()
    await row('Ada').click()
    await row('Ada').getByLabel('unread').waitFor({ state: 'detached' })
    await row('Grace').click()
    await say(ada, 'Anybody there?')
    await row('Ada').getByLabel('1 unread').click()
    await say(agent, 'I will look')
    await message(ada, 'I will look').waitFor()
    await ada.getByText('Online', { exact: true }).waitFor()
    expect(await textsOf(grace)).to.deep.equal(['Hello'])

    expect(await databasesOf(grace)).to.have.length(3)
    const otherTab = await grace.context().newPage()
    await otherTab.goto(link.href)
    await message(otherTab, 'Hello').waitFor()
    await leave(grace)
    await grace.getByText('You have left').waitFor()
    await otherTab.getByText('You have left').waitFor()
    expect(await databasesOf(grace)).to.deep.equal([])
    expect(await grace.evaluate(() => localStorage.length)).to.equal(0)
    await row('Grace').getByLabel('online').waitFor({ state: 'detached' })
    await grace.context().close()
  })

  it('sends photos both ways', async () => {
    for (const [from, to] of [
      [ada, agent],
      [agent, ada]
    ] as const) {
      await attach(from, PHOTO)
      const photo = to.locator('.message:not(.own) img')
      const hash = await photo.evaluate(async (image: HTMLImageElement) => {
        await image.decode()
        const bytes = await (await fetch(image.src)).arrayBuffer()
        return [...new Uint8Array(await crypto.subtle.digest('SHA-256', bytes))]
      })
      expect(hash).to.deep.equal([...createHash('sha256').update(PHOTO.buffer).digest()])
    }
  })

  it('shows names of files as text, and runs no HTML or SVG', async () => {
    const script = '<script>localStorage.setItem("ran", "yes")</script>'
    const svg = `<svg xmlns="http://www.w3.org/2000/svg">${script}</svg>`
    for (const [name, mimeType, content] of [
      ['<img src=x>.html', 'text/html', script],
      ['drawing.svg', 'image/svg+xml', svg],
      ['disguised.png', 'image/png', script]
    ] as const) {
      await attach(ada, { name, mimeType, buffer: Buffer.from(content) })
      const file = message(agent, name)
      await file.getByText(mimeType).waitFor()
      if (mimeType !== 'image/png') await file.getByText('Download').click()
      const url = (await file.getByText('Save').getAttribute('href'))!
      // A frame navigates as "open in new tab" does, and has the page's origin too.
      const type = await agent.evaluate(async (src) => {
        document.body.append(Object.assign(document.createElement('iframe'), { src, hidden: true }))
        return (await (await fetch(src)).blob()).type
      }, url)
      expect(type).to.equal(mimeType === 'image/png' ? mimeType : 'application/octet-stream')
    }
    await say(ada, 'That was all')
    await message(agent, 'That was all').waitFor()
    expect(await agent.evaluate(() => localStorage.getItem('ran'))).to.equal(null)
  })

  it('ignores messages of a wrong shape', async () => {
    const node = await createLightNode({ serviceNodes: first.multiaddrs })
    const lightPush = new LightPushClient(node)
    const publicKey = parseKey(link.searchParams.get('to')!)
    const eve = createKeyPair()
    const ids = [publicKey, eve.publicKey].map((key) => formatKey(key).slice(2, 24))
    const shapes = [null, 7, [], { text: {} }, { text: '', file: 7 }, { text: '', file: 'x' }]
    for (const name of [ids[0], ids.toSorted().join('.')]) {
      for (const data of [...shapes, { text: 'Eve' }]) {
        const payload = new TextEncoder().encode(JSON.stringify(data))
        const content = await encrypt(payload, { publicKey, signingKey: eve.privateKey })
        await lightPush.push({ contentTopic: `/inbox/1/${name}/rfc26`, ...content })
      }
    }
    await node.close()
    await row('Eve').getByLabel('1 unread').click()
    await message(agent, 'Eve').waitFor()
    expect(await textsOf(agent)).to.deep.equal(['Eve'])
    expect(await agent.locator('.row').count()).to.equal(3)
  })

  it('deletes a message from IndexedDB, on both sides, for good', async () => {
    await row('Ada').click()
    await say(ada, 'My password is swordfish')
    await message(ada, 'My password').getByText('Stored').waitFor()
    await message(agent, 'My password').waitFor()
    const cipherText = await fetchNewest((await topicsOf(ada))[0]!)
    const countStored = async (page: Page): Promise<number> =>
      (await dump(page)).buffers.filter((hex) => hex.includes(cipherText.slice(200, 264))).length
    for (const page of [ada, agent]) {
      expect(await countStored(page)).to.be.above(0)
      await message(page, 'My password').getByLabel('Delete').click()
      await page.getByText('Deleted from this browser').waitFor()
      expect(await countStored(page)).to.equal(0)
      await page.reload()
    }
    await row('Ada').click()
    await say(ada, 'Please forget that')
    await message(agent, 'Please forget that').waitFor()
    await message(ada, 'Please forget that').getByText('Stored').waitFor()
    for (const page of [ada, agent]) {
      expect(await message(page, 'My password').count()).to.equal(0)
      expect(await countStored(page)).to.equal(0)
    }
  })

  it('keeps messages through an outage and a reload, and never sends a cancelled one', async () => {
    await second.stop()
    await ada.getByText('No connection').waitFor()
    const alan = await visit('Alan')
    // The page goes as soon as it shows the message, so the knock has to be saved by then.
    const reloaded = alan.waitForEvent('load')
    await alan.evaluate(() => {
      const observer = new MutationObserver(() => {
        if (document.querySelector('.message')) {
          observer.disconnect()
          location.reload()
        }
      })
      observer.observe(document.body, { childList: true, subtree: true })
    })
    await say(alan, 'First words, offline')
    await reloaded
    await say(ada, 'Written in anger')
    await say(ada, 'Written offline')
    await say(agent, 'Answered meanwhile')
    await ada.reload()
    await message(ada, 'Written offline').getByText('Waiting').waitFor()
    await message(ada, 'Written in anger').getByLabel('Delete').click()
    await ada.getByText('Message deleted before it was sent').waitFor()
    await attach(ada, { ...PHOTO, name: 'late.webp' })
    await message(agent, 'Answered meanwhile').getByText('Stored').waitFor()
    await second.start()
    await message(agent, 'Written offline').waitFor()
    await message(ada, 'Answered meanwhile').waitFor()
    await agent.getByAltText('late.webp').waitFor()
    await row('Alan').getByLabel('1 unread').waitFor()
    expect((await textsOf(agent)).filter((text) => text.startsWith('Written'))).to.deep.equal([
      'Written offline'
    ])
    await alan.context().close()
  })

  it('forgets a conversation that the agent leaves, and then the whole inbox', async () => {
    await row('Eve').click()
    const tag = (await agent.getByText('· key').locator('visible=true').innerText()).slice(-8)
    const isKept = async () => (await topicsOf(agent)).some((topic) => topic.includes(tag))
    expect(await isKept()).to.equal(true)
    await leave(agent)
    await row('Eve').waitFor({ state: 'detached' })
    expect(await isKept()).to.equal(false)
    await agent.reload()
    await row('Alan').getByLabel('1 unread').waitFor()
    expect(await row('Eve').count()).to.equal(0)
    expect(await topicsOf(agent)).to.have.length(3)

    await leave(agent, 'Log out')
    await agent.getByText('You have left').waitFor()
    expect(await databasesOf(agent)).to.deep.equal([])
    expect(await agent.evaluate(() => localStorage.length)).to.equal(0)
  })
})

const threadOf = (page: Page): Locator => page.locator('.thread:not([hidden])')
const message = (page: Page, hasText: string) => threadOf(page).locator('.message', { hasText })
const textsOf = (page: Page) => threadOf(page).locator('.bubble p').allInnerTexts()

async function say(page: Page, text: string): Promise<void> {
  await threadOf(page).getByLabel('Message', { exact: true }).fill(text)
  await page.keyboard.press('Enter')
  await message(page, text.slice(0, 40)).waitFor()
}

async function attach(page: Page, file: typeof PHOTO): Promise<void> {
  await threadOf(page).locator('input[type=file]:enabled').setInputFiles(file)
}

async function leave(page: Page, name = 'Leave'): Promise<void> {
  await page.getByRole('button', { name, exact: true }).click()
  await page.getByRole('button', { name: `${name} and delete` }).click()
}

async function databasesOf(page: Page): Promise<unknown[]> {
  return await page.evaluate(() => indexedDB.databases())
}

/** Returns the topics of conversations that a page's databases mention. */
async function topicsOf(page: Page): Promise<string[]> {
  const { texts } = await dump(page)
  return [...new Set(texts.join(' ').match(/\/inbox\/1\/[\w-]+\.[\w-]+\/rfc26/g))]
}

/** Returns all texts in the keys and values of a page's databases, and all buffers in hex. */
async function dump(page: Page): Promise<{ texts: string[]; buffers: string[] }> {
  return await page.evaluate(async () => {
    const found = { texts: [] as string[], buffers: [] as string[] }
    const resultOf = <T>(request: IDBRequest<T>): Promise<T> =>
      new Promise((resolve) => request.addEventListener('success', () => resolve(request.result)))
    const toHex = (bytes: Uint8Array): string =>
      Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
    const visit = (value: unknown): void => {
      if (typeof value === 'string') found.texts.push(value)
      else if (value instanceof ArrayBuffer) found.buffers.push(toHex(new Uint8Array(value)))
      else if (ArrayBuffer.isView(value)) visit(value.buffer)
      else if (typeof value === 'object') Object.values(value ?? {}).forEach(visit)
    }
    for (const { name = '' } of await indexedDB.databases()) {
      const database = await resultOf(indexedDB.open(name))
      for (const table of database.objectStoreNames) {
        const store = database.transaction(table).objectStore(table)
        visit(await Promise.all([resultOf(store.getAll()), resultOf(store.getAllKeys())]))
      }
      database.close()
    }
    return found
  })
}
