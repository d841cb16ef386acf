import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import { type Browser, chromium } from 'playwright-core'
import { chromiumOptions } from '../helpers/browsers.ts'
import { CHROMIUM, skipWithout } from '../helpers/needs.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { bundleFirstProgram } from './first-programs.ts'
import { type SeededNode, startSeededNode } from './seeded-node.ts'

describe("the manual's first chat", () => {
  let node: SeededNode
  let server: Server
  let browser: Browser

  before(async function () {
    skipWithout(CHROMIUM, this)
    const script = await bundleFirstProgram('chat', 'location.hash.slice(1)')
    server = createServer(({ url }, response) => {
      response.setHeader('content-type', url === '/main.js' ? 'text/javascript' : 'text/html')
      response.end(url === '/main.js' ? script : '<body><script type=module src=main.js></script>')
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    node = await startSeededNode()
    browser = await chromium.launch(chromiumOptions())
  })

  after(async () => {
    await browser?.close()
    await node?.close()
    server?.close()
  })

  const webPort = () => (server.address() as AddressInfo).port

  /** Opens the chat, and returns its lines as soon as they match. */
  async function linesAt(address: string, awaited: RegExp): Promise<string[]> {
    const page = await browser.newPage()
    await page.goto(`http://127.0.0.1:${webPort()}/#${address}`, { timeout: 0 })
    return await waitFor(`the page to show ${awaited}`, async () => {
      const text = await page.evaluate(() => document.body.innerText)
      return awaited.test(text) && text.split('\n').map((line) => line.trim())
    })
  }

  it('shows that it is live and that its message is stored', async () => {
    const lines = await linesAt(node.address, /^live[^]*earlier[^]*stored/)
    expect(lines).to.deep.equal(['live', 'Grace: earlier (received)', 'Ada: hello (stored)'])
  })

  it('shows the error and that its message is not sent, if the port is wrong', async () => {
    const address = `/ip4/127.0.0.1/tcp/${webPort()}/ws` // The web server accepts no websockets.
    const [connection, ...messages] = await linesAt(address, /^offline +\S[^]*hello/)
    expect(connection).to.include(String(webPort()))
    expect(messages).to.deep.equal(['Ada: hello (sending)'])
  })
})
