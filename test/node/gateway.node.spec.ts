import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { FilterClient } from 'waku-light/filter'
import { LightPushClient, type PushOptions } from 'waku-light/light-push'
import { LOGOS_TEST } from 'waku-light/networks'
import { createLightNode } from 'waku-light/node'
import { StoreClient } from 'waku-light/store'
import { CLI } from '../../service-node/test/helpers/cli.ts'
import { ReferenceNode } from '../../service-node/test/reference-node/reference-node.ts'
import { waitFor } from '../helpers/wait-for.ts'

const contentTopic = '/my-app/1/lobby/plain'
const criteria = { contentTopics: [contentTopic] }

/** Returns the arguments of the guide's command, with local peers, and a websocket on loopback that needs no certificate. */
function readArguments(peers: readonly string[]): string[] {
  const guide = readFileSync('docs/which-node.md', 'utf8')
  const [, command = ''] = /## The Logos fleets[^]*?waku-light-service-node ([^`]*)```/.exec(guide)!
  expect(command.match(/--peer /g)).to.have.length(peers.length)
  const left = [...peers]
  return command
    .replace(/--peer \S+/g, () => `--peer ${left.shift()}`)
    .replace(/--listen \S+/, '--listen /ip4/127.0.0.1/tcp/0/ws')
    .replace(/--tls-\w+ \S+/g, '')
    .split(/[\s\\]+/)
    .filter(Boolean)
}

describe('the gateway of docs/which-node.md, at a fleet that has only TCP', () => {
  const cleanUps: (() => unknown)[] = []
  afterEach(async () => {
    for (const cleanUp of cleanUps.splice(0).reverse()) {
      await cleanUp()
    }
  })

  async function startUser(address: string) {
    const node = await createLightNode({ network: LOGOS_TEST, serviceNodes: [address] })
    cleanUps.push(() => node.close())
    const heard: string[] = []
    await new FilterClient(node).subscribe(criteria, ({ payload }) =>
      heard.push(Buffer.from(payload).toString())
    )
    const lightPush = new LightPushClient(node)
    return {
      heard,
      say: (text: string, options?: PushOptions) =>
        lightPush.push({ contentTopic, payload: Buffer.from(text) }, options),
      history: async () =>
        (await new StoreClient(node).last(criteria, 1_000)).map(({ payload }) =>
          Buffer.from(payload).toString()
        )
    }
  }

  it('relays between a page and a bot in both directions, until the fleet checks proofs [slow]', async () => {
    let needsProofs = false
    const fleet: ReferenceNode[] = []
    for (const _ of [1, 2]) {
      const node = await ReferenceNode.start({
        clusterId: 2,
        shards: [],
        shardsInNetwork: 8,
        hasOnlyTcp: true,
        checkProof: ({ rateLimitProof }) => !needsProofs || rateLimitProof !== undefined
      })
      cleanUps.push(() => node.stop())
      fleet.push(node)
    }
    // As in the guide: by name, and without a peer id.
    const hosts = fleet.map(({ address }) => `/dns4/localhost/tcp/${address.split('/')[4]}`)
    const cwd = mkdtempSync(join(tmpdir(), 'gateway-'))
    cleanUps.push(() => rmSync(cwd, { recursive: true }))
    const gateway = spawn(process.execPath, [CLI, ...readArguments(hosts)], {
      cwd,
      stdio: ['ignore', 'pipe', 'ignore']
    })
    const closed = once(gateway, 'close')
    cleanUps.push(() => gateway.kill() && closed)
    const [printed] = (await once(gateway.stdout, 'data')) as [Buffer]
    const [page, bot] = [await startUser(String(printed).trim()), await startUser(hosts[0]!)]

    for (const [from, to, text] of [
      [page, bot, 'from the page'],
      [bot, page, 'from the bot']
    ] as const) {
      // Until the mesh has formed, a message may not get through.
      await waitFor(text, async () => to.heard.includes(text) || void (await from.say(text)))
      await waitFor('its history', async () => (await to.history()).includes(text))
    }

    needsProofs = true
    expect((await page.say('without a proof')).status).to.equal('published')
    await page.say('later', { proof: () => Uint8Array.of(1) })
    await waitFor('a later message', () => bot.heard.includes('later'))
    expect(bot.heard).not.to.include('without a proof')
  })
})
