import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { chromium, type Page } from 'playwright-core'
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
  let address: string

  beforeEach(async () => {
    address = `/ip4/127.0.0.1/tcp/${await findPort()}/ws`
  })

  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
  })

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
    const server = await serveExample('shared-text')
    const browser = await chromium.launch(chromiumOptions())
    cleanups.push(
      () => rm(folder, { recursive: true }),
      () => server.close(),
      () => browser.close()
    )
    const database = join(folder, 'node.db')
    let node = await startNode({ database })
    const errors: Error[] = []
    const open = async (): Promise<Page> => {
      const page = await browser.newPage()
      page.setDefaultTimeout(150_000)
      page.on('pageerror', (error) => errors.push(error))
      await page.goto(`${server.resolvedUrls?.local[0]}?node=${address}`)
      return page
    }
    const pages = [await open(), await open(), await open()]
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
    pages.push(await open())
    const text = await waitFor('four equal texts', async () => {
      const texts = await Promise.all(pages.map((page) => page.locator('textarea').inputValue()))
      return new Set(texts).size === 1 && texts[0]
    })
    expect(text.split(/(?=<)/).sort()).to.deep.equal(words.sort())
    expect(errors).to.deep.equal([])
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
