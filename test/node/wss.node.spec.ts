import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { type AddressInfo, connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { createServer } from 'node:tls'
import { expect } from 'chai'
import { selfSignedCertificate } from './helpers/certificate.ts'
import { BODY } from './helpers/light-node.ts'
import { startScriptedNode, stopScriptedNodes } from './helpers/scripted-node.ts'

const ASKING = new URL('./helpers/asking-process.ts', import.meta.url)
const DISPATCHING = new URL('./helpers/dispatcher-process.ts', import.meta.url)

describe('createLightNode over wss', () => {
  let folder: string

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'waku-light-'))
  })

  after(async () => {
    await rm(folder, { recursive: true })
    await stopScriptedNodes()
  })

  async function ask(
    addresses: readonly string[],
    env: NodeJS.ProcessEnv,
    program = ASKING
  ): Promise<unknown> {
    const child = fork(program, addresses, {
      env: { ...process.env, ...env }
    })
    const [[answers], ended] = await Promise.all([once(child, 'message'), once(child, 'exit')])
    expect(ended).to.deep.equal([0, null])
    return answers
  }

  it('connects only if the certificate of the node is trusted [slow]', async () => {
    const { cert, key } = selfSignedCertificate()
    const file = join(folder, 'cert.pem')
    await writeFile(file, cert)
    const service = await startScriptedNode({ tls: { cert, key } })
    const addresses = ['wss', 'tls/ws'].map(
      (end) => `/ip4/127.0.0.1/tcp/${service.port}/${end}/p2p/${service.peerId}`
    )
    const trusting = ask(addresses, { NODE_EXTRA_CA_CERTS: file })
    expect(await ask(addresses, {})).to.deep.equal(['ERR_CONNECTION', 'ERR_CONNECTION'])
    expect(await trusting).to.deep.equal([Array.from(BODY), Array.from(BODY)])
  })

  it('uses the same global dispatcher as a plain WebSocket, if two versions of undici have set one', async () => {
    const { cert, key } = selfSignedCertificate()
    const file = join(folder, 'front.pem')
    await writeFile(file, cert)
    const { port } = await startScriptedNode()
    // It prefers HTTP/2, as many reverse proxies do, but the node behind it only speaks HTTP/1.1.
    const front = createServer({ cert, key, ALPNProtocols: ['h2', 'http/1.1'] }, (client) => {
      pipeline(client, connect(port, '127.0.0.1'), client, () => {})
    })
    await once(front.listen(0, '127.0.0.1'), 'listening')
    const urls = [
      `ws://127.0.0.1:${port}`,
      `wss://127.0.0.1:${(front.address() as AddressInfo).port}`
    ]
    const routes = await ask(urls, { NODE_EXTRA_CA_CERTS: file }, DISPATCHING).finally(() =>
      front.close()
    )
    const thrice = (route: string) => [route, route, route]
    expect(routes).to.deep.equal({
      'Agent builtIn': thrice('direct'),
      'Agent undici8': thrice('direct'),
      'Agent undici6': thrice('direct'),
      'ProxyAgent builtIn': thrice('undici8'),
      'ProxyAgent undici8': thrice('undici8'),
      'ProxyAgent undici6': thrice('undici6')
    })
  })
})
