import { generateKeyPair } from '@libp2p/crypto/keys'
import { expect } from 'chai'
import { type Browser, chromium, type Page } from 'playwright-core'
import type * as pushes from 'waku-light/light-push'
import type * as networks from 'waku-light/networks'
import type * as nodes from 'waku-light/node'
import { createServiceNode, type ServiceNode } from 'waku-light-service-node'
import { chromiumOptions } from '../../helpers/browsers.ts'
import { type DnsServer, startDnsServer } from '../../helpers/dns-server.ts'
import { createRecord, createTree, type NodeTree } from '../../helpers/node-tree.ts'
import { serveTestPage, type TestPage } from '../../helpers/test-page.ts'

/** Loaded into the pages by this test. */
declare const page: typeof networks & typeof nodes & typeof pushes

const CLUSTER = { clusterId: 66, shards: [0] }

describe('discovery in Chromium [slow]', () => {
  let browser: Browser
  let testPage: TestPage
  let node: ServiceNode
  let tree: NodeTree
  let dns: DnsServer

  before(async () => {
    const privateKey = await generateKeyPair('secp256k1')
    node = await createServiceNode({ ...CLUSTER, privateKey, standalone: true })
    const multiaddrs = node.multiaddrs.filter((address) => address.includes('/ws'))
    const other = createRecord({ multiaddrs: ['/ip4/10.0.0.1/tcp/1/ws', '/ip4/127.0.0.1/tcp/1'] })
    tree = createTree('nodes.example', [
      createRecord({ secretKey: privateKey.raw, multiaddrs }),
      other
    ])
    dns = await startDnsServer(tree)
    const rooms = ['light-push', 'networks', 'node']
    testPage = await serveTestPage(...rooms.map((room) => `waku-light/${room}`))
    browser = await chromium.launch(chromiumOptions())
  })

  after(async () => {
    await browser?.close()
    testPage?.close()
    await dns?.close()
    await node?.close()
  })

  /** Publishes a message, and returns where the node came from. */
  async function publish(tab: Page): Promise<string> {
    await tab.goto(testPage.url)
    return await tab.evaluate(
      async ({ url, resolver, cluster }) => {
        const { createLightNode, dnsList, dnsOverHttps, LightPushClient } = page
        const discovery = [dnsList(url, { resolvers: [dnsOverHttps(resolver)] })]
        const light = await createLightNode({ network: { ...cluster, discovery } })
        const message = { contentTopic: '/a/1/b/proto', payload: new Uint8Array(1) }
        const { status } = await new LightPushClient(light).push(message)
        const used = light.peers.find(({ isConnected }) => isConnected)
        await light.close()
        return `${status} through ${used?.source}`
      },
      { url: tree.url, resolver: dns.url, cluster: CLUSTER }
    )
  }

  it('finds a node by the name of the list, remembers it, and leaves the console clean', async () => {
    const tab = await (await browser.newContext()).newPage()
    const problems: string[] = []
    tab.on('console', (message) => problems.push(message.text()))
    expect(await publish(tab)).to.equal(`published through ${tree.url}`)
    const { length } = dns.questions
    expect(await publish(tab)).to.equal('published through cache')
    expect(dns.questions).to.have.length(length)
    expect(problems).to.deep.equal([])
  })
})
