import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { Agent } from 'node:https'
import { connect, getCACertificates, setDefaultCACertificates } from 'node:tls'
import { expect } from 'chai'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import { StoreClient } from 'waku-light/store'
import { startNginx } from './helpers/deployment.ts'
import { readFixture } from './helpers/fixtures.ts'
import { CLUSTER, CONTENT_TOPIC } from './helpers/messages.ts'
import { Resources } from './helpers/resources.ts'
import { requestUpgrade } from './helpers/upgrade.ts'

describe('the nginx sample of the guide', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  it('serves a light node under a path, gives each address its own limit, and passes origins on [slow]', async function () {
    if (!existsSync('/etc/debian_version')) {
      this.skip()
    }
    const trusted = getCACertificates()
    setDefaultCACertificates([readFixture('cert.pem')])
    resources.add(() => setDefaultCACertificates(trusted))
    const service = await resources.node({
      listen: ['/ip4/127.0.0.1/tcp/0/ws'],
      standalone: true,
      open: true,
      trustedProxies: ['127.0.0.1'],
      maxConnectionsPerAddress: 1,
      origins: ['https://app.example']
    })
    const port = await startNginx(resources, Number(service.multiaddrs[0]?.split('/')[4]))
    const upgrade = (localAddress: string, headers = {}, agent: Agent | false = false) =>
      requestUpgrade(resources, `https://127.0.0.1:${port}/waku`, { localAddress, headers, agent })

    const secure = connect({ host: '127.0.0.1', port })
    resources.add(() => secure.destroy())
    await once(secure, 'secureConnect')
    expect(secure.getProtocol()).to.equal('TLSv1.3')

    expect(await upgrade('127.0.0.2')).to.equal(101)
    expect(await upgrade('127.0.0.3')).to.equal(101)
    expect(await upgrade('127.0.0.2')).to.equal(429)
    expect(await upgrade('127.0.0.4', { origin: 'https://other.example' })).to.equal(403)
    expect(await upgrade('127.0.0.4', { origin: 'https://app.example' })).to.equal(101)

    const node = await createLightNode({
      serviceNodes: [`wss://127.0.0.1:${port}/waku`],
      network: { clusterId: CLUSTER, shards: [0] }
    })
    resources.add(() => node.close())
    const message = { contentTopic: CONTENT_TOPIC, payload: new Uint8Array(140_000) }
    expect(await new LightPushClient(node).push(message)).to.include({ status: 'published' })
    const [stored] = await new StoreClient(node).last({ contentTopics: [CONTENT_TOPIC] }, 1)
    expect(stored?.payload).to.have.length(140_000)

    // A refused origin frees its connection at once, so only nginx can answer 429. It limits how fast an address can cause handshakes.
    const other = { origin: 'https://other.example' }
    // With a TLS handshake for each request, a busy machine would stay below nginx's rate.
    const agent = new Agent({ keepAlive: true, maxSockets: 1 })
    resources.add(() => agent.destroy())
    let count = 0
    while (count < 1000 && (await upgrade('127.0.0.5', other, agent)) === 403) {
      count++
    }
    expect(count).to.be.within(100, 999)
  })
})
