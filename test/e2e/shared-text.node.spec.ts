import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { type Browser, chromium, type Page } from 'playwright-core'
import type { PreviewServer } from 'vite'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import { createServiceNode } from 'waku-light-service-node'
import * as Y from 'yjs'
import { share } from '../../examples/shared-text/share.ts'
import { findPort } from '../../scripts/lib/ports.ts'
import { chromiumOptions } from '../helpers/browsers.ts'
import { isLong } from '../helpers/property.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { serveExample } from './serve-example.ts'

const OUTAGES = Number(process.env['TEXT_OUTAGES'] ?? (isLong ? 3 : 1))
const TOPIC = '/waku-light-text/1/notes/yjs'

describe('the shared text [slow]', () => {
  const cleanups: (() => unknown)[] = []
  let server: PreviewServer
  let browser: Browser
  let address: string
  let errors: Error[]

  before(async () => {
    server = await serveExample('shared-text')
    browser = await chromium.launch(chromiumOptions())
  })

  after(async () => {
    await browser?.close()
    await server?.close()
  })

  beforeEach(async () => {
    errors = []
    address = `/ip4/127.0.0.1/tcp/${await findPort()}/ws`
  })

  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
    expect(errors).to.deep.equal([])
  })

  /** Opens the page in a browser profile of its own. */
  async function openPage(): Promise<Page> {
    const page = await browser.newPage()
    cleanups.push(() => page.close())
    page.setDefaultTimeout(150_000)
    page.on('pageerror', (error) => errors.push(error))
    await page.goto(`${server.resolvedUrls?.local[0]}?node=${address}`)
    return page
  }

  async function startNode(
    options: { database?: string } = {}
  ): ReturnType<typeof createServiceNode> {
    const node = await createServiceNode({
      clusterId: 66,
      shardCount: 8,
      listen: [address],
      standalone: true,
      ...options
    })
    cleanups.push(() => node.close())
    return node
  }

  it('is the same in three pages that edit through outages and reloads, and in a fourth that joins last', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'waku-light-text-'))
    cleanups.push(() => rm(folder, { recursive: true }))
    const database = join(folder, 'node.db')
    let node = await startNode({ database })
    const pages = [await openPage(), await openPage(), await openPage()]
    const words: string[] = []
    const edit = async (): Promise<void> => {
      for (const page of pages) {
        words.push(`<${words.length}🙂>`)
        await page
          .locator('textarea:visible')
          .press(words.length % 2 ? 'Control+Home' : 'Control+End')
        await page.keyboard.insertText(`${words.at(-1)}😀`)
        await page.keyboard.press('Backspace')
      }
    }
    const allShow = (text: string): Promise<unknown> =>
      Promise.all(pages.map((page) => page.getByText(text).waitFor()))

    for (let outage = 0; outage < OUTAGES; outage++) {
      await edit()
      await node.close()
      await edit()
      await allShow('Offline: changes will be sent later')
      await pages[outage % 3]?.reload()
      await edit()
      node = await startNode({ database })
      await allShow('All changes sent')
    }
    pages.push(await openPage())
    const text = await waitFor('four equal texts', async () => {
      const texts = await Promise.all(pages.map((page) => page.locator('textarea').inputValue()))
      return new Set(texts).size === 1 && texts[0]
    })
    expect(text.split(/(?=<)/).sort()).to.deep.equal(words.sort())
  })

  it('keeps what is typed just before a reload, once and in its own document', async () => {
    await startNode()
    const page = await openPage()
    const url = page.url()
    const read = async (from = page): Promise<string> => {
      await from.getByText('All changes sent').waitFor()
      return await from.locator('textarea:visible').inputValue()
    }
    const typeAtUnload = (text: string): Promise<void> =>
      page.locator('textarea:visible').evaluate((editor: HTMLTextAreaElement, added) => {
        addEventListener('pagehide', () => {
          editor.value += added
          editor.dispatchEvent(new Event('input'))
        })
      }, text)
    await typeAtUnload('one')
    await page.reload()
    expect(await read()).to.equal('one')

    await typeAtUnload(' two')
    await page.goto(`${url}&name=other`)
    expect(await read()).to.equal('')
    await page.goBack()
    expect(await read()).to.equal('one two')

    // As if the page closed between saving an edit in the channel and deleting its backup.
    await page.evaluate(() => void (Storage.prototype.removeItem = () => {}))
    await page.locator('textarea').fill('one two three')
    await read()
    await page.reload()
    expect(await read()).to.equal('one two three')
    expect(await page.evaluate(() => localStorage.length)).to.equal(0)
    const newcomer = await openPage()
    await waitFor('the whole text', async () => (await read(newcomer)) === 'one two three')
  })

  it('reaches a newcomer after the node has lost all edits, in spite of a message that is no update', async () => {
    const connect = (): ReturnType<typeof createLightNode> =>
      createLightNode({ serviceNodes: [address] })
    let state = ''
    const open = async (): Promise<Y.Text> => {
      const doc = new Y.Doc()
      const channel = await share(doc, TOPIC, {
        connect,
        keptMs: 1_000,
        onState: (next) => (state = next)
      })
      cleanups.push(
        () => channel.close(),
        () => doc.destroy()
      )
      return doc.getText()
    }
    const forgetful = await startNode()
    const author = await open()
    author.insert(0, 'from long ago')
    await waitFor('the edit to be sent', () => state === 'Sent')
    await forgetful.close()
    await startNode()
    cleanups.unshift(...cleanups.splice(-1)) // The node has to outlive the channels, which send until they are closed.
    const stranger = await connect()
    await new LightPushClient(stranger).push({
      contentTopic: TOPIC,
      payload: Uint8Array.of(200, 1, 7)
    })
    await stranger.close()
    const newcomer = await open()
    expect(await waitFor('a snapshot', () => newcomer.toJSON())).to.equal('from long ago')
  })
})
