import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { get } from 'node:https'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { expect } from 'chai'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import { StoreClient } from 'waku-light/store'
import { findPort } from '../../scripts/lib/fleet.ts'
import { isLong } from '../../test/helpers/property.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { unpackDebianPackage } from './helpers/debian.ts'
import { fixturePath, readFixture } from './helpers/fixtures.ts'
import { CLUSTER, CONTENT_TOPIC } from './helpers/messages.ts'
import { Resources } from './helpers/resources.ts'

const NGINX = '/usr/sbin/nginx'

describe('the nginx sample of the guide', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  /** Runs the sample on loopback, with the ports and the certificate of the test. Returns its port. */
  async function startNginx(nodePort: string): Promise<number> {
    const directory = resources.directory()
    const program = existsSync(NGINX) ? NGINX : directory + NGINX
    if (!existsSync(program)) {
      unpackDebianPackage('nginx', directory)
    }
    const port = await findPort()
    const guide = readFileSync(new URL('../../docs/operating.md', import.meta.url), 'utf8')
    const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
      (name) => `${name}_temp_path ${name};`
    )
    const config = (/```nginx\n(.*?)```/s.exec(guide)?.[1] ?? '')
      .replace(':8001', `:${nodePort}`)
      .replace(/listen \S+/g, `listen 127.0.0.1:${port}`)
      .replace(/\S+fullchain.pem/, `"${fixturePath('cert.pem')}"`)
      .replace(/\S+privkey.pem/, `"${fixturePath('key.pem')}"`)
      .replace('http {', `http { access_log off; ${paths.join(' ')}`)
    writeFileSync(`${directory}/nginx.conf`, `daemon off; master_process off; pid pid;\n${config}`)
    const nginx = spawn(program, ['-p', directory, '-c', 'nginx.conf', '-e', 'stderr'], {
      stdio: 'inherit'
    })
    const ended = once(nginx, 'exit')
    resources.add(() => nginx.kill('SIGKILL') && ended)
    await waitFor('nginx', () => nginx.exitCode !== null || existsSync(`${directory}/pid`))
    expect(nginx.exitCode).to.equal(null)
    return port
  }

  /** Asks for a websocket from an address, and returns the status. */
  function upgrade(port: number, localAddress: string): Promise<number | undefined> {
    const headers = {
      upgrade: 'websocket',
      connection: 'upgrade',
      'sec-websocket-version': '13',
      'sec-websocket-key': 'AAAAAAAAAAAAAAAAAAAAAA=='
    }
    return new Promise((resolve, reject) => {
      get(`https://127.0.0.1:${port}/waku`, { headers, localAddress, agent: false })
        .on('socket', (socket) => resources.add(() => socket.destroy()))
        .on('upgrade', ({ statusCode }) => resolve(statusCode))
        .on('response', ({ statusCode }) => resolve(statusCode))
        .on('error', reject)
    })
  }

  it('serves a light node under a path, and gives each address its own limit', async function () {
    if (!isLong || !existsSync('/etc/debian_version')) {
      this.skip()
    }
    const trusted = getCACertificates()
    setDefaultCACertificates([readFixture('cert.pem')])
    resources.add(() => setDefaultCACertificates(trusted))
    const service = await resources.node({
      listen: ['/ip4/127.0.0.1/tcp/0/ws'],
      standalone: true,
      trustedProxies: ['127.0.0.1'],
      maxConnectionsPerAddress: 1
    })
    const port = await startNginx(service.multiaddrs[0]?.split('/')[4] ?? '')

    expect(await upgrade(port, '127.0.0.2')).to.equal(101)
    expect(await upgrade(port, '127.0.0.3')).to.equal(101)
    expect(await upgrade(port, '127.0.0.2')).to.equal(429)

    const node = await createLightNode({
      serviceNodes: [`wss://127.0.0.1:${port}/waku`],
      network: { clusterId: CLUSTER, shards: [0] }
    })
    resources.add(() => node.close())
    const message = { contentTopic: CONTENT_TOPIC, payload: new Uint8Array(140_000) }
    expect(await new LightPushClient(node).push(message)).to.include({ status: 'published' })
    const [stored] = await new StoreClient(node).last({ contentTopics: [CONTENT_TOPIC] }, 1)
    expect(stored?.payload).to.have.length(140_000)
  })
})
