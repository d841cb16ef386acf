// Follows the guides from one node to two, with their own commands, configuration and code, while two users chat.
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { DatabaseSync } from 'node:sqlite'
import { setTimeout as sleep } from 'node:timers/promises'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { expect } from 'chai'
import { type Channel, json, openChannel } from 'waku-light/channel'
import { createLightNode } from 'waku-light/node'
import { findPort } from '../../scripts/lib/ports.ts'
import { createDatabase, findPostgres, startPostgres } from '../../scripts/lib/postgres.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { fixturePath, readFixture } from './helpers/fixtures.ts'
import { blocksOf, Machine } from './helpers/machine.ts'
import { Resources } from './helpers/resources.ts'

const RESTART = 'systemctl daemon-reload && systemctl restart waku'
const AsyncFunction = (async () => {}).constructor as new (
  ...code: string[]
) => (...args: unknown[]) => Promise<unknown>

/** Runs a sample without its imports. */
function runSample(code: string, scope: Record<string, unknown>): Promise<unknown> {
  const body = code.replace(/^import .*/gm, '')
  return new AsyncFunction(...Object.keys(scope), body)(...Object.values(scope))
}

describe('an operator who follows the guides [slow]', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  /** The app's own server. */
  const app = { host: '', isLoggedIn: true, sessions: new Set<string>(), nodes: [] as string[] }

  async function startApp(): Promise<void> {
    const server = createServer((request, response) => {
      const peerId = new URL(request.url!, 'http://app').searchParams.get('peerId')
      let body = ''
      request
        .on('data', (data) => (body += data))
        .on('end', () => {
          const isPost = request.method === 'POST'
          if (isPost && app.isLoggedIn) app.sessions.add(body)
          response
            .writeHead((isPost ? app.isLoggedIn : app.sessions.has(peerId!)) ? 204 : 403)
            .end()
        })
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    resources.add(() => server.close().closeAllConnections())
    app.host = `127.0.0.1:${(server.address() as AddressInfo).port}`
  }

  /** Opens the page of service-node/docs/access.md. */
  async function openPage(): Promise<Channel<string>> {
    const [, page] = blocksOf('access', 'Only my users', 'ts')
    const chat = (await runSample(`${page}\nreturn chat`, {
      json,
      openChannel,
      createLightNode: () => createLightNode({ serviceNodes: app.nodes }),
      fetch: (path: string, init: RequestInit) => fetch(`http://${app.host}${path}`, init)
    })) as Channel<string>
    resources.add(() => chat.close())
    return chat
  }

  it('serves clients without a proxy', async function () {
    if (process.platform !== 'linux') {
      this.skip()
    }
    const port = await findPort()
    const names = new Map([
      ['/0.0.0.0/tcp/443/', `/127.0.0.1/tcp/${port}/`],
      ['node1.example/waku', `127.0.0.1:${port}`],
      ['fullchain.pem', fixturePath('cert.pem')],
      ['privkey.pem', fixturePath('key.pem')]
    ])
    const [unit] = blocksOf('deploying', 'Start a node as a service', 'ini')
    const machine = new Machine(resources, unit!, names)
    machine.change(blocksOf('deploying', 'Without a proxy', 'diff')[0]!)
    await machine.choosePorts()
    await machine.run('systemctl enable --now waku')
    await machine.health()
    const [check] = blocksOf('deploying', 'Encrypt the connections', 'sh')
    expect(await machine.run(check!)).to.include('The node works')
  })

  it('gets from one node to a login, a backup, PostgreSQL, two nodes and a rolling restart', async function () {
    const home = findPostgres()
    if (home === undefined || !existsSync('/etc/debian_version')) {
      this.skip()
    }
    const trusted = getCACertificates()
    setDefaultCACertificates([readFixture('cert.pem')])
    resources.add(() => setDefaultCACertificates(trusted))
    const postgres = await startPostgres(home)
    resources.add(() => postgres.stop())
    await startApp()
    const names = new Map([
      ['postgres://waku@db.example/waku', await createDatabase(postgres)],
      ['127.0.0.1:3000', app.host]
    ])

    // One node.
    const [unit] = blocksOf('deploying', 'Start a node as a service', 'ini')
    const first = new Machine(resources, unit!, names)
    await first.serve('node1.example')
    await first.run('systemctl enable --now waku')
    await first.health()
    const [check] = blocksOf('deploying', 'Encrypt the connections', 'sh')
    expect(await first.run(check!)).to.include('The node works')

    app.nodes = [first.localize('wss://node1.example/waku')]
    const users = [await openPage(), await openPage()]
    const sent: string[] = []
    const received = users.map((chat) => {
      const texts: string[] = []
      chat
        .consume('test', ({ data }) => texts.push(data))
        .catch((error) => texts.push(String(error)))
      return texts
    })
    let isChatting = true
    const chatting = (async () => {
      while (isChatting) {
        const text = `message ${sent.length}`
        await users[sent.push(text) % 2]!.send(text)
        await sleep(150)
      }
    })()
    resources.add(() => (isChatting = false) || chatting)
    /** Waits until both users have got messages that were written from now on. */
    const converse = async (step: string): Promise<void> => {
      const texts = [0, 1].map((next) => `message ${sent.length + next}`)
      await waitFor(`a conversation after ${step}`, () =>
        received.every((all) => texts.every((text) => all.includes(text)))
      )
    }
    const logIn = async (): Promise<void> => {
      app.isLoggedIn = false
      app.sessions.clear()
      await waitFor('refused messages', () =>
        users.every(({ messages }) => messages.some(({ status }) => status === 'failed'))
      )
      app.isLoggedIn = true
      const [lines] = blocksOf('access', 'After a login', 'ts')
      await Promise.all(users.map((chat) => runSample(lines!, { chat })))
      await converse('a login')
    }
    await converse('the start')

    // A login.
    const [script] = blocksOf('deploying', 'Add a login', 'js')
    const install = (machine: Machine): void =>
      writeFileSync(machine.localize('/opt/waku/login.mjs'), machine.localize(script!))
    install(first)
    first.change(blocksOf('deploying', 'Add a login', 'diff')[0]!)
    await first.run(RESTART)
    await converse('adding the login')
    await logIn()

    // A backup.
    const { messages: stored } = await first.health()
    await first.run(blocksOf('database', 'Back up', 'sh')[0]!)
    const backup = new DatabaseSync(first.localize('/var/backups/waku.sqlite'), { readOnly: true })
    expect(backup.prepare('SELECT count(*) AS n FROM messages').get()?.n).to.be.at.least(stored)
    backup.close()

    // PostgreSQL.
    const [toPostgres, toPeers] = blocksOf('deploying', 'Add nodes', 'diff')
    first.change(toPostgres!)
    await first.run(blocksOf('deploying', 'Add nodes', 'sh')[0]!)
    await converse('the move')

    // Two nodes. The pages get the second address with their next node.
    first.change(toPeers!)
    const second = new Machine(resources, first.unit, names)
    await second.serve('node2.example')
    install(second)
    await second.run('systemctl enable --now waku')
    await second.health()
    await first.run(RESTART)
    await converse('adding a node')
    app.nodes = [second.localize('wss://node2.example/waku'), ...app.nodes]
    await logIn()

    // A rolling restart, in which each node is alone for a while.
    for (const machine of [first, second]) {
      await waitFor('both to relay', async () => (await machine.health()).warning === undefined)
      await machine.run('systemctl stop waku')
      await converse('a stop')
      await Promise.all(users.map((chat) => chat.flush()))
      await machine.run('systemctl start waku')
      await machine.health()
    }
    await converse('the restart')

    isChatting = false
    await chatting
    await Promise.all(users.map((chat) => chat.flush()))
    await Promise.all(users.map((chat) => chat.synced()))
    await waitFor('all messages', () => received.every(({ length }) => length >= sent.length))
    const newcomer = await openPage()
    await newcomer.synced()
    expect(await newcomer.loadOlder(Infinity)).to.equal('end')
    const lists = [...users, newcomer].map(({ messages }) => messages.map(({ data }) => data))
    for (const texts of [...received, ...lists]) {
      expect(texts.toSorted()).to.deep.equal(sent.toSorted())
    }
    expect(first.log + second.log).to.not.match(/"level":50|trusted-proxy/)
  })
})
