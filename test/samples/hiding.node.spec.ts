import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromString } from '@libp2p/peer-id'
import { expect } from 'chai'
import { type Browser, chromium, type Page } from 'playwright-core'
import type { AccessRequest } from 'waku-light-service-node'
import { Resources } from '../../service-node/test/helpers/resources.ts'
import { chromiumOptions } from '../helpers/browsers.ts'
import { startDnsServer } from '../helpers/dns-server.ts'
import { createRecord, createTree } from '../helpers/node-tree.ts'
import { serveTestPage, type TestPage } from '../helpers/test-page.ts'
import { caught } from '../node/helpers/caught.ts'
import { closedPort, startProxy, stopRawServers } from '../node/helpers/raw-server.ts'
import { GUIDE, PROXY_ADDRESS, startBridge, startSocks } from './proxies.ts'
import { readRecipe, run as runRecipe } from './recipes.ts'

const TOPIC = '/hiding/1/a-topic-to-hide/plain'
const TEXT = 'a payload to hide'

/** What the programs can use besides the library. */
const PRELUDE = `
  const criteria = { contentTopics: ['${TOPIC}'] }
  const message = { contentTopic: '${TOPIC}', payload: new TextEncoder().encode('${TEXT}') }
  const read = (node) => new StoreClient(node).page(criteria).then(() => 'reads', String)
  async function useAll(node) {
    await node.ready('filter', { timeoutMs: 150_000 })
    const live = Promise.withResolvers()
    await new FilterClient(node).subscribe(criteria, live.resolve)
    const { status } = await new LightPushClient(node).push(message)
    const { messages } = await new StoreClient(node).page(criteria)
    const texts = [await live.promise, ...messages].map(({ payload }) => new TextDecoder().decode(payload))
    return { status, texts, peerId: node.peerId }
  }`

/** Returns a sample of the guide, with other addresses in the place of its own. */
function recipe(word: string, ...addresses: string[]): string {
  return readRecipe(GUIDE, word).replace(/"wss:[^"]*"/g, () => JSON.stringify(addresses.shift()))
}

describe('the guide to hiding who is asking [ST-14] [slow]', () => {
  const resources = new Resources()

  before(function () {
    if (process.platform !== 'linux') this.skip() // Other systems have only one loopback address.
  })

  afterEach(async () => {
    await resources.release()
    await stopRawServers()
  })

  /** Starts a node, and a resolver with a list of ports that lead to it and count their connections. */
  async function startNetwork(origins?: string[]) {
    const requests: AccessRequest[] = []
    const privateKey = await generateKeyPair('secp256k1')
    const { peerId, multiaddrs } = await resources.node({
      clusterId: 66,
      shards: [0],
      standalone: true,
      privateKey,
      origins,
      authorize: (request) => requests.push(request) > 0
    })
    const portOf = (isWebSocket: boolean) =>
      Number(multiaddrs.find((one) => one.includes('/ws/') === isWebSocket)!.split('/')[4])
    const ports = { ws: portOf(true), tcp: portOf(false) }
    const [ws, tcp] = [await startProxy(ports.ws), await startProxy(ports.tcp)]
    const listed = [`/ip4/127.0.0.1/tcp/${ws.port}/ws`, `/ip4/127.0.0.1/tcp/${tcp.port}`]
    const record = createRecord({ secretKey: privateKey.raw, multiaddrs: listed })
    const tree = createTree('nodes.example', [record])
    const dns = await startDnsServer(tree)
    resources.add(() => dns.close())
    const list = `dnsList('${tree.url}', { resolvers: [dnsOverHttps('${dns.url}')] })`
    return {
      peerId,
      ports,
      requests,
      addresses: { ws: listed[0]!, tcp: listed[1]! },
      preset: `{ clusterId: 66, shards: [0], discovery: [${list}] }`,
      contacts: () => ({ ws: ws.accepted(), tcp: tcp.accepted(), dns: dns.questions.length })
    }
  }

  /** Checks the result of `useAll`, what the node has seen, and what the proxy has. */
  function expectHidden(
    { peerId, ...result }: { peerId: string },
    requests: AccessRequest[],
    recording: Record<string, Buffer[]>
  ) {
    expect(result).to.deep.equal({ status: 'published', texts: [TEXT, TEXT] })
    const seen = new Set(requests.map((one) => [one.action, one.address, one.peerId].join()))
    expect([...seen]).to.have.members(
      ['subscribe', 'push', 'query'].map((action) => [action, PROXY_ADDRESS, peerId].join())
    )
    const publicKey = Buffer.from(peerIdFromString(peerId).publicKey!.raw)
    for (const [direction, connections] of Object.entries(recording)) {
      const bytes = Buffer.concat(connections)
      const wanted = ['/noise', TOPIC, '/waku/2/rs/', TEXT, peerId, publicKey, 'waku-light']
      const found = wanted.filter((one) => bytes.includes(one))
      expect(found, direction).to.deep.equal(['/noise']) // That shows that plain text would be found.
    }
  }

  it('stops the SOCKS5 sample in Bun and Deno, whose websockets ignore the proxy', async () => {
    for (const versions of [{ bun: '1.4.5' }, { deno: '2.9.6' }]) {
      const error = await caught(runRecipe(recipe('Socks5', ''), { process: { versions } }))
      expect(error.message).to.include('only in Node.js')
    }
  })

  for (const entry of ['waku-light/node', 'waku-light/node/mini']) {
    describe(`with a bridge and ${entry}`, () => {
      let browser: Browser
      let site: TestPage
      let page: Page

      before(async () => {
        browser = await chromium.launch(chromiumOptions())
        site = await serveTestPage('waku-light', 'waku-light/filter', 'waku-light/networks', entry)
      })

      after(async () => {
        await browser?.close()
        site?.close()
      })

      beforeEach(async () => {
        page = await browser.newPage({ ignoreHTTPSErrors: true })
        resources.add(() => page.close())
      })

      /** Loads the page anew, and runs a program in it. The local network takes the place of the guide's preset. */
      async function visit<T>({ preset }: { preset: string }, program: string) {
        await page.goto(site.url)
        return await page.evaluate<T>(`(async () => {
          const { createLightNode, dnsList, dnsOverHttps, FilterClient, LightPushClient, StoreClient } = page
          const STATUS_PROD = ${preset}
          ${PRELUDE}
          ${program}
        })()`)
      }

      it("pushes, pages and receives unseen, and gets past the node's origins", async () => {
        const network = await startNetwork(['https://app.example'])
        const bridge = await startBridge(resources, network.ports.tcp)
        const sample = recipe('behind the bridge', `${bridge.url}/p2p/${network.peerId}`)
        const foreign = { preset: '{ clusterId: 16, shards: [32] }' } // One's own node is in no preset's cluster.
        const result = await visit<{ peerId: string }>(foreign, `${sample} return useAll(node)`)
        expectHidden(result, network.requests, bridge.read())
        expect(network.contacts()).to.deep.equal({ ws: 0, tcp: 0, dns: 0 })
      })

      it('contacts nobody while the bridge is down, although it remembers a node', async () => {
        const network = await startNetwork()
        const direct = 'return read(await createLightNode({ network: STATUS_PROD }))'
        expect(await visit(network, direct)).to.equal('reads')
        await page.waitForFunction(`JSON.stringify(localStorage).includes('${network.peerId}')`)
        await page.goto('about:blank')

        const bridge = await startBridge(resources, network.ports.tcp)
        await page.exposeFunction('stopBridge', bridge.stop)
        const earlier = network.contacts()
        const sample = recipe('STATUS_PROD', `${bridge.url}/p2p/${network.peerId}`)
        const outage = `${sample}
          await node.ready('store', { timeoutMs: 150_000 })
          await stopBridge()
          while (node.state.status === 'ready') await new Promise((resolve) => node.onStateChange(resolve))
          return read(node)`
        expect(await visit(network, outage)).to.include('cannot connect to')
        expect(await visit(network, `${sample} return read(node)`)).to.include('cannot connect to')
        const withoutPreset = recipe('behind the bridge', `${bridge.url}/p2p/${network.peerId}`)
        expect(await visit(network, `${withoutPreset} return read(node)`)).to.include(
          'cannot connect to'
        )
        expect(network.contacts()).to.deep.equal(earlier)
      })

      it('refuses a bridge that leads to another node', async () => {
        const [network, other] = [await startNetwork(), await startNetwork()]
        const bridge = await startBridge(resources, other.ports.tcp)
        const sample = recipe('behind the bridge', `${bridge.url}/p2p/${network.peerId}`)
        expect(await visit(network, `${sample} return read(node)`)).to.include('does not match')
        expect(other.requests).to.deep.equal([])
      })

      it('reads with one peer id, and writes with another', async () => {
        const network = await startNetwork()
        const bridge = await startBridge(resources, network.ports.tcp)
        const address = `${bridge.url}/p2p/${network.peerId}`
        const sample = recipe('writer', address, address)
        await visit(network, `${sample} await lightPush.push(message); await store.page(criteria)`)
        const byPeer = Map.groupBy(network.requests, ({ peerId }) => peerId)
        const actions = [...byPeer.values()].map((all) => new Set(all.map(({ action }) => action)))
        expect(actions).to.deep.equal([new Set(['push']), new Set(['query'])])
      })
    })

    describe(`with a SOCKS5 proxy and ${entry}`, () => {
      /** Runs the sample and a call in a process, which has to end by itself. Returns the result and the number of local look-ups. */
      async function run(proxyPort: number, sample: string, call: string) {
        const program = `
          import { createHook } from 'node:async_hooks'
          import { Socks5ProxyAgent, setGlobalDispatcher } from 'undici'
          import { LightPushClient, StoreClient } from 'waku-light'
          import { FilterClient } from 'waku-light/filter'
          import { dnsList, dnsOverHttps } from 'waku-light/networks'
          import { createLightNode } from '${entry}'
          let lookUps = 0
          createHook({ init: (_, type) => (lookUps += /GETADDRINFO|QUERYWRAP/.test(type)) }).enable()
          ${PRELUDE}
          ${sample.replace(/socks5:[^"]*/, `socks5://127.0.0.1:${proxyPort}`)}
          console.log(JSON.stringify({ result: await ${call}, lookUps }))
          await node.close()`
        const args = ['--import=./scripts/use-sources.js', '--input-type=module', '-e', program]
        const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 300_000 })
        return JSON.parse(stdout)
      }

      it('pushes, pages and receives unseen, and leaves the look-up to the proxy', async () => {
        const [network, proxy] = [await startNetwork(), await startSocks(resources)]
        const sample = recipe('Socks5', `ws://localhost:${network.ports.ws}/p2p/${network.peerId}`)
        const { result, lookUps } = await run(proxy.port, sample, 'useAll(node)')
        expectHidden(result, network.requests, proxy.read())
        expect(lookUps).to.equal(0)
      })

      it('finds nodes through the proxy, and contacts nobody while it is down', async () => {
        const [network, proxy] = [await startNetwork(), await startSocks(resources)]
        const file = `${resources.directory()}/nodes`
        const sample = `
          import { readFile } from 'node:fs/promises'
          import { writeFileSync } from 'node:fs'
          const nodeStorage = {
            getItem: () => readFile('${file}', 'utf8'),
            setItem: (_, text) => writeFileSync('${file}', text)
          }
          ${recipe('Socks5', '').replace(/serviceNodes.*/, `nodeStorage, network: ${network.preset}`)}`
        expect((await run(proxy.port, sample, 'read(node)')).result).to.equal('reads')
        expect(String(Buffer.concat(proxy.read().sent))).to.include('GET /dns-query')

        await proxy.stop()
        const earlier = network.contacts()
        const { result } = await run(proxy.port, sample, 'read(node)')
        expect(network.contacts()).to.deep.equal(earlier)
        expect(result).to.include('the proxy cannot be reached (ECONNREFUSED)')
      })

      it('opens no connection that would bypass the proxy, whenever that was set', async () => {
        const [network, proxy] = [await startNetwork(), await startSocks(resources)]
        const { ws, tcp } = network.addresses
        const set = 'setGlobalDispatcher(new Socks5ProxyAgent("socks5:"))'
        const create = (address: string) =>
          `const node = await createLightNode({ serviceNodes: ['${address}'] })`
        const refused = `const node = { close() {} }
          const create = () => createLightNode({ serviceNodes: ['${ws}'] }).catch(String)`
        const late = `const creating = createLightNode({ serviceNodes: ['${tcp}'] })
          ${set}
          const node = await creating`
        // Node.js 26 ignores what undici 6 sets.
        const older = `const { ProxyAgent, setGlobalDispatcher: setOlder } = await import('undici6')
          setOlder(new ProxyAgent('http://127.0.0.1:${proxy.port}'))`
        for (const [sample, call, cause] of [
          [`${set}; ${create(tcp)}`, 'read(node)', 'would bypass'],
          [late, 'read(node)', 'would bypass'],
          [`${set}; globalThis.WebSocket = class {}; ${refused}`, 'create()', 'built-in WebSocket'],
          [`${set}; process.versions.deno = '2'; ${refused}`, 'create()', 'built-in WebSocket'],
          [`${older}; ${refused}`, 'create()', 'set it with undici 8']
        ] as const) {
          expect((await run(proxy.port, sample, call)).result).to.include(cause)
        }
        expect(network.contacts()).to.deep.equal({ ws: 0, tcp: 0, dns: 0 })
        const plain = `setGlobalDispatcher(new (await import('undici')).Agent()); ${create(tcp)}`
        expect((await run(proxy.port, plain, 'read(node)')).result).to.equal('reads')
      })

      it('says why a proxy that is up does not connect', async () => {
        const sample = recipe('Socks5', `ws://127.0.0.1:${await closedPort()}`)
        const webServer = await startDnsServer()
        resources.add(() => webServer.close())
        for (const [port, cause] of [
          [(await startSocks(resources)).port, 'could not connect to the node'],
          [(await startSocks(resources, '-u user -P secret')).port, 'needs a valid username'],
          [Number(new URL(webServer.url).port), 'does not support SOCKS5']
        ] as const) {
          expect((await run(port, sample, 'read(node)')).result).to.include(`the proxy ${cause}`)
        }
      })
    })
  }
})
