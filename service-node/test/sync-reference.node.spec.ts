import { expect } from 'chai'
import { createMemoryArchive } from 'waku-light/archive'
import { createLightNode } from 'waku-light/node'
import { createSync } from 'waku-light/sync'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { CLUSTER, makeMessage, TOPIC } from './helpers/messages.ts'
import { Resources } from './helpers/resources.ts'
import { ReferenceNode } from './reference-node/reference-node.ts'
import { serveSync } from './reference-node/sync.ts'

const network = { clusterId: CLUSTER, shards: [0] }

/** The last one suggests an older layout than the node reads, as a build from an old tag would. */
const AGENTS = [
  ['logos-delivery-nightly', ''],
  ['logos-delivery-v0.43.0', ' [slow]'],
  ['logos-delivery-v0.39.0-900-g1234567', ' [slow]']
] as const

describe('sync with a reference node that resets a stream that it cannot read', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  async function start(agent: string): Promise<ReferenceNode> {
    const peer = await ReferenceNode.start({ ...network, release: 'main', agent })
    resources.add(() => peer.stop())
    await serveSync(peer)
    peer.archive.add(makeMessage({ timestamp: peer.timeBefore(120_000) }), TOPIC)
    return peer
  }

  for (const [agent, tag] of AGENTS) {
    it(`works at the first syncNow: ${agent}${tag}`, async () => {
      const node = await createLightNode({ network, serviceNodes: [(await start(agent)).address] })
      resources.add(() => node.close())
      const archive = createMemoryArchive()
      const sync = await createSync({ node, archive }, { automatic: false, pubsubTopics: [TOPIC] })
      resources.add(() => sync.close())
      expect(await sync.syncNow()).to.include({ outcome: 'reconciled', received: 1 })
    })

    it(`fills the archive of our service node: ${agent}${tag}`, async () => {
      const peers = [(await start(agent)).address]
      const node = await resources.node({ peers, sync: { intervalMs: 20, jitterMs: 0 } })
      await waitFor('the message', () => node.messageCount() === 1)
    })
  }
})
