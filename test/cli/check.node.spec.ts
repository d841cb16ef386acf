import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { type AddressInfo, connect, createServer as createTcpServer } from 'node:net'
import { join } from 'node:path'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { expect } from 'chai'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import { type Route, speaksLibp2p } from '../../src/cli/check/probes.ts'
import { HOST_NAMES, HOSTS } from '../helpers/hosts.ts'
import { warningsOf } from '../helpers/warnings.ts'
import { caught } from '../node/helpers/caught.ts'
import { selfSignedCertificate } from '../node/helpers/certificate.ts'
import { closedPort } from '../node/helpers/raw-server.ts'
import { startScriptedNode } from '../node/helpers/scripted-node.ts'
import {
  cleanUp,
  command,
  createFolder,
  onCleanUp,
  parseLines,
  start,
  startNode,
  TOPIC
} from './command.ts'
import { startAnswering } from './scripted-service.ts'

const OTHER_PEER = '12D3KooWGyCFqLm5mGxnDhCMnUxtgWTHfzLpoUq7FbqmSWXfKdmA'

/** Starts a web server that answers with the status in the path. */
async function startWebServer(): Promise<string> {
  const server = createServer(({ url = '', headers }, response) => {
    const status = headers.origin === 'https://app.example' ? 403 : Number(url.slice(1)) || 404
    const location = 'https://elsewhere.example/\x9b'
    response.writeHead(status, { location, 'content-type': 'text/html' }).end()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onCleanUp(() => server.close().closeAllConnections())
  return `ws://127.0.0.1:${(server.address() as AddressInfo).port}`
}

async function startAllPorts(tls = selfSignedCertificate()) {
  const { service, port } = await startNode({ tls, admin: { port: 0 } })
  const find = (pattern: RegExp): string =>
    service.multiaddrs.find((address) => pattern.test(address))!.split('/')[4]!
  return {
    service,
    ws: port,
    tcp: find(/\d\/p2p/),
    wss: find(/tls/),
    admin: new URL(service.adminUrl!).port
  }
}

function trust(cert: string): void {
  const before = getCACertificates()
  setDefaultCACertificates([cert])
  onCleanUp(() => setDefaultCACertificates(before))
}

/** Expects that the check stops at a step, and gives advice. */
async function expectFailure(
  args: string[],
  step: string,
  text: string,
  ips?: string[]
): Promise<void> {
  const lookUp = async () =>
    ips ?? Promise.reject(Object.assign(new Error(), { code: 'ENOTFOUND' }))
  const { code, stdout } = await command(['check', '--json', ...args], { lookUp })
  const steps = parseLines(stdout)
  const last = steps.pop()!
  expect(last, stdout).to.include({ step, status: 'failed' })
  expect(`${last.detail}\n${last.advice}`).to.include(text)
  expect(last.advice).to.be.a('string')
  expect(last.durationMs).to.be.at.least(0)
  expect(steps.filter(({ status }) => status !== 'ok')).to.deep.equal([])
  expect(stdout).to.match(/^[ -~\n]+$/)
  expect(code).to.equal(1)
}

describe('waku-light check', () => {
  afterEach(cleanUp)

  it('goes through all steps, and publishes only if asked', async () => {
    const tls = selfSignedCertificate()
    trust(tls.cert)
    const { service, wss } = await startAllPorts(tls)
    const address = `wss://127.0.0.1:${wss}/p2p/${service.peerId}`
    const listSteps = (stdout: string) =>
      [...stdout.matchAll(/^ {2}ok +(\w+)/gm)].map(([, step]) => step)
    const steps = [
      'name',
      'port',
      'tls',
      'websocket',
      'handshake',
      'cluster',
      'shards',
      'services',
      'store',
      'filter'
    ]
    const quiet = await command(['check', address])
    expect(listSteps(quiet.stdout), quiet.stdout).to.deep.equal(steps)
    expect([quiet.code, service.messageCount()]).to.deep.equal([0, 0])
    expect(quiet.stdout).to.include('Pass --publish to also test').and.not.include('works')
    const loud = await command(['check', address, '--publish'])
    expect(listSteps(loud.stdout)).to.deep.equal([...steps, 'publish', 'received', 'stored'])
    expect(loud.stdout).to.match(/ok +handshake .* \([1-9]\d* ms\)$/m)
    expect([loud.code, service.messageCount()]).to.deep.equal([0, 1])
  })

  it('names an unknown host, a closed port, and each wrong port of a node', async () => {
    const { ws, wss, tcp, admin } = await startAllPorts()
    await expectFailure(
      ['wss://node.localhost'],
      'name',
      'cannot resolve node.localhost (ENOTFOUND)'
    )
    await expectFailure([`ws://127.0.0.1:${await closedPort()}`], 'port', 'nothing is listening')
    await expectFailure([`wss://127.0.0.1:${ws}`], 'tls', 'Use ws:// instead')
    await expectFailure([`ws://127.0.0.1:${wss}`], 'websocket', 'Use wss:// instead')
    for (const [scheme, step] of [
      ['ws', 'websocket'],
      ['wss', 'tls']
    ] as const) {
      await expectFailure([`${scheme}://127.0.0.1:${tcp}`], step, "libp2p's plain TCP port")
      await expectFailure(
        [`${scheme}://127.0.0.1:${admin}`],
        step,
        `admin port, for health and metrics\nUse the port of the node's /ws or /wss address. The node listens on /ip4/127.0.0.1/tcp/${ws}/ws`
      )
    }
  })

  it('takes a plain tcp address in all commands, and says that pages cannot reach it', async () => {
    const { service, ws, wss, tcp, admin } = await startAllPorts()
    const at = (port: number | string): string => `/ip4/127.0.0.1/tcp/${port}`
    const listening = start(['sub', TOPIC, '-n', at(tcp), '-c', '1'])
    await listening.says('listening on')
    await command(['pub', TOPIC, 'hi', '-n', `${at(tcp)}/p2p/${service.peerId}`])
    expect(await listening.ended).to.include({ code: 0, stdout: 'hi\n' })
    expect(await command(['history', TOPIC, '-n', at(tcp)])).to.include({ stdout: 'hi\n' })
    const { code, stdout } = await command(['check', at(tcp), '--publish'])
    expect(stdout).to.match(/warn +websocket +not available: browsers cannot connect[^]*ok +stored/)
    expect(code).to.equal(0)
    await expectFailure(
      [at(tcp), '--origin', 'https://app.example'],
      'websocket',
      'browsers cannot'
    )
    await expectFailure([at(ws)], 'tcp', 'add /ws after')
    await expectFailure([at(wss)], 'tcp', 'add /wss after')
    await expectFailure([at(admin)], 'tcp', 'admin port')
  })

  it('checks only the websocket of a node that is given with both addresses', async () => {
    const { ws, tcp } = await startAllPorts()
    const both = [`/ip4/127.0.0.1/tcp/${tcp}`, `/ip4/127.0.0.1/tcp/${ws}/ws`]
    const { code, stdout } = await command(['check', ...both, '--origin', 'https://app.example'])
    expect([code, stdout.includes('plain TCP')]).to.deep.equal([0, false])
  })

  it("recognises libp2p's greeting if it comes in pieces", async () => {
    const server = createTcpServer((socket) => {
      socket
        .on('error', () => {})
        .resume()
        .write('\x13')
      setTimeout(() => socket.end('/multistream/1.0.0\n'), 50)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const route = { ip: '127.0.0.1', port: (server.address() as AddressInfo).port } as Route
    const ending = new AbortController()
    const isLibp2p = await speaksLibp2p(route, ending.signal)
    ending.abort()
    server.close()
    expect(isLibp2p).to.equal(true)
  })

  it('says what is wrong with a certificate', async () => {
    const tls = selfSignedCertificate()
    const { service, wss } = await startAllPorts(tls)
    await expectFailure([`wss://127.0.0.1:${wss}`], 'tls', 'self-signed')
    trust(tls.cert)
    await expectFailure(
      [`wss://localhost:${wss}`],
      'tls',
      'is for IP Address:127.0.0.1, not localhost',
      ['127.0.0.1']
    )
    const { now } = Date
    Date.now = () => now() - 3 * 86_400_000
    const expired = selfSignedCertificate()
    Date.now = now
    trust(expired.cert)
    expect(String(await warningsOf(() => service.setCertificate(expired)))).to.include('expired')
    await expectFailure([`wss://127.0.0.1:${wss}`], 'tls', 'the certificate expired on')
  })

  it('explains the answers of web servers and proxies', async () => {
    const url = await startWebServer()
    await expectFailure(
      [`${url}/waku`],
      'websocket',
      'HTTP 404: a web server responded, but it has no WebSocket endpoint at /waku'
    )
    await expectFailure([`${url}/200`], 'websocket', 'Upgrade and Connection')
    await expectFailure([`${url}/301`], 'websocket', 'redirected to https://elsewhere.example/')
    await expectFailure([`${url}/403`], 'websocket', 'the server is up, but rejected this client')
    await expectFailure(
      [url, '--origin', 'https://app.example/'],
      'websocket',
      'rejected the origin https://app.example'
    )
    await expectFailure([`${url}/502`], 'websocket', 'the node behind it did not')
    await expectFailure(
      [`${url}/502`],
      'websocket',
      'If the node is running, it may be at its connection limit'
    )
    await expectFailure([`${url}/429`], 'websocket', 'limit_req')
  })

  it('names the limit at a node that has too many connections', async () => {
    for (const [limits, named] of [
      [
        { maxConnections: 1 },
        'If the address is right, the node may have reached its connection limit; raise --max-connections'
      ],
      [{ maxConnectionsPerAddress: 1 }, '--max-connections-per-address'],
      [
        { maxConnectionsPerAddress: 1, open: true, trustedProxies: ['127.0.0.1'] },
        'HTTP 429: the node has too'
      ]
    ] as const) {
      const { url } = await startNode(limits)
      const other = await createLightNode({ serviceNodes: [url] })
      onCleanUp(() => other.close())
      await other.network()
      await expectFailure([url], 'websocket', named)
    }
  })

  it('explains a refusal that only meets its last connection', async () => {
    const { port } = await startNode()
    let count = 0
    const proxy = createServer().on('upgrade', (request, socket) => {
      socket.on('error', () => undefined)
      if (count++ > 0) {
        socket.end('HTTP/1.1 429 Too Many Requests\r\nContent-Type: text/html\r\n\r\n')
        return
      }
      const node = connect(port, '127.0.0.1').on('error', () => undefined)
      const headers = Object.entries(request.headers).map((each) => `${each.join(': ')}\r\n`)
      node.write(`GET / HTTP/1.1\r\n${headers.join('')}\r\n`)
      socket.pipe(node).pipe(socket)
    })
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    onCleanUp(() => proxy.close())
    const url = `ws://127.0.0.1:${(proxy.address() as AddressInfo).port}`
    await expectFailure([url], 'handshake', 'limit_req')
  })

  it("fails at a full disk with the guide's flags, and says why", async () => {
    const [, flags] = /waku-light check wss:\S+ \\\n +(.*)/.exec(
      readFileSync('service-node/docs/deploying.md', 'utf8')
    )!
    const { service, url } = await startNode({ database: join(createFolder(), 'node.sqlite') })
    const other = await createLightNode({ serviceNodes: [url] })
    onCleanUp(() => other.close())
    service.limitArchivePages(1)
    const message = { contentTopic: '/my-app/1/check/plain', payload: new Uint8Array(50) }
    await warningsOf(async () => {
      while (
        (await new LightPushClient(other).push(message, { retry: false })).status !== 'failed'
      );
      await expectFailure(
        [url, ...flags!.split(' ')],
        'publish',
        "Free up space on the node's disk"
      )
    })
  })

  it('tells a failing authorize from a failing database', async () => {
    for (const [statusCode, statusDesc, advice] of [
      [
        503,
        'the node cannot check permissions right now; try again later',
        '`authorize` function threw'
      ],
      [500, 'database error', 'database or disk may have failed']
    ] as const) {
      await expectFailure([await startAnswering({ statusCode, statusDesc })], 'store', advice)
    }
  })

  it('keeps its peer id with a key file, so that a node with authorize can admit it', async () => {
    const admitted = new Set<string>()
    const { url } = await startNode({ authorize: ({ peerId }) => admitted.has(peerId) })
    const key = ['--peer-key-file', join(createFolder(), 'peer.key')]
    expect((await command(['check', url, '--topic', TOPIC])).stdout).to.include('--peer-key-file')
    const first = await command(['check', url, '--publish', ...key])
    const [, peerId] = /client +your peer id is (\w+)/.exec(first.stdout)!
    expect(first.stdout).to.match(new RegExp(`refused +store.*\n.*${peerId}`))
    expect(first).to.include({ code: 3 })
    admitted.add(peerId!)
    const second = await command(['check', url, '--publish', '--topic', TOPIC, ...key])
    expect(second.stdout).to.match(/The node works\.\n$/)
    const env = { WAKU_LIGHT_PEER_KEY: readFileSync(key[1]!, 'utf8') }
    const history = await command(['history', TOPIC, '-n', url], { env })
    expect(history.stdout).to.include('waku-light check')
    expect(history.stderr).to.include(peerId)
  })

  it('names a wrong peer id, cluster or shard, and missing services', async () => {
    const { service, url } = await startNode({ shards: [1] })
    await expectFailure(
      [`${url}/p2p/${OTHER_PEER}`],
      'handshake',
      `peer id is ${service.peerId}, not ${OTHER_PEER}`
    )
    await expectFailure([url, '--cluster-id', '7'], 'cluster', 'Pass --cluster-id 66')
    await expectFailure(
      [url, '--cluster-id', '7', '--shard', '1'],
      'cluster',
      'Pass --cluster-id 66'
    )
    await expectFailure([url, '--shard', '2'], 'shards', 'serves shard 1, but not /waku/2/rs/66/2')
    const bare = await startScriptedNode()
    onCleanUp(() => bare.stop())
    await expectFailure([bare.address], 'services', 'does not offer light push, filter or store')
    await expectFailure(
      [(await startNode({ standalone: false })).url, '--publish'],
      'publish',
      'no relay peer'
    )
  })

  it('does not call a restricted node broken', async () => {
    const address = await startAnswering({ statusCode: 403, statusDesc: 'not\x1b yours' })
    const { code, stdout } = await command(['check', address])
    expect(stdout).to.match(
      /refused +store +the node denied the request \(403: not\\u001b yours\) \(\d+ ms\)\n.*--topic/
    )
    expect(stdout)
      .to.match(/refused +filter/)
      .and.include('The node is up')
      .and.not.include('failed')
    expect(code).to.equal(0)
    expect(await command(['check', address, '--publish'])).to.include({ code: 3 })
    expect(await command(['check', address, '--topic', TOPIC])).to.include({ code: 3 })
  })

  it("passes at a node for one app, with that app's topic and origin", async () => {
    const { url } = await startNode({
      applications: ['app'],
      origins: ['https://app.example'],
      requireContentTopics: true
    })
    const stranger = await command(['check', url])
    expect(stranger.stdout).to.match(/refused +store[^]*refused +filter/)
    expect(stranger.code).to.equal(0)
    const own = await command([
      'check',
      url,
      '--publish',
      '--topic',
      TOPIC,
      '--origin',
      'https://app.example'
    ])
    expect(own.stdout).to.match(/The node works\.\n$/)
    await expectFailure(
      [url, '--origin', 'https://other.example'],
      'websocket',
      'rejected the origin https://other.example'
    )
    const all = await command(['history', '-n', url])
    expect(all.stderr)
      .to.include('denied the request (403')
      .and.include('Try specifying a content topic')
    const foreign = await command(['sub', '/other/1/x/json', '-n', url])
    expect(foreign.stderr).to.include(
      'cannot listen on /other/1/x/json: the node denied the request (403'
    )
    expect([all.code, foreign.code]).to.deep.equal([1, 1])
  })

  it('checks every address, and fails if one does', async () => {
    const { url } = await startNode()
    const { code, stdout } = await command(['check', `ws://127.0.0.1:${await closedPort()}`, url])
    expect(stdout).to.match(/The "port" step failed[^]*The node is responding/)
    expect(code).to.equal(1)
  })
})

describe('a websocket that does not open, in Node', () => {
  afterEach(cleanUp)

  for (const host of HOST_NAMES) {
    it(`has the cause in its error, on the host ${host}`, async () => {
      const { ws, wss, tcp, admin } = await startAllPorts()
      const web = await startWebServer()
      const causes = {
        [`ws://127.0.0.1:${await closedPort()}`]:
          'the node is not running, or the port is wrong (ECONNREFUSED)',
        [`ws://127.0.0.1:${admin}`]:
          "the server rejected the WebSocket upgrade; the path may be wrong, or this may be the node's admin port (HTTP 404)",
        [`ws://127.0.0.1:${tcp}`]: "check that this is the node's WebSocket port",
        [`wss://127.0.0.1:${ws}`]: 'the scheme (ws:// or wss://) is right',
        [`wss://127.0.0.1:${admin}`]: 'does not use TLS',
        [`wss://127.0.0.1:${wss}`]: 'the certificate is self-signed',
        [`${web}/403`]: 'the server rejected this client (HTTP 403)',
        [`${web}/502`]: 'a proxy that cannot reach the node',
        'ws://127.0.0.1:1': 'browsers and Node.js block this port'
      }
      for (const [address, cause] of Object.entries(causes)) {
        const node = await HOSTS[host]({ serviceNodes: [address] })
        const { message } = await caught(node.network())
        await node.close()
        expect(message).to.include(`cannot connect to ${address}`).and.include(cause)
      }
    })
  }
})
