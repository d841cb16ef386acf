import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { expect } from 'chai'
import { type Channel, openChannel, text } from 'waku-light/channel'
import { downloadFile, uploadFile } from 'waku-light/files'
import { LightPushClient } from 'waku-light/light-push'
import { createLightNode, type LightNode } from 'waku-light/node'
import { StoreClient } from 'waku-light/store'
import { MAX_FILE_BYTES } from '../../src/extras/files/reference.ts'
import { isLong } from '../../test/helpers/property.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { parseCommand } from '../src/cli/cli-options.ts'
import { ROOT } from './helpers/cli.ts'
import {
  canRunUnprivileged,
  GUIDE_FLAGS,
  NGINX,
  startGuideNode,
  startNginx
} from './helpers/deployment.ts'
import { readFixture } from './helpers/fixtures.ts'
import { Resources } from './helpers/resources.ts'

const LOBBY = '/my-app/1/lobby/text'
const FLOOD_SECONDS = isLong ? 30 : 3

/** What SQLite needs for each message besides its content. */
const ROW_BYTES = 600

describe('the deployment of the guide', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  const command = parseCommand(GUIDE_FLAGS)
  const { budget, retention } = command.kind === 'run' ? command.options : expect.fail('no node')
  const { messages = Infinity, bytes = Infinity, periodMs = 0 } = budget ?? {}

  it('deletes nothing, has room for two files in a budget, and lets an address write about 4 GB in 30 days', () => {
    const budgets = 1 + (30 * 86_400_000) / periodMs
    expect(retention).to.deep.equal({})
    expect(budgets * messages).to.equal(610_000)
    expect(budgets * (bytes + messages * ROW_BYTES)).to.be.within(3.5e9, 4.1e9)
    expect(bytes).to.be.above(2.1 * MAX_FILE_BYTES)
  })

  it('is restarted without end, but with a pause', () => {
    const guide = readFileSync(new URL('../docs/deploying.md', import.meta.url), 'utf8')
    expect(guide).to.match(/^\[Unit]\n(.+\n)*StartLimitIntervalSec=0$/m)
    expect(guide).to.match(/^Restart=always\nRestartSec=[1-9]$/m)
  })

  it('keeps its history, its users and its memory while another address floods it [slow]', async function () {
    const hasNginx = existsSync(isLong ? '/etc/debian_version' : NGINX)
    if (process.platform !== 'linux' || !hasNginx || !canRunUnprivileged()) {
      this.skip()
    }
    const trusted = getCACertificates()
    setDefaultCACertificates([readFixture('cert.pem')])
    resources.add(() => setDefaultCACertificates(trusted))
    const node = await startGuideNode(resources)
    const port = await startNginx(resources, node.port)
    expect(node.status('Uid')).to.be.above(0)

    const connect = (): Promise<LightNode> =>
      createLightNode({ serviceNodes: [`wss://127.0.0.1:${port}/waku`] })
    async function join(): Promise<Channel<string>> {
      const channel = await openChannel(LOBBY, { codec: text(), connect })
      resources.add(() => channel.close())
      await waitFor('the channel is live', () => channel.status.connection === 'live')
      return channel
    }
    const sent: string[] = []
    const delaysMs: number[] = []
    async function say(from: Channel<string>, to: Channel<string>): Promise<void> {
      const [value, startMs] = [`message ${sent.length}`, performance.now()]
      sent.push(value)
      await from.send(value)
      await waitFor(value, () => to.messages.some(({ data }) => data === value))
      delaysMs.push(performance.now() - startMs)
    }
    const [ada, bob] = [await join(), await join()]
    for (let count = 0; count < 10; count++) {
      await say(ada, bob)
    }

    const program = ['--import=./scripts/use-sources.js', 'service-node/test/helpers/flood.ts']
    const args = [port, FLOOD_SECONDS, isLong ? (1.1 * bytes) / 1e6 : 4].map(String)
    const flood = spawn(process.execPath, [...program, ...args], {
      cwd: ROOT,
      stdio: ['ignore', 'pipe', 'inherit']
    })
    resources.add(() => flood.kill('SIGKILL'))
    await Promise.race([once(flood.stdout, 'data'), once(flood, 'exit')])
    const light = await connect()
    resources.add(() => light.close())
    const clients = { lightPush: new LightPushClient(light), store: new StoreClient(light) }
    async function chat(): Promise<void> {
      while (flood.exitCode === null) {
        await say(ada, bob)
        await say(bob, ada)
        await delay(200)
      }
    }
    async function arriveAndShareFile(): Promise<void> {
      await delay(FLOOD_SECONDS * 500)
      await say(await join(), ada)
      const file = randomBytes(isLong ? MAX_FILE_BYTES : 500_000)
      const reference = await uploadFile(clients, new Blob([file]), { contentTopic: LOBBY })
      const copy = await downloadFile(clients, reference)
      expect(file.equals(await copy.bytes())).to.equal(true)
    }
    await Promise.all([chat(), arriveAndShareFile()])
    expect(flood.exitCode).to.equal(0)

    const stored = []
    for await (const { payload } of clients.store.query({ contentTopics: [LOBBY] })) {
      stored.push(new TextDecoder().decode(payload))
    }
    expect(stored).to.include.members(sent)
    const peakBytes = node.status('VmHWM') * 1024
    expect(peakBytes).to.be.below(512_000_000)
    if (isLong) {
      const metrics = await (await fetch(`${node.adminUrl}/metrics`)).text()
      const read = (name: string) => Number(metrics.split(`\n${name} `)[1]?.split('\n')[0])
      delaysMs.sort((a, b) => a - b)
      const [median, longest] = [delaysMs[delaysMs.length >> 1], delaysMs.at(-1)]
      console.log(
        `peak ${Math.round(peakBytes / 1e6)} MB; ${sent.length} messages in the chat, ` +
          `median ${median?.toFixed()} ms, longest ${longest?.toFixed()} ms`
      )
      // The flood has reached the limits.
      expect(read('waku_connections_closed_total{limit="memory"}')).to.be.above(0)
      expect(read('waku_refusals_total{reason="budget"}')).to.be.above(0)
      expect(read('waku_refusals_total{reason="application"}')).to.be.above(0)
      expect(read('waku_filter_subscribers')).to.be.at.most(500)
      expect(read('waku_archive_messages')).to.be.below(1.1 * messages + sent.length)
    }
  })
})
