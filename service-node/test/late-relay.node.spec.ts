import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'chai'
import type { ServiceNode } from 'waku-light-service-node'
import { SlowLink } from '../../test/helpers/slow-link.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { encodeMessage, NOW, TOPIC } from './helpers/messages.ts'
import { metric } from './helpers/metric.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'

describe('a message that no relay peer has got', () => {
  const resources = new Resources()
  afterEach(() => resources.release())
  let now: bigint
  beforeEach(() => {
    now = NOW
  })

  const start = (options = {}) =>
    resources.node({ now: () => now, admin: { port: 0 }, maxMessageBytes: 1_100_000, ...options })
  const large = (mark: number) =>
    encodeMessage({ timestamp: now, payload: new Uint8Array(1_000_000).fill(mark) })

  /** Returns a function that pushes a message, and returns the status code. */
  async function pushTo(node: ServiceNode) {
    const client = await resources.client()
    return async (message: Uint8Array<ArrayBuffer>) =>
      (await push(client, node.multiaddrs[0], message)).statusCode
  }

  it('is relayed when a peer joins, unless it is ephemeral or too old by then', async () => {
    const [node, peer] = [await start(), await start()]
    const send = await pushTo(node)
    for (const fields of [
      { timestamp: now - 15_000_000_000n },
      { timestamp: now, ephemeral: true },
      { timestamp: now }
    ]) {
      expect(await send(encodeMessage(fields))).to.equal(505)
    }
    now += 10_000_000_000n
    await node.connect(peer.multiaddrs[0]!)
    await waitFor('the message at the peer', () => peer.messageCount() === 1)
    expect(await metric(peer, 'waku_relay_received_total')).to.equal(1)
  })

  it('is one of at most 4 MiB that wait [slow]', async () => {
    const [node, peer] = [await start(), await start()]
    const send = await pushTo(node)
    for (const message of [...[1, 2, 3, 4, 5].map(large), encodeMessage({ timestamp: now })]) {
      await send(message)
    }
    await node.connect(peer.multiaddrs[0]!)
    await waitFor('the messages at the peer', () => peer.messageCount() >= 5)
    expect(await metric(node, 'waku_relay_published_total')).to.equal(5)
  })

  it('gets the room of those that are relayed or too old, also behind one that still waits [slow]', async () => {
    const node = await start()
    const send = await pushTo(node)
    const fill = (marks: number[]) => Promise.all(marks.map((mark) => send(large(mark))))
    await send(encodeMessage({ timestamp: now + 15_000_000_000n }))
    await fill([1, 2, 3])
    now += 25_000_000_000n
    await sleep(2500) // The node looks at them once a second.
    for (const { marks, count } of [
      { marks: [4, 5, 6], count: 4 },
      { marks: [7, 8, 9], count: 3 }
    ]) {
      await fill(marks)
      const peer = await start({ peers: [node.multiaddrs[0]!] })
      await waitFor('the messages at the peer', () => peer.messageCount() === count)
      await peer.close()
      await waitFor('the peer to leave', () => node.relayPeerCount(TOPIC) === 0)
    }
    expect(await metric(node, 'waku_relay_published_total')).to.equal(7)
  })

  it('is not acknowledged while the only peer has fallen behind, and reaches it later [slow]', async () => {
    const node = await start()
    const link = new SlowLink({ kbitPerSecond: 1e7 })
    resources.add(() => link.close())
    const peer = await start({ peers: [await link.relay(node.multiaddrs[0]!)] })
    await waitFor('the relay', () => node.relayPeerCount(TOPIC) + peer.relayPeerCount(TOPIC) === 2)
    const send = await pushTo(node)
    link.kbitPerSecond = 0
    let count = 1
    while ((await send(large(count))) === 200) count++
    expect(await send(large(count))).to.equal(505)
    link.kbitPerSecond = 1e7
    await waitFor('all messages at the peer', () => peer.messageCount() === count)
  })
})
