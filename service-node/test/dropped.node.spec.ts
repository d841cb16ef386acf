import { expect } from 'chai'
import type { WakuMessage } from 'waku-light/message'
import { encodeWakuMessage } from 'waku-light/wire'
import type { ServiceNodeOptions } from 'waku-light-service-node'
import { SlowLink } from '../../test/helpers/slow-link.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { Dropped } from '../src/archive/dropped.ts'
import { CLUSTER, makeMessage, NOW, TOPIC } from './helpers/messages.ts'
import { metric } from './helpers/metric.ts'
import { Resources } from './helpers/resources.ts'
import { NO_LIMITS } from './reference-node/limits.ts'
import { ReferenceNode } from './reference-node/reference-node.ts'
import { serveSync } from './reference-node/sync.ts'

const SIZE = 100_000
const RESUME = { resume: { intervalMs: 20 } }
const SYNC = { sync: { intervalMs: 20, jitterMs: 0 } }
const OF_MY_APP = { applications: ['toychat'] }
const OTHER_APP = { contentTopic: '/other/1/a/json' }

interface Case {
  readonly options: ServiceNodeOptions
  readonly fields?: Partial<WakuMessage>
  readonly pubsubTopic?: string
  readonly isRelayed?: boolean
}

const CASES: Record<string, Case> = {
  'of another application, by resume': { options: { ...RESUME, ...OF_MY_APP }, fields: OTHER_APP },
  'of another shard, by resume [slow]': {
    options: { ...RESUME, shards: [0, 1] },
    pubsubTopic: `/waku/2/rs/${CLUSTER}/2`
  },
  'that is too large, by resume [slow]': { options: { ...RESUME, maxMessageBytes: SIZE / 2 } },
  'of another application, by relay, resume and sync [slow]': {
    options: { ...RESUME, ...SYNC, ...OF_MY_APP },
    fields: OTHER_APP,
    isRelayed: true
  }
}

describe('a message that the node does not keep', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  for (const [name, { options, fields, pubsubTopic = TOPIC, isRelayed }] of Object.entries(CASES)) {
    it(`is downloaded once: one ${name}`, async () => {
      const now = () => Number(NOW / 1_000_000n)
      const peer = await ReferenceNode.start({
        clusterId: CLUSTER,
        shards: [0],
        limits: NO_LIMITS,
        now
      })
      resources.add(() => peer.stop())
      await serveSync(peer)
      const link = new SlowLink({ kbitPerSecond: 1e7 })
      resources.add(() => link.close())
      const peers = [await link.relay(peer.address)]
      const node = await resources.node({ ...options, peers, now: () => NOW, admin: { port: 0 } })
      const timestamp = NOW - 1_000_000_000n
      /** A message that the node keeps shows that it has compared its archive again. */
      async function compare(): Promise<void> {
        const count = node.messageCount()
        peer.archive.add(makeMessage({ timestamp }), TOPIC)
        await waitFor('a comparison', () => node.messageCount() > count)
      }
      const sessions = async () =>
        (await metric(node, 'waku_sync_sessions_total\\{.*"in-sync"\\}')) || 0
      await compare()

      const message = makeMessage({ timestamp, payload: new Uint8Array(SIZE), ...fields })
      if (isRelayed) {
        // The store gets it afterwards, so that no comparison overtakes the relay.
        await waitFor('the relay', () => peer.libp2p.services.pubsub.getSubscribers(TOPIC).length)
        await peer.libp2p.services.pubsub.publish(TOPIC, encodeWakuMessage(message))
        await waitFor('its arrival', () => metric(node, 'waku_relay_received_total'))
      }
      const before = { bytes: link.bytes.down, sessions: await sessions() }
      peer.archive.add(message, pubsubTopic)
      for (let round = 0; round < 4; round++) {
        await compare()
      }
      await waitFor('sync', async () => !options.sync || (await sessions()) > before.sessions + 1)
      expect(Math.floor((link.bytes.down - before.bytes) / SIZE)).to.equal(isRelayed ? 0 : 1)
      expect(node.messageCount()).to.equal(5)
    })
  }

  it('leaves room in the index of sync for those that a small archive keeps [slow]', async () => {
    const peer = await ReferenceNode.start({
      clusterId: CLUSTER,
      shards: [0],
      limits: NO_LIMITS,
      now: () => Number(NOW / 1_000_000n)
    })
    resources.add(() => peer.stop())
    await serveSync(peer)
    const options = { ...SYNC, ...OF_MY_APP, retention: { maxCount: 10 }, now: () => NOW }
    const node = await resources.node({ ...options, peers: [peer.address] })
    for (let count = 1; count <= 3; count++) {
      for (const fields of [...Array(20).fill(OTHER_APP), {}]) {
        peer.archive.add(makeMessage({ timestamp: NOW - 1_000_000_000n, ...fields }), TOPIC)
      }
      await waitFor(`message ${count}`, () => node.messageCount() === count)
    }
  })

  it('is forgotten once there are too many, oldest first', () => {
    const init = { pubsubTopics: [TOPIC], maxMessageBytes: SIZE }
    const dropped = new Dropped(init, 100)
    const hashOf = (index: number) => Uint8Array.of(index >> 8, index, ...new Uint8Array(30))
    for (let index = 0; index < 1000; index++) {
      const timestamp = BigInt(index)
      dropped.add({ hash: hashOf(index), timestamp, pubsubTopic: TOPIC, ...OTHER_APP })
      expect(dropped.between(0n, 1000n).length).to.be.within(Math.min(index + 1, 90), 100)
    }
    expect([0, 899, 910, 999].map(hashOf).map((hash) => dropped.has(hash))).to.deep.equal([
      false,
      false,
      true,
      true
    ])
  })
})
