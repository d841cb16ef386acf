import { setTimeout as sleep } from 'node:timers/promises'
import { RPC } from '@libp2p/gossipsub/message'
import { mplex } from '@libp2p/mplex'
import { lpStream } from '@libp2p/utils'
import { expect } from 'chai'
import { findPort } from '../../scripts/lib/ports.ts'
import { sideBySide } from '../../test/helpers/side-by-side.ts'
import { SlowLink } from '../../test/helpers/slow-link.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { RELAY_PROTOCOL } from '../src/relay/relay.ts'
import { startFaultyLink } from './helpers/faulty-link.ts'
import { CLUSTER, encodeMessage, NOW, TOPIC } from './helpers/messages.ts'
import { metric } from './helpers/metric.ts'
import { push } from './helpers/push.ts'
import type { Resources } from './helpers/resources.ts'

/** Longer than identify and gossipsub wait for an answer. */
const FAULT_MS = 7000

/** The handshake takes about eight chunks, and relay is set up after about eighteen. */
const CHUNKS = [9, 11, 12, 14, 16, undefined]

describe('relay between two nodes [slow]', () => {
  const it = sideBySide(200_000)

  for (const kind of ['stalls', 'is cut'] as const) {
    for (const chunk of CHUNKS) {
      it(`works both ways again if their link ${kind} ${chunk ? `at chunk ${chunk}` : 'later'}`, async (resources) => {
        const port = await findPort()
        const listener = await resources.node({ listen: [`/ip4/127.0.0.1/tcp/${port}/ws`] })
        const link = await startFaultyLink(port, { kind, ms: FAULT_MS, chunk })
        resources.add(link.close)
        const dialer = await resources.node({ peers: [`${link.url}/p2p/${listener.peerId}`] })
        await link.over()
        const client = await resources.client()
        let sent = 0
        for (const [from, to] of [
          [dialer, listener],
          [listener, dialer]
        ] as const) {
          const before = to.messageCount()
          await waitFor(`a message of the ${from === dialer ? 'dialer' : 'listener'}`, async () => {
            const payload = new TextEncoder().encode(String(sent++))
            await push(client, from.multiaddrs[0], encodeMessage({ payload }))
            await sleep(500)
            return to.messageCount() > before
          })
        }
      })
    }
  }

  for (const kind of ['dies', 'is cut'] as const) {
    it(`loses nothing that was published while their link ${kind}, without resume`, async (resources) => {
      // The clock stands still, so that a busy machine does not make the messages too old.
      const options = { now: () => NOW, admin: { port: 0 } }
      const port = await findPort()
      const listener = await resources.node({
        ...options,
        listen: [`/ip4/127.0.0.1/tcp/${port}/ws`]
      })
      const link = await startFaultyLink(port, { kind, ms: 32_000 })
      resources.add(link.close)
      const dialer = await resources.node({ ...options, peers: [link.url] })
      const behind = await resources.node({ ...options, peers: [dialer.multiaddrs[0]!] })
      const nodes = [listener, dialer, behind]
      await waitFor(
        'the mesh',
        async () => (await metric(dialer, 'waku_relay_mesh_peers\\{.*\\}')) === 2
      )
      await waitFor('the relay', () => nodes.every((node) => node.relayPeerCount(TOPIC) > 0))
      const client = await resources.client()
      await Promise.all(nodes.map(({ multiaddrs }) => client.dial(multiaddrs[0])))
      await sleep(2000)
      link.start()
      for (const [index, node] of nodes.entries()) {
        for (const length of [10, 150_000]) {
          const message = encodeMessage({
            timestamp: NOW,
            payload: new Uint8Array(length).fill(index)
          })
          expect((await push(client, node.multiaddrs[0], message)).statusCode).to.equal(200)
        }
      }
      await waitFor('all messages everywhere', () =>
        nodes.every((node) => node.messageCount() === 6)
      )
      expect(link.connections()).to.be.above(1)
    })
  }

  /** Returns node options that collect the warnings. Their clock stands still. */
  function withWarnings() {
    const warnings: string[] = []
    const ignore = () => {}
    const warn = (_: object, text: string) => void warnings.push(text)
    const logger = { debug: ignore, info: ignore, warn, error: warn }
    return { warnings, options: { now: () => NOW, logger, admin: { port: 0 } } }
  }

  function startLink(resources: Resources): SlowLink {
    const link = new SlowLink({ kbitPerSecond: 1e6 })
    resources.add(() => link.close())
    return link
  }

  const large = (mark: number) =>
    encodeMessage({ timestamp: NOW, payload: new Uint8Array(140_000).fill(mark) })

  for (const [from, sender] of ['listener', 'dialer'].entries()) {
    it(`keeps a slow link on which a message of the ${sender} takes over ten seconds`, async (resources) => {
      const { warnings, options } = withWarnings()
      const listener = await resources.node(options)
      const link = startLink(resources)
      const peers = [await link.relay(listener.multiaddrs[1]!)]
      const nodes = [listener, await resources.node({ ...options, peers })]
      await waitFor('the relay', () => nodes.every((node) => node.relayPeerCount(TOPIC) === 1))
      warnings.length = 0 // On a busy machine, the node rightly warns that the relay is late to start.
      link.kbitPerSecond = 80
      await push(await resources.client(), nodes[from]!.multiaddrs[0], large(0))
      await waitFor(
        'the message',
        () => warnings.length > 0 || nodes.every((node) => node.messageCount() === 1)
      )
      expect(warnings).to.deep.equal([])
    })
  }

  it('keeps a peer with mplex, which is silent while it reads', async (resources) => {
    const { warnings, options } = withWarnings()
    const node = await resources.node(options)
    const link = startLink(resources)
    const peer = await resources.client({ clusterId: CLUSTER, muxers: [mplex()] })
    let received = 0
    let isGreeted = false
    await peer.libp2p.handle(RELAY_PROTOCOL, async (stream) => {
      for (const frames = lpStream(stream); ;) {
        const { messages } = RPC.decode(await frames.read())
        isGreeted = true
        received += messages.length
      }
    })
    const hello = RPC.encode({ subscriptions: [{ topic: TOPIC, subscribe: true }], messages: [] })
    await lpStream(await peer.open(await link.relay(node.multiaddrs[1]!), RELAY_PROTOCOL)).write(
      hello
    )
    await waitFor(
      'the relay in both directions',
      () => isGreeted && node.relayPeerCount(TOPIC) === 1
    )
    const client = await resources.client()
    await client.dial(node.multiaddrs[0])
    link.kbitPerSecond = 400
    await Promise.all(
      [...Array(8).keys()].map((mark) => push(client, node.multiaddrs[0], large(mark)))
    )
    await waitFor('the messages', () => warnings.length > 0 || received === 8)
    expect(warnings).to.deep.equal([])
  })

  it('ends both connections of a peer that has been silent for idleTimeoutMs, and no sooner', async (resources) => {
    const { warnings, options } = withWarnings()
    const node = await resources.node({ ...options, idleTimeoutMs: 32_000 })
    const link = startLink(resources)
    const peer = await resources.client()
    const address = await link.relay(node.multiaddrs[1]!)
    await peer.libp2p.handle(RELAY_PROTOCOL, () => {})
    const hello = RPC.encode({ subscriptions: [{ topic: TOPIC, subscribe: true }], messages: [] })
    for (const _ of [1, 2]) {
      const connection = await peer.dial(address, true)
      const signal = AbortSignal.timeout(50_000) // libp2p's own limit is too short for a busy machine.
      await lpStream(await connection.newStream(RELAY_PROTOCOL, { signal })).write(hello)
    }
    await sleep(18_000) // A limit that counted from the start of the connection would now have 14 s left.
    await link.die()
    const diedAtMs = performance.now()
    await waitFor('the warning', () =>
      warnings.some((text) => text.includes('a relay peer stopped responding'))
    )
    await waitFor('their end', async () => (await metric(node, 'waku_connections')) === 0)
    expect(performance.now() - diedAtMs).to.be.above(22_000)
  })

  it('does not break again when a half-open connection times out', async (resources) => {
    const port = await findPort()
    const listen = [`/ip4/127.0.0.1/tcp/${port}/ws`]
    const listener = await resources.node({ listen, idleTimeoutMs: 32_000 })
    const link = await startFaultyLink(port, { kind: 'is cut', ms: 32_000 })
    resources.add(link.close)
    const dialer = await resources.node({ peers: [`${link.url}/p2p/${listener.peerId}`] })
    await waitFor('the relay', () => listener.relayPeerCount(TOPIC) === 1)
    await link.over()
    expect([dialer, listener].map((node) => node.relayPeerCount(TOPIC))).to.deep.equal([1, 1])
  })

  it('leaves a half-open connection even if the peer repairs nothing', async (resources) => {
    const port = await findPort()
    const listen = [`/ip4/127.0.0.1/tcp/${port}/ws`]
    const node = await resources.node({ listen, idleTimeoutMs: 600_000 })
    const link = await startFaultyLink(port, { kind: 'is cut', ms: 32_000 })
    resources.add(link.close)
    const peer = await resources.client()
    let streams = 0
    await peer.libp2p.handle(RELAY_PROTOCOL, () => {
      streams++
    })
    const hello = RPC.encode({ subscriptions: [{ topic: TOPIC, subscribe: true }], messages: [] })
    const address = `/ip4/127.0.0.1/tcp/${new URL(link.url).port}/ws`
    const join = async () => lpStream(await peer.open(address, RELAY_PROTOCOL)).write(hello)
    await join()
    await waitFor('the relay', () => streams === 1 && node.relayPeerCount(TOPIC) === 1)
    const over = link.over()
    await waitFor('the cut', () => peer.libp2p.getConnections().length === 0)
    await join()
    await over
    expect(streams).to.be.above(1)
  })

  it('is told the topics again by a node to which it opens a new stream, since go-waku has forgotten them then', async (resources) => {
    const node = await resources.node()
    const peer = await resources.client()
    let greetings = 0
    await peer.libp2p.handle(RELAY_PROTOCOL, async (stream) => {
      for (const frames = lpStream(stream); ;) {
        const { subscriptions } = RPC.decode(await frames.read())
        greetings += subscriptions.filter(
          ({ topic, subscribe }) => subscribe && topic === TOPIC
        ).length
      }
    })
    const hello = RPC.encode({ subscriptions: [{ topic: TOPIC, subscribe: true }], messages: [] })
    for (const expected of [2, 3]) {
      const stream = await peer.open(node.multiaddrs[0], RELAY_PROTOCOL)
      await lpStream(stream).write(hello)
      await waitFor(`greeting ${expected}`, () => greetings >= expected)
      await stream.close()
    }
  })

  it('is left alone while it works', async (resources) => {
    const listener = await resources.node()
    const dialer = await resources.node({ peers: [listener.multiaddrs[0]!] })
    const counts = () => [dialer, listener].map((node) => node.relayPeerCount(TOPIC))
    await waitFor('the relay', () => !counts().includes(0))
    for (const end = Date.now() + 16_000; Date.now() < end; await sleep(1)) {
      expect(counts()).to.deep.equal([1, 1])
    }
  })

  it('is set up less and less often with a peer of other shards, on one connection', async (resources) => {
    const peer = await resources.client()
    let streams = 0
    await peer.libp2p.handle(RELAY_PROTOCOL, () => {
      streams++
    })
    const connection = await peer.dial((await resources.node()).multiaddrs[0])
    await sleep(32_000)
    // At the start, and after about 10 and 20 s. Without the pauses it would be about six times.
    expect(streams).to.be.within(2, 4)
    expect(connection.status).to.equal('open')
  })
})
