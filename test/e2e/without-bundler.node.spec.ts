import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import { type Browser, chromium, type Page } from 'playwright-core'
import { type ServiceNodes, startServiceNodes } from '../browser/start-service-nodes.ts'
import { chromiumOptions } from '../helpers/browsers.ts'
import { CHROMIUM, skipWithout } from '../helpers/needs.ts'

const bundle = new URL('../../dist/waku-light.min.js', import.meta.url)
const html = `<!doctype html>
<script type="module">
  import {
    createKey, createLightNode, encrypted, LightPushClient, openChannel, StoreClient, text
  } from './waku-light.min.js'

  globalThis.publish = async (serviceNodes) => {
    const contentTopic = '/reach/1/push/proto'
    const node = await createLightNode({ serviceNodes })
    const store = new StoreClient(node)
    const lightPush = new LightPushClient(node, { store })
    const payload = Uint8Array.of(1, 2, 3)
    const { status } = await lightPush.push({ contentTopic, payload }, { confirm: 'stored' })
    const read = []
    for await (const message of store.query({ contentTopics: [contentTopic] })) {
      read.push([...message.payload])
    }
    await node.close()
    return { isSecureContext, status, read }
  }

  globalThis.chat = async (serviceNodes) => {
    const connect = () => createLightNode({ serviceNodes })
    const open = () => openChannel('/reach/1/chat/proto', { codec: text(), storage: 'reach', connect })
    const first = await open()
    await first.send('hello')
    await new Promise((resolve) => {
      first.onChange(() => first.messages[0].status === 'stored' && resolve())
    })
    await first.close()
    const second = await open()
    const kept = second.messages.map(({ data, status }) => [data, status])
    await second.close()
    return kept
  }

  globalThis.encrypt = () => {
    try {
      encrypted(text(), { key: createKey() })
    } catch ({ code, message }) {
      return { code, message }
    }
  }
</script>`

describe('a page without a bundler, over plain http from another computer', () => {
  let nodes: ServiceNodes
  let server: Server
  let browser: Browser
  let page: Page
  let serviceNodes: readonly string[]

  before(async function () {
    skipWithout(CHROMIUM, this)
    nodes = await startServiceNodes()
    serviceNodes = nodes.addresses[0] ?? []
    const script = await readFile(bundle)
    server = createServer(({ url }, response) => {
      const isScript = url === '/waku-light.min.js'
      response.setHeader('content-type', isScript ? 'text/javascript' : 'text/html')
      response.end(isScript ? script : html)
    })
    server.listen(0, '127.0.0.1')
    await once(server, 'listening')
    browser = await chromium.launch({
      ...chromiumOptions(),
      args: ['--host-resolver-rules=MAP computer.test 127.0.0.1']
    })
    page = await browser.newPage()
    page.setDefaultTimeout(150_000)
    await page.goto(`http://computer.test:${(server.address() as AddressInfo).port}/`)
    await page.waitForFunction('globalThis.encrypt')
  })

  after(async () => {
    await browser?.close()
    server?.close()
    await nodes?.close()
  })

  const call = (name: string): Promise<unknown> =>
    page.evaluate(`${name}(${JSON.stringify(serviceNodes)})`)

  it('publishes a message and reads it back', async () => {
    expect(await call('publish')).to.deep.equal({
      isSecureContext: false,
      status: 'published',
      read: [[1, 2, 3]]
    })
  })

  it('opens a channel that keeps its messages', async () => {
    expect(await call('chat')).to.deep.equal([['hello', 'stored']])
  })

  it('says at once that it cannot encrypt', async () => {
    expect(await call('encrypt')).to.deep.equal({
      code: 'ERR_UNSUPPORTED',
      message: 'encryption requires WebCrypto; serve the page over HTTPS or from localhost'
    })
  })
})
