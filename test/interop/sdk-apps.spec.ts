import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { globSync, realpathSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { expect } from 'chai'
import { build } from 'esbuild'
import { type Browser, chromium, type Page } from 'playwright-core'
import * as sdk from 'waku-light-sdk'
import { readSdkChat, readSdkSample } from '../../scripts/lib/sdk-guide.js'
import { FORGETFUL, numbers, Rig } from '../../sdk/test/rig.ts'
import { chromiumOptions } from '../helpers/browsers.ts'
import { createRecord, createTree } from '../helpers/node-tree.ts'
import { waitFor } from '../helpers/wait-for.ts'

const APPS = resolve('test/interop/sdk-apps')
const ALIAS = { '@waku/sdk': 'waku-light-sdk' }
const BROWSER_ARGS = [
  '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
  '--allow-loopback-in-peer-connection',
  '--disable-features=WebRtcHideLocalIpsWithMdns'
]
/** The page of the guide's chat. */
const PAGE = `<!doctype html><main></main>
<script>seen = []; show = (texts) => (seen = texts); onSend = (callback) => (send = callback)</script>
<script type="module" src="/0"></script><script type="module" src="/1"></script>`

const run = (...args: string[]) =>
  promisify(execFile)(process.execPath, args).catch((error) =>
    expect.fail(error.stdout.slice(0, 2_000) + error.stderr)
  )

describe('apps for @waku/sdk, on waku-light-sdk', () => {
  const rig = new Rig(sdk)
  const errors: string[] = []
  const warnings: string[] = []
  let browser: Browser

  before(async () => {
    browser = await chromium.launch({ ...chromiumOptions(), args: BROWSER_ARGS })
  })
  after(() => browser.close())
  afterEach(async () => {
    await rig.close()
    expect(errors.splice(0)).to.deep.equal([])
  })

  /** Serves the guide's `setDefaultBootstrap` and an app as two bundles. Returns a function that opens them in a new profile. */
  async function serve(app: string, alias: Record<string, string> = {}) {
    const setup = readSdkSample('setDefaultBootstrap').replace(/\['ws:.*\]/, 'serviceNodes')
    const bundles = await Promise.all(
      [setup, app].map((contents) =>
        build({
          stdin: { contents, resolveDir: APPS, loader: 'ts' },
          alias,
          bundle: true,
          format: 'esm',
          write: false,
          tsconfigRaw: {}
        })
      )
    )
    const server = createServer(({ url = '' }, response) => {
      const script = bundles[Number(url[1])]?.outputFiles[0]?.text
      response.setHeader('content-type', script ? 'text/javascript' : 'text/html')
      response.end(script ?? PAGE)
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    rig.add({ close: async () => server.close().closeAllConnections() })
    return async (
      nodes: readonly { address: string }[],
      nick = '',
      prepare?: (page: Page) => Promise<unknown>
    ) => {
      const page = rig.add(await browser.newPage())
      const serviceNodes = nodes.map(({ address }) => address)
      page.on('pageerror', (error) => errors.push(String(error.stack)))
      page.on('console', (line) => warnings.push(line.text()))
      await page.addInitScript(
        `Object.assign(globalThis, ${JSON.stringify({ serviceNodes, nick })})`
      )
      await prepare?.(page)
      await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`, { timeout: 0 })
      return page
    }
  }

  const until = (page: Page, condition: string) =>
    waitFor(condition, () => {
      expect(errors).to.deep.equal([])
      return page.evaluate(condition)
    })
  const seen = (page: Page, count: number) => until(page, `seen.length >= ${count} && seen`)

  async function say(page: Page, ...texts: string[]) {
    await until(page, '!!globalThis.send')
    await page.evaluate(`Promise.all(${JSON.stringify(texts)}.map((text) => send(text)))`)
  }

  it('gives every library our package, with the override', () => {
    const copies = globSync(`${APPS}/**/node_modules/@waku/sdk`)
    expect(copies.map((folder) => realpathSync(folder))).to.deep.equal([resolve('sdk')])
  })

  it('lets two peers of trystero meet', async () => {
    const [first, second] = await rig.pair()
    const open = await serve("import './trystero.js'")
    const [one, two] = [await open([first], 'one'), await open([second], 'two')]
    expect([await seen(one, 1), await seen(two, 1)]).to.deep.equal([
      ['hello from two'],
      ['hello from one']
    ])
  })

  it('runs waku-dispatcher with encrypted history and live messages', async () => {
    const nodes = await rig.pair()
    const open = await serve("import './dispatcher.js'")
    const writer = await open([nodes[0]])
    await until(writer, 'globalThis.dispatcher?.filterConnected')
    expect(await writer.evaluate("dispatcher.emit('note', 'earlier')")).to.equal(true)
    await waitFor('the archive', () => nodes[1].messageCount())
    const reader = await open([nodes[1]])
    await until(reader, 'globalThis.dispatcher?.filterConnected')
    await writer.evaluate("dispatcher.emit('note', 'live')")
    expect(await seen(reader, 2)).to.deep.equal([
      ['earlier', true, true],
      ['live', true, false]
    ])
  })

  it('runs @waku/react in strict mode', async () => {
    const open = await serve("import './react.js'")
    expect(await until(await open(await rig.pair()), 'document.body.innerText')).to.equal('hello')
  })

  it("runs the SDK's ReliableChannel with more than a page of history, whenever it is created", async () => {
    const nodes = await rig.pair()
    const open = await serve("import './reliable-channel.js'", ALIAS)
    const writer = await open(nodes, 'writer')
    // A send has 15 s, and this app does not repeat it. On a busy machine, 120 at once take longer.
    for (let count = 0; count < 120; count += 4) {
      await say(writer, ...numbers(4, count))
      await waitFor('the archives', () => nodes.every((node) => node.messageCount() >= count + 4))
    }
    const [early, late] = [await open(nodes, 'early'), await open(nodes, 'late')]
    for (const page of [early, late]) {
      expect(await seen(page, 120)).to.have.members(numbers(120))
    }
    await say(late, 'answer')
    await until(writer, "seen.includes('answer') && globalThis.isAcknowledged")
  })

  it('bundles ReliableChannel only for an app that imports it, and with no other package', async () => {
    const filesOf = async (names: string) => {
      const { metafile, warnings } = await build({
        stdin: { contents: `export { ${names} } from '@waku/sdk'`, resolveDir: APPS },
        bundle: true,
        format: 'esm',
        write: false,
        metafile: true,
        tsconfigRaw: {}
      })
      expect(warnings).to.deep.equal([])
      return Object.values(metafile.outputs).flatMap(({ inputs }) => Object.keys(inputs))
    }
    const others = Object.keys(sdk).filter((name) => name !== 'ReliableChannel')
    const without = await filesOf(others.join())
    const all = await filesOf(Object.keys(sdk).join())
    expect(all.filter((file) => !without.includes(file))).to.have.members([
      'sdk/dist/original/index.js',
      'sdk/dist/original-channel.js'
    ])
  })

  it('runs discovery modules and the encoders of @waku/message-encryption', async () => {
    const privateKey = await generateKeyPair('secp256k1')
    const first = await rig.service()
    const listed = await rig.service({ privateKey, peers: first.multiaddrs })
    await waitFor('relay', () =>
      [first, listed].every((node) => node.relayPeerCount('/waku/2/rs/66/2'))
    )
    const tree = createTree('nodes.example', [
      createRecord({ secretKey: privateKey.raw, multiaddrs: [listed.address] })
    ])
    const open = await serve("import './strict.ts'")
    // The resolver is answered inside the page.
    const page = await open([first], '', (one) =>
      one.addInitScript(`listUrl = '${tree.url}'; fetch = async (url) => Response.json({ Answer: [{
        type: 16, TTL: 60, data: ${JSON.stringify(Object.fromEntries(tree.texts))}[new URL(url).searchParams.get('name')]
      }] })`)
    )
    expect(await seen(page, 3)).to.have.members([
      'symmetric, signed: true',
      'ecies, signed: false',
      'plain'
    ])
    await waitFor('the archives', () => first.messageCount() + listed.messageCount() === 6)
    expect(await until(page, 'globalThis.readHistory?.()')).to.deep.equal([
      'symmetric',
      '?',
      'plain'
    ])
    expect(warnings.join()).to.include('@waku/peer-exchange is not supported')
  })

  for (const config of ['tsconfig.json', 'tsconfig.original.json']) {
    it(`compiles a strict app with ${config}`, async () => {
      const { stdout } = await run(
        'node_modules/typescript7/bin/tsc',
        '-p',
        `${APPS}/${config}`,
        '--listFiles'
      )
      expect(stdout.includes('waku-sdk-original')).to.equal(config.includes('original'))
    })
  }

  it("shows every message of the guide's chat once, through both outages", async () => {
    const nodes = await rig.pair(FORGETFUL)
    const links = await Promise.all(nodes.map((node) => rig.link(node)))
    const open = await serve(readSdkChat(), ALIAS)
    const [home, away] = [await open(nodes), await open(links)]
    const expectAll = async (count: number) => {
      await Promise.all([seen(home, count), seen(away, count)])
      await sleep(2_000) // for doubles
      expect(await seen(home, count)).to.have.members(numbers(count))
      expect(await seen(away, count)).to.have.members(numbers(count))
    }
    await say(home, '0')
    await say(away, '1')
    await expectAll(2)

    for (const link of links) {
      link.refuseAll(true)
      link.freezeAll() // Nothing tells the sockets that they are dead.
    }
    await away.context().setOffline(true)
    await until(away, '!navigator.onLine')
    const sending = Promise.all([say(home, '2', '3'), say(away, '4', '5')])
    await sleep(20_000)
    links.forEach((link) => link.stopFaults())
    await away.context().setOffline(false)
    await sending
    await expectAll(6)
    expect(nodes[1].messageCount()).to.equal(6)

    await nodes[0].close()
    for (const text of numbers(6, 6)) {
      await say(Number(text) % 2 ? home : away, text)
    }
    await expectAll(12)
  })
})
