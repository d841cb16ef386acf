import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { RPC } from '@libp2p/gossipsub/message'
import { expect } from 'chai'
import type { WakuMessage } from 'waku-light/message'
import { METADATA_PROTOCOL } from 'waku-light/wire'
import { type ServiceNode, type ServiceNodeOptions } from 'waku-light-service-node'
import { sideBySide } from '../../test/helpers/side-by-side.ts'
import { SlowLink } from '../../test/helpers/slow-link.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { RELAY_PROTOCOL } from '../src/relay/relay.ts'
import { toFrame } from '../src/streams.ts'
import { askFilter, takePushes } from './helpers/filter.ts'
import { recordLog } from './helpers/log.ts'
import { CLUSTER, encodeMessage, NOW, TOPIC } from './helpers/messages.ts'
import { metric } from './helpers/metric.ts'
import { startNodeProcess } from './helpers/node-process.ts'
import { push } from './helpers/push.ts'
import type { Resources } from './helpers/resources.ts'
import { query } from './helpers/store.ts'
import { ReferenceNode } from './reference-node/reference-node.ts'

const MESH = 'waku_relay_mesh_peers\\{.*\\}'

function startLink(resources: Resources): SlowLink {
  const link = new SlowLink({ kbitPerSecond: 1e6 })
  resources.add(() => link.close())
  return link
}

/** Starts a node with a client. Unless the options say otherwise, its clock stands still. */
async function start(resources: Resources, options: ServiceNodeOptions = {}) {
  const { now = () => NOW } = options
  const { logger, lines } = recordLog()
  const node = await resources.node({ now, logger, admin: { port: 0 }, ...options })
  const address = node.multiaddrs[0]!
  const client = await resources.client()
  const { texts } = await takePushes(client)
  await askFilter(client, address)
  const say = async (text: string, fields: Partial<WakuMessage> = {}) => {
    const payload = new TextEncoder().encode(text)
    return (await push(client, address, encodeMessage({ payload, timestamp: now(), ...fields })))
      .statusCode
  }
  const wasSilent = () =>
    lines.some((line) => line.startsWith('warn a relay peer stopped responding'))
  return { node, address, texts, say, wasSilent }
}

const waitForPeers = (count: number, ...sides: { node: ServiceNode }[]) =>
  waitFor(`${count} relay peers`, () =>
    sides.every(({ node }) => node.relayPeerCount(TOPIC) === count)
  )

/** Resume that does not compare by itself within a test. */
const rareResume = (resources: Resources) => ({
  database: join(resources.directory(), 'node.db'),
  resume: { intervalMs: 3_600_000 }
})

describe('a silent relay peer [slow]', () => {
  const it = sideBySide(300_000)

  for (const standalone of [false, true]) {
    it(`does not count at a node that is ${standalone ? '' : 'not '}standalone, and gets the messages in order when it is back`, async (resources) => {
      let now = NOW
      const link = startLink(resources)
      const near = await start(resources, { now: () => now, standalone })
      const peers = [await link.relay(near.address)]
      const far = await start(resources, { now: () => now, peers, ...rareResume(resources) })
      await far.node.resumed
      await waitForPeers(1, near, far)
      await link.die()
      await waitForPeers(0, near, far)
      expect(near.wasSilent()).to.equal(true)
      expect(await metric(near.node, MESH)).to.equal(0)
      const statuses = [await near.say('old'), await near.say('typing', { ephemeral: true })]
      now += 40_000_000_000n
      statuses.push(await near.say('recent'))
      expect(statuses).to.deep.equal(Array(3).fill(standalone ? 200 : 505))

      link.kbitPerSecond = 1e6
      await waitForPeers(1, near)
      expect(await near.say('new')).to.equal(200)
      await waitFor('the last message', () => far.texts.includes('new'))
      expect(far.texts).to.deep.equal(['old', ...(standalone ? ['typing'] : []), 'recent', 'new'])
      await waitFor('resume to fetch the old one', () => far.node.messageCount() === 3)
    })
  }

  it('resumes at once after its own stall', async (resources) => {
    const near = await start(resources, { now: () => BigInt(Date.now()) * 1_000_000n })
    const far = await startNodeProcess(resources, 'this version', {
      peers: [near.address],
      ...rareResume(resources)
    })
    await waitForPeers(1, near)
    await sleep(5000)
    far.child.kill('SIGSTOP')
    await near.say('too old when it arrives')
    await sleep(23_000)
    far.child.kill('SIGCONT')
    const reader = await resources.client()
    await waitFor('the message', async () => (await query(reader, far.address)).hashes.length === 1)
  })

  for (const way of ['peers', 'connect()'] as const) {
    it(`of ${way} gets a second connection although much data is under way, and loses the first`, async (resources) => {
      const link = startLink(resources)
      const far = await start(resources, { idleTimeoutMs: 600_000 })
      const address = await link.relay(far.address)
      const near = await start(resources, {
        idleTimeoutMs: 600_000,
        peers: way === 'peers' ? [address] : []
      })
      if (way === 'connect()') {
        await near.node.connect(address)
      }
      await waitForPeers(1, near, far)
      await sleep(5000)
      link.kbitPerSecond = 100
      await Promise.all(['a', 'b'].map((letter) => near.say(letter.repeat(140_000))))
      await sleep(1000)
      link.switchNetwork()
      link.kbitPerSecond = 1e6
      const diedAtMs = performance.now()
      await far.say('c')
      await waitFor('the messages', () => near.texts.length + far.texts.length === 6)
      // It takes ten seconds. A peer that does not ping would get 85 s to read that much.
      expect(performance.now() - diedAtMs).to.be.below(60_000)
      for (const { node } of [near, far]) {
        await waitFor(
          'the peer and the client alone',
          async () => (await metric(node, 'waku_connections')) === 2
        )
        expect(await metric(node, MESH)).to.equal(1)
      }
    })
  }

  for (const wasGone of [false, true]) {
    it(`is not sent an old proof again${wasGone ? ', nor an old ephemeral message if it was disconnected' : ''}`, async (resources) => {
      let now = NOW
      const link = startLink(resources)
      const far = await start(resources)
      const peers = [await link.relay(far.address)]
      const near = await start(resources, { now: () => now, peers, standalone: true })
      await waitForPeers(1, near, far)
      await sleep(3000)
      link.switchNetwork(wasGone ? 'reset' : 'silence')
      await link.die()
      await waitForPeers(0, near)
      const rateLimitProof = new Uint8Array(300).fill(1)
      await near.say('old proof', { rateLimitProof })
      await near.say('old typing', { ephemeral: true })
      await near.say('old')
      now += 21_000_000_000n
      await near.say('new proof', { rateLimitProof })
      await sleep(2500) // The node looks at its peers once a second.
      link.kbitPerSecond = 1e6
      await waitFor('the last message', () => far.texts.includes('new proof'))
      expect(far.texts).to.deep.equal([...(wasGone ? [] : ['old typing']), 'old', 'new proof'])
    })
  }

  it('gets new messages ahead of many old ones on a slow link', async (resources) => {
    let now = NOW
    const link = startLink(resources)
    const far = await start(resources)
    const near = await start(resources, { now: () => now, peers: [await link.relay(far.address)] })
    await waitForPeers(1, near, far)
    await sleep(5000)
    link.switchNetwork()
    await link.die()
    await Promise.all([...Array(40).keys()].map((mark) => near.say(`${mark}`.padEnd(20_000))))
    now += 21_000_000_000n
    await near.say('recent')
    link.kbitPerSecond = 300
    await waitFor('the first old message', () => far.texts.some(({ length }) => length === 20_000))
    await near.say('new')
    await waitFor('all messages', () => far.texts.length === 42)
    expect(far.texts.slice(0, 30)).to.include.members(['recent', 'new'])
  })

  /** Connects a node to the model of logos-delivery, which does not ping, and sends a large message at full speed. */
  async function startGateway(resources: Resources) {
    const link = startLink(resources)
    const far = await ReferenceNode.start({ clusterId: CLUSTER, shards: [0] })
    resources.add(() => far.stop())
    let count = 0
    far.libp2p.services.pubsub.addEventListener('message', () => count++)
    const near = await start(resources, {
      peers: [await link.relay(far.address)],
      idleTimeoutMs: 600_000
    })
    await waitForPeers(1, near)
    const sayLarge = (...letters: string[]) =>
      Promise.all(letters.map((letter) => near.say(letter.repeat(129_000))))
    await sayLarge('a')
    await sleep(12_000)
    return { link, near, far, sayLarge, count: () => count }
  }

  it('is left alone while it reads large messages at 64 kbit/s', async (resources) => {
    const { link, near, far, sayLarge, count } = await startGateway(resources)
    link.kbitPerSecond = 64
    await sayLarge('b', 'c')
    await waitFor('the messages', () => count() === 3)
    expect([near.wasSilent(), far.counts.turnedAway]).to.deep.equal([false, 0])
  })

  it('is not excused by large messages that were sent after its link had died', async (resources) => {
    const { link, near, sayLarge } = await startGateway(resources)
    // The next regular ping must be behind the messages.
    const { down } = link.bytes
    await waitFor('the answer to a ping', () => link.bytes.down > down)
    await link.die()
    const diedAtMs = performance.now()
    await sayLarge('b', 'c')
    await waitForPeers(0, near)
    expect(performance.now() - diedAtMs).to.be.below(60_000)
  })

  it('is not left with a connection that carries nothing', async (resources) => {
    const link = startLink(resources)
    const far = await start(resources)
    const near = await start(resources, { peers: [far.address] })
    await waitForPeers(1, near, far)
    await near.node.connect((await link.relay(far.address)).replace(/\/p2p\/.*/, ''))
    expect(await metric(far.node, 'waku_connections')).to.equal(3)
    await waitFor('its end', async () => (await metric(far.node, 'waku_connections')) === 2)
    expect(await near.say('still there')).to.equal(200)
  })

  it('is asked to relay again, without a penalty, if it has closed the dead connection', async (resources) => {
    let now = NOW
    const link = startLink(resources)
    const far = await ReferenceNode.start({
      clusterId: CLUSTER,
      shards: [0],
      limits: { quietRelayMs: Infinity },
      now: () => Number(now / 1_000_000n)
    })
    resources.add(() => far.stop())
    const { mesh, opts } = far.libp2p.services.pubsub as unknown as {
      mesh: Map<string, Set<string>>
      opts: { Dlo: number }
    }
    opts.Dlo = 0 // It invites nobody, like a node with many peers.
    const near = await start(resources, { now: () => now, peers: [await link.relay(far.address)] })
    now += 70_000_000_000n
    await waitFor('the mesh', () => mesh.get(TOPIC)?.size === 1)
    link.switchNetwork()
    link.endAbandoned()
    await waitFor('the silence', near.wasSilent)
    await waitForPeers(1, near)
    await sleep(3000)
    expect(far.counts.penalties).to.equal(0)
    await waitFor(
      'the end of the first connection',
      async () => (await metric(near.node, 'waku_connections')) === 2
    )
    await waitFor('the mesh again', async () => {
      now += 70_000_000_000n
      await sleep(2000)
      return mesh.get(TOPIC)?.size === 1
    })
  })

  it('has its messages read although they arrive together with a reset', async (resources) => {
    const link = startLink(resources)
    const near = await start(resources)
    const peer = await resources.client()
    const stream = await peer.open(await link.relay(near.address), RELAY_PROTOCOL)
    await sleep(3000)
    await link.die()
    for (const _ of Array(5)) {
      const messages = [{ topic: TOPIC, data: encodeMessage() }]
      stream.send(toFrame(RPC.encode({ subscriptions: [], messages })))
    }
    stream.abort(new Error('the relay stream was reset'))
    await sleep(1000)
    link.kbitPerSecond = 1e6
    await waitFor('the messages', () => near.texts.length === 5)
  })

  it('keeps its first connection if the second does not answer', async (resources) => {
    const { address } = await start(resources)
    const peer = await resources.client()
    const first = await peer.dial(address)
    await sleep(5000)
    await peer.libp2p.unhandle(METADATA_PROTOCOL)
    const second = await peer.dial(address, true)
    await waitFor('the end of the second', () => second.status !== 'open')
    await sleep(1000)
    expect(first.status).to.equal('open')
  })

  for (const transport of ['', '/ws']) {
    it(`does not keep a closed node's process running, over /tcp${transport}`, async (resources) => {
      const link = startLink(resources)
      const listen = [`/ip4/127.0.0.1/tcp/0${transport}`]
      const dialed = await start(resources, { listen })
      const peers = [await link.relay(dialed.address)]
      const { address, child, exited } = await startNodeProcess(resources, 'this version', {
        listen,
        peers
      })
      const dialing = await start(resources, { peers: [await link.relay(address)] })
      await waitForPeers(1, dialed, dialing)
      await link.die()
      const client = await resources.client()
      for (const mark of [1, 2, 3]) {
        await push(
          client,
          address,
          encodeMessage({ payload: new Uint8Array(transport ? 10 : 140_000).fill(mark) })
        )
      }
      await sleep(12_000) // The second dials hang now.
      child.disconnect()
      // It takes three seconds on an idle machine, and the time limits of the dependencies are 30 s.
      expect(
        await Promise.race([exited, sleep(15_000, 'still running', { ref: false })])
      ).to.deep.equal([0, null])
    })
  }
})
