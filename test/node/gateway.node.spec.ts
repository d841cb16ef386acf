import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { openChannel, text } from 'waku-light/channel'
import { FilterClient } from 'waku-light/filter'
import { LightPushClient, type PushOptions } from 'waku-light/light-push'
import { LOGOS_TEST } from 'waku-light/networks'
import { createLightNode } from 'waku-light/node'
import { StoreClient } from 'waku-light/store'
import {
  decodeStoreQueryResponse,
  encodeWakuMessage,
  STORE_QUERY_3_PROTOCOL
} from 'waku-light/wire'
import { createServiceNode } from 'waku-light-service-node'
import { parseCommand, type RunCommand } from '../../service-node/src/cli/cli-options.ts'
import { CLI } from '../../service-node/test/helpers/cli.ts'
import { GUIDE_FLAGS } from '../../service-node/test/helpers/deployment.ts'
import { startFaultyLink } from '../../service-node/test/helpers/faulty-link.ts'
import { applyDiff, blocksOf } from '../../service-node/test/helpers/machine.ts'
import { makeMessage } from '../../service-node/test/helpers/messages.ts'
import { push } from '../../service-node/test/helpers/push.ts'
import { Resources } from '../../service-node/test/helpers/resources.ts'
import { SimulatedTime } from '../../service-node/test/helpers/simulated-time.ts'
import type { Limits } from '../../service-node/test/reference-node/limits.ts'
import { ReferenceNode } from '../../service-node/test/reference-node/reference-node.ts'
import { waitFor } from '../helpers/wait-for.ts'

const contentTopic = '/my-app/1/lobby/plain'
const criteria = { contentTopics: [contentTopic] }

/** Unlike logos-delivery, such a peer lets the gateway back in while it still holds the dead connection. */
const TAKES_SECOND_CONNECTION = { connectionsPerPeer: Infinity }

/** Returns the flags of the systemd unit as the guide changes them, with local peers and free ports. */
function readArguments(peers: readonly string[]): string[] {
  const [diff] = blocksOf('gateway', 'The Logos fleets', 'diff')
  const command = applyDiff(GUIDE_FLAGS.join(' '), diff!)
  expect(command.match(/--peer /g)).to.have.length(peers.length)
  const left = [...peers]
  return command
    .replace(/--peer \S+/g, () => `--peer ${left.shift()}`)
    .replace(/--listen \S+/, '--listen /ip4/127.0.0.1/tcp/0/ws')
    .replace(/--admin-port \S+/, '--admin-port 0')
    .split(/[\s\\]+/)
    .filter(Boolean)
}

describe('the gateway of service-node/docs/gateway.md, at a fleet that has only TCP', () => {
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

describe('the gateway of service-node/docs/gateway.md, in simulated time [slow]', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  const portOf = ({ address }: ReferenceNode) => Number(address.split('/')[4])
  const ofMyApp = (node: ReferenceNode) =>
    node.archive.rows.filter(({ message }) => message.contentTopic === contentTopic)

  /** Starts two nodes of a fleet, and the guide's gateway. It reaches them over links that can die. */
  async function start(limits: Partial<Limits> = {}) {
    const time = new SimulatedTime()
    resources.add(() => time.close())
    const options = { clusterId: 2, shards: [], shardsInNetwork: 8, hasOnlyTcp: true, limits }
    const fleet = [await ReferenceNode.start(options), await ReferenceNode.start(options)]
    resources.add(() => Promise.all(fleet.map((node) => node.stop())))
    await fleet[0]!.connect(fleet[1]!.address)
    const links = await Promise.all(
      fleet.map((node) => startFaultyLink(portOf(node), { kind: 'dies', ms: 0 }))
    )
    resources.add(() => Promise.all(links.map((link) => link.close())))
    const ports = links.map(({ url }) => Number(new URL(url).port))
    const directory = resources.directory()
    const args = readArguments(ports.map((port) => `/ip4/127.0.0.1/tcp/${port}`)).map((word) =>
      /\.(sqlite|key)$/.test(word) ? join(directory, word) : word
    )
    const gateway = await createServiceNode((parseCommand(args) as RunCommand).options)
    resources.add(() => gateway.close())
    const pubsubTopic = fleet[0]!.toPubsubTopic(contentTopic)
    const page = await resources.client({ clusterId: 2 })
    await page.dial(gateway.multiaddrs[0])
    await time.holdUntil(() => gateway.relayPeerCount(pubsubTopic) === 2)
    await time.pass(5_000)
    return {
      time,
      fleet,
      links,
      gateway,
      pubsubTopic,
      bytes: () => ports.reduce((sum, port) => sum + time.bytesAt(port), 0),
      async say() {
        const message = encodeWakuMessage(makeMessage({ contentTopic }))
        const { statusCode } = await push(page, gateway.multiaddrs[0], message, pubsubTopic)
        expect(statusCode).to.equal(200)
      }
    }
  }

  it('has level traffic for an hour beside a hundred times as many messages of other apps, and loses none of its own', async () => {
    const { time, fleet, gateway, pubsubTopic, bytes, say } = await start()
    let downloads = 0
    for (const node of fleet) {
      node.answer(STORE_QUERY_3_PROTOCOL, (answer) => {
        const { messages } = decodeStoreQueryResponse(answer, 100)
        downloads += messages.filter(({ length }) => length > 300).length
        return answer
      })
    }
    // The gateway of a real fleet missed 18 % of the messages, and so does this one.
    let [count, missed] = [0, 0]
    async function publish(topic: string, payload: Uint8Array<ArrayBuffer>): Promise<boolean> {
      const message = makeMessage({ contentTopic: topic, payload })
      const shard = fleet[0]!.toPubsubTopic(topic)
      const isMissed = (count++ * 18) % 100 < 18
      if (isMissed) {
        fleet.forEach((node) => node.archive.add(message, shard))
      } else {
        await fleet[count % 2]!.publish(message, shard)
      }
      return isMissed
    }

    const minutes: number[] = []
    for (let minute = 0; minute < 60; minute++) {
      const before = bytes()
      // The app is quiet for twenty minutes at a time, so only other messages show that time passes.
      for (let pair = 0; minute % 20 === 5 && pair < 10; pair++) {
        await say()
        await publish(contentTopic, Uint8Array.of(pair))
      }
      for (let index = 0; index < 100; index++) {
        const topic = `/app${index % 10}/1/feed/json`
        missed += Number(await publish(topic, new Uint8Array(300).fill(index)))
        await time.pass(index % 5 === 4 ? 3_000 : 0)
      }
      minutes.push(bytes() - before)
    }
    await time.pass(120_000)

    const usual = minutes.slice(2, 5).reduce((sum, each) => sum + each) / 3
    expect(Math.max(...minutes.slice(2)) / usual, minutes.join(' ')).to.be.below(1.5)
    expect(downloads).to.equal(missed)
    expect([gateway.messageCount(), ...fleet.map((node) => ofMyApp(node).length)]).to.deep.equal([
      60, 60, 60
    ])
    expect(gateway.relayPeerCount(pubsubTopic)).to.equal(2)
  })

  it('notices dead links within ten seconds, and gets what it has published meanwhile into the stores', async () => {
    const { time, fleet, links, gateway, pubsubTopic, say } = await start(TAKES_SECOND_CONNECTION)
    links.forEach((link) => link.start())
    await say()
    await time.pass(10_000)
    expect(gateway.relayPeerCount(pubsubTopic)).to.equal(0)
    expect(fleet.flatMap(ofMyApp)).to.deep.equal([])
    await time.holdUntil(() => links.every((link) => link.connections() > 1))
    await time.pass(3_000)
    expect(fleet.map((node) => ofMyApp(node).length)).to.deep.equal([1, 1])
  })

  it('loses nothing at a peer that still holds the dead connection, while its other peer works', async () => {
    const { time, fleet, links, gateway, pubsubTopic, say } = await start(TAKES_SECOND_CONNECTION)
    await fleet[0]!.libp2p.hangUp(fleet[1]!.libp2p.peerId)
    links[0]!.start()
    for (let second = 0; second < 30; second++) {
      await say()
      await time.pass(1_000)
      await time.holdUntil(
        () => gateway.relayPeerCount(pubsubTopic) === 2 || links[0]!.connections() > 1
      )
    }
    // Closing the dead connection interrupts the relay at 23 s. The repair takes up to 12 s, at random, and the resend one more.
    await time.pass(7_000)
    expect(fleet.map((node) => ofMyApp(node).length)).to.deep.equal([30, 30])
  })

  it('repeats neither what has arrived, nor the messages of other apps or of the peer itself', async () => {
    const { time, fleet, links, pubsubTopic, bytes } = await start()
    const publish = (from: number, topic: string) =>
      fleet[from]!.publish(
        makeMessage({ contentTopic: topic, payload: randomBytes(50_000) }),
        pubsubTopic
      )
    await publish(1, contentTopic)
    await time.pass(7_000)
    await publish(0, contentTopic)
    await publish(1, '/other/1/feed/json')
    await time.pass(0)
    const before = bytes()
    fleet[0]!.libp2p
      .getConnections()
      .filter(({ direction }) => direction === 'inbound')
      .forEach((connection) => connection.abort(new Error('cut')))
    await time.holdUntil(() => links[0]!.connections() > 1)
    await time.pass(5_000)
    expect(bytes() - before).to.be.within(1_000, 50_000)
  })

  it('ends a message of a channel as stored with a reason if the fleet is gone for over 20 s, and never relays it', async () => {
    const { time, fleet, gateway, pubsubTopic } = await start()
    const restarted = Promise.all(fleet.map((node) => node.crash()))
    await time.holdUntil(() => gateway.relayPeerCount(pubsubTopic) === 0)
    const chat = await openChannel(contentTopic, {
      codec: text(),
      connect: () => createLightNode({ serviceNodes: [gateway.multiaddrs[0]!] })
    })
    resources.add(() => Promise.all([chat.close(), time.pass(10_000)]))
    while (chat.status.connection !== 'live') {
      await time.pass(100)
    }
    await chat.send('anybody there?')
    await time.pass(65_000)
    fleet.splice(0, 2, ...(await restarted))
    await time.holdUntil(() => gateway.relayPeerCount(pubsubTopic) === 2)
    await time.pass(120_000)
    expect(chat.messages[0])
      .to.include({ status: 'stored' })
      .and.to.have.property('reason')
      .that.is.a('string')
    expect(fleet.flatMap(ofMyApp)).to.deep.equal([])
  })

  it('is never penalised by a quiet fleet, or by a node that needs a minute to come back', async () => {
    const { time, fleet, gateway, pubsubTopic, say } = await start()
    await time.pass(12 * 60_000)
    for (const { counts } of fleet) {
      expect(counts).to.include({ resets: 1, penalties: 0 })
    }
    const restarted = fleet[0]!.crash()
    await time.pass(59_000)
    expect(gateway.relayPeerCount(pubsubTopic)).to.equal(1)
    await time.pass(5_000)
    fleet[0] = await restarted
    await time.holdUntil(() => gateway.relayPeerCount(pubsubTopic) === 2)
    await say()
    await time.pass(70_000)
    expect(fleet.map((node) => [ofMyApp(node).length, node.counts.penalties])).to.deep.equal([
      [1, 0],
      [1, 0]
    ])
  })
})
