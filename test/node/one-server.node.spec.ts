import { once } from 'node:events'
import { type AddressInfo, createConnection, createServer, type Socket } from 'node:net'
import { expect } from 'chai'
import { type Browser, chromium } from 'playwright-core'
import type * as library from 'waku-light/node'
import { chromiumOptions } from '../helpers/browsers.ts'
import { serveBuiltPage, type TestPage } from '../helpers/test-page.ts'
import { startBlackHole, stopRawServers } from './helpers/raw-server.ts'
import { startScriptedNode, stopScriptedNodes } from './helpers/scripted-node.ts'

/** A global variable in the page. */
declare const page: typeof library

/** How long the proxy takes for an upgrade, by path. It never answers any other. */
const DELAYS_MS: Record<string, number> = { '/good': 0, '/slow': 3_600 }

describe('service nodes behind one proxy, in Chromium [slow]', () => {
  let browser: Browser
  let testPage: TestPage
  const sockets: Socket[] = []
  /** The paths of the upgrades that have reached the proxy. */
  const paths: string[] = []
  let port = 0
  const proxy = createServer((socket) => {
    sockets.push(socket.on('error', () => {}))
    socket.once('data', (request) => {
      paths.push(String(request).split(' ')[1]!)
      const delayMs = DELAYS_MS[paths.at(-1)!]
      if (delayMs !== undefined) {
        const far = createConnection(port, '127.0.0.1').on('error', () => {})
        sockets.push(far)
        setTimeout(() => far.write(request), delayMs)
        socket.pipe(far).pipe(socket)
      }
    })
  })

  before(async () => {
    port = (await startScriptedNode()).port
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    testPage = await serveBuiltPage('waku-light/node')
    browser = await chromium.launch(chromiumOptions())
  })

  after(async () => {
    await browser?.close()
    testPage?.close()
    proxy.close()
    for (const socket of sockets) {
      socket.destroy()
    }
    await stopScriptedNodes()
    await stopRawServers()
  })

  /** Returns whether a light node connects within a time, and the upgrades that it has sent until then. */
  async function connect(names: readonly string[], timeoutMs: number) {
    const origin = `ws://127.0.0.1:${(proxy.address() as AddressInfo).port}`
    const tab = await browser.newPage()
    paths.length = 0
    await tab.goto(testPage.url)
    const isConnected = await tab.evaluate(
      async ({ serviceNodes, timeoutMs }) => {
        const node = await page.createLightNode({ serviceNodes, dialTimeoutMs: 120_000 })
        return await new Promise((resolve) => {
          node.onConnectionChange(({ connected }) => resolve(connected))
          setTimeout(resolve, timeoutMs, false)
        })
      },
      { serviceNodes: names.map((name) => new URL(name, origin).href), timeoutMs }
    )
    await tab.close()
    return { isConnected, paths: [...paths] }
  }

  it('gets past an upgrade that hangs', async () => {
    const { isConnected, paths } = await connect(['hung', 'good'], 25_000)
    expect(isConnected).to.equal(true)
    expect(paths.slice(0, 2)).to.deep.equal(['/hung', '/good'])
  })

  it('does not restart a slow upgrade for one to another port', async () => {
    const spare = await startBlackHole('tcp')
    const { isConnected, paths } = await connect(['slow', `ws://127.0.0.1:${spare.port}`], 25_000)
    expect(isConnected).to.equal(true)
    expect(paths).to.deep.equal(['/slow'])
  })

  it('restarts an upgrade that hangs for one to another port too, but later', async () => {
    const spare = await startBlackHole('tcp')
    const { paths } = await connect(['hung', `ws://127.0.0.1:${spare.port}`], 9_000)
    expect(paths).to.deep.equal(['/hung', '/hung'])
  })

  it('does not let two upgrades that hang push each other out', async () => {
    const { isConnected, paths } = await connect(['first', 'second'], 7_000)
    expect(isConnected).to.equal(false)
    expect(paths).to.deep.equal(['/first', '/second'].slice(0, Math.max(1, paths.length)))
  })
})
