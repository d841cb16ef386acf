import { once } from 'node:events'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { expect } from 'chai'
import type { ServiceNode } from 'waku-light-service-node'
import { waitFor } from '../../test/helpers/wait-for.ts'
import type { Health } from '../src/admin/admin-server.ts'
import { CLUSTER, encodeMessage, NOW, TOPIC } from './helpers/messages.ts'
import { metric } from './helpers/metric.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'
import { ReferenceNode } from './reference-node/reference-node.ts'

describe('a gateway to the reference node', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  const health = async ({ adminUrl }: ServiceNode): Promise<Health> =>
    (await (await fetch(`${adminUrl}/health`)).json()) as Health
  const meshSize = (node: ServiceNode): Promise<number> =>
    metric(node, 'waku_relay_mesh_peers\\{.*\\}')

  for (const event of ['restart', 'lost connection', 'reset of the quiet stream']) {
    const isReset = event.startsWith('reset')
    it(`publishes at once after a ${event}, shows the empty mesh, and joins it a minute later${isReset ? ' [slow]' : ''}`, async () => {
      let time = NOW
      const peer = await ReferenceNode.start({
        clusterId: CLUSTER,
        shards: [0],
        now: () => Number(time / 1_000_000n)
      })
      resources.add(() => peer.stop())
      const heartbeat = () =>
        once(peer.libp2p.services.pubsub as unknown as EventTarget, 'gossipsub:heartbeat')
      const options = {
        privateKey: await generateKeyPair('Ed25519'),
        now: () => time,
        admin: { port: 0 }
      }
      let gateway = await resources.node(options)
      await gateway.connect(peer.address)
      await waitFor('the invitation', async () => (await meshSize(gateway)) === 1)

      time += 100_000_000_000n
      if (event === 'restart') {
        await gateway.close()
        gateway = await resources.node(options)
      } else if (event === 'lost connection') {
        await peer.libp2p.getConnections()[0]?.close()
      }
      if (isReset) {
        await heartbeat() // The peer starts to watch its stream there.
        time += 600_000_000_000n
        await waitFor('the reset', () => gateway.relayPeerCount(TOPIC) === 0)
      } else {
        await waitFor(
          'the disconnect',
          () => peer.libp2p.getConnections().length + gateway.relayPeerCount(TOPIC) === 0
        )
        await gateway.connect(peer.address)
      }
      await waitFor('the relay peer', () => gateway.relayPeerCount(TOPIC) === 1)
      // The gateway would ask at its own heartbeat, which lies between two of the peer.
      for (let beats = 0; beats < 2; beats++) {
        await heartbeat()
      }
      await push(
        await resources.client(),
        gateway.multiaddrs[0],
        encodeMessage({ timestamp: time })
      )
      expect(peer.counts.penalties).to.equal(0)
      await waitFor('the message', () => peer.archive.rows.length === 1)
      expect(await health(gateway)).to.deep.include({
        meshPeers: { [TOPIC]: 0 },
        warning: `the relay mesh is empty for ${TOPIC}`
      })

      time += 65_000_000_000n
      // The gateway counts the peer as soon as it has asked, so a refusal would show only later.
      for (let beats = 0; beats < 3; beats++) {
        await heartbeat()
      }
      expect(await meshSize(gateway)).to.equal(1)
      expect(await health(gateway)).to.not.have.property('warning')
      expect(peer.counts.penalties).to.equal(0)
    })
  }
})
