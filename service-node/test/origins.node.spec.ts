import { expect } from 'chai'
import { chromium } from 'playwright-core'
import type { ServiceNode } from 'waku-light-service-node'
import { findChromium, isRoot } from '../../test/helpers/browsers.ts'
import { serveTestPage } from '../../test/helpers/test-page.ts'
import { ConnectionLimits } from '../src/limits/connection-limits.ts'
import { readFixture } from './helpers/fixtures.ts'
import { metric } from './helpers/metric.ts'
import { Resources } from './helpers/resources.ts'
import { requestUpgrade } from './helpers/upgrade.ts'

describe('origins', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  const tls = { cert: readFixture('cert.pem'), key: readFixture('key.pem') }
  const portOf = ({ multiaddrs }: ServiceNode) => multiaddrs[0]?.split('/')[4]

  for (const [scheme, suffix] of Object.entries({ http: 'ws', https: 'tls/ws' })) {
    it(`refuse the pages of others with 403 on /${suffix}`, async () => {
      const node = await resources.node({
        origins: ['https://App.example:443/', 'http://localhost:5173'],
        listen: [`/ip4/127.0.0.1/tcp/0/${suffix}`],
        tls: scheme === 'https' ? tls : undefined,
        admin: { port: 0 }
      })
      const status = (headers = {}) =>
        requestUpgrade(resources, `${scheme}://127.0.0.1:${portOf(node)}`, { headers })
      expect(await status()).to.equal(101)
      expect(await status({ origin: 'https://app.example' })).to.equal(101)
      expect(await status({ origin: 'http://localhost:5173' })).to.equal(101)
      const others = [
        ...['null', '', 'http://app.example', 'https://app.example:8443', 'http://localhost'],
        ...['https://app.example.other.example', 'https://sub.app.example'],
        ['https://app.example', 'https://other.example']
      ]
      for (const origin of others) {
        expect(await status({ origin }), String(origin)).to.equal(403)
      }
      const old = { 'sec-websocket-version': '8', 'sec-websocket-origin': 'https://other.example' }
      expect(await status(old)).to.equal(403)
      expect(await metric(node, 'waku_connections_closed_total\\{limit="origin"\\}')).to.equal(9)
    })
  }

  it('work once they are listed, if the log suggests that', async () => {
    const listen = ['/ip4/127.0.0.1/tcp/0/ws']
    const upgrade = (node: ServiceNode, origin: string) =>
      requestUpgrade(resources, `http://127.0.0.1:${portOf(node)}`, { headers: { origin } })
    const good = ['file://', 'app://-', 'tauri://localhost', 'safari-web-extension://AB12-CD']
    const bad = ['null', 'ws://a.example', 'https://a.example/', 'https://a.example:443', 'a://b,c']
    const listing = await resources.node({ origins: good, listen })
    const suggested: string[] = []
    const warn = ({ origin }: { origin?: string }, text: string) =>
      void (/(with|pass) --origin/.test(text) && suggested.push(origin!))
    const limits = new ConnectionLimits({
      logger: { warn },
      origins: ['https://app.example'],
      trustedProxies: []
    } as never)
    for (const origin of [...good, ...bad]) {
      expect(limits.acceptOrigin({ headers: { origin } } as never)).to.equal(false)
      expect(await upgrade(listing, origin), origin).to.equal(good.includes(origin) ? 101 : 403)
    }
    expect(suggested).to.deep.equal(good)
  })

  it('are all allowed by default', async () => {
    const node = await resources.node({ listen: ['/ip4/127.0.0.1/tcp/0/ws'] })
    const url = `http://127.0.0.1:${portOf(node)}`
    expect(await requestUpgrade(resources, url, { headers: { origin: 'null' } })).to.equal(101)
  })

  it('let a browser connect from the page of the app, and from no other [slow]', async () => {
    const [own, other] = [await serveTestPage(), await serveTestPage()]
    resources.add(() => [own.close(), other.close()])
    const node = await resources.node({ origins: [own.url], listen: ['/ip4/127.0.0.1/tcp/0/ws'] })
    const browser = await chromium.launch({
      executablePath: findChromium(),
      chromiumSandbox: !isRoot
    })
    resources.add(() => browser.close())
    const page = await browser.newPage()
    const outcomes = []
    for (const { url } of [own, other]) {
      await page.goto(url)
      outcomes.push(
        await page.evaluate(`new Promise((resolve) => {
          const socket = new WebSocket('ws://127.0.0.1:${portOf(node)}')
          socket.onopen = socket.onerror = ({ type }) => resolve(type)
        })`)
      )
    }
    expect(outcomes).to.deep.equal(['open', 'error'])
  })
})
