import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { type Behaviour, outcomeOf } from '../../../../sdk/test/rig.ts'
import { waitFor } from '../../../helpers/wait-for.ts'

export const NODE: readonly Behaviour[] = [
  {
    name: 'waits for start() with autoStart: false, and keeps its peer id through a restart',
    async run(rig) {
      const { address } = await rig.service()
      const node = await rig.node({ autoStart: false, bootstrapPeers: [address] })
      const peerId = node.peerId.toString()
      const state = () => [node.isStarted(), node.libp2p.peerId.toString() === peerId]
      const states = [state(), await outcomeOf(() => node.waitForPeers(undefined, 100))]
      await node.start()
      await node.start()
      await rig.sdk.waitForRemotePeer(node, [rig.sdk.Protocols.Store])
      states.push(state())
      await node.stop()
      await node.stop()
      states.push(state(), node.libp2p.getConnections().length)
      await node.start()
      return [...states, state(), node.relay, node instanceof rig.sdk.WakuNode]
    },
    expected: [
      [false, true],
      'throws',
      [true, true],
      [false, true],
      0,
      [true, true],
      undefined,
      true
    ]
  },
  {
    name: 'rejects waitForPeers at its timeout and for relay, and resolves it after a later dial',
    async run(rig) {
      const node = await rig.node()
      const waiting = node.waitForPeers()
      const early = await outcomeOf(() => node.waitForPeers(undefined, 100))
      await node.dial((await rig.service()).address)
      return [
        early,
        await waiting,
        await outcomeOf(() => node.waitForPeers([rig.sdk.Protocols.Relay]))
      ]
    },
    expected: ['throws', undefined, 'throws']
  },
  {
    name: 'reports health and connection as nodes come and go',
    async run(rig) {
      const node = await rig.node()
      const health: string[] = []
      const connection: boolean[] = []
      node.events.addEventListener(rig.sdk.WakuEvent.Health, ({ detail }) => health.push(detail))
      node.events.addEventListener(rig.sdk.WakuEvent.Connection, ({ detail }) =>
        connection.push(detail)
      )
      const before = [node.health, node.isConnected()]
      const [first, second] = [await rig.service(), await rig.service()]
      const steps = [
        () => node.dial(first.address),
        () => node.dial(second.address),
        () => first.close(),
        () => second.close()
      ]
      for (const [index, step] of steps.entries()) {
        await step()
        await waitFor('a health event', () => health.length > index)
      }
      return { before, health, connection }
    },
    expected: {
      before: ['Unhealthy', false],
      health: ['MinimallyHealthy', 'SufficientlyHealthy', 'MinimallyHealthy', 'Unhealthy'],
      connection: [true, false]
    }
  },
  {
    name: 'connects to two bootstrap peers without being asked',
    async run(rig) {
      const bootstrapPeers = [(await rig.service()).address, (await rig.service()).address]
      const node = await rig.node({ bootstrapPeers })
      await waitFor('health', () => node.health === rig.sdk.HealthStatus.SufficientlyHealthy)
      return (await node.getConnectedPeers()).map(({ tags }) => tags.has('bootstrap'))
    },
    expected: [true, true]
  },
  {
    name: 'shows connections, peers and events in node.libp2p, and pings',
    async run(rig) {
      const service = await rig.service()
      const privateKey = await generateKeyPair('Ed25519')
      const node = await rig.node({ libp2p: { privateKey } })
      const { libp2p } = node
      const events = new Map<string, unknown>()
      libp2p.addEventListener('peer:discovery', ({ type, detail }) => events.set(type, detail.id))
      libp2p.addEventListener('peer:identify', ({ type, detail }) =>
        events.set(type, detail.peerId)
      )
      for (const type of ['peer:connect', 'peer:disconnect'] as const) {
        libp2p.addEventListener(type, ({ detail }) => events.set(type, detail))
      }
      for (const type of ['connection:open', 'connection:close'] as const) {
        libp2p.addEventListener(type, ({ detail }) => events.set(type, detail.remotePeer))
      }
      await node.dial(service.address)
      await waitFor('identify', () => events.has('peer:identify'))
      const { remoteAddr, remotePeer } = libp2p.getConnections()[0]!
      const { protocols, addresses } = await libp2p.peerStore.get(remotePeer)
      const checks = [
        node.peerId.toString() === peerIdFromPrivateKey(privateKey).toString(),
        libp2p.getPeers().join() === service.peerId,
        libp2p.getConnections(remotePeer).length === 1,
        (await libp2p.peerStore.all()).some(({ id }) => id.equals(remotePeer)),
        protocols.includes(node.store.multicodec),
        addresses.some(({ multiaddr }) => service.address.startsWith(multiaddr.toString())),
        node.protocols.includes('/vac/waku/filter-push/2.0.0-beta1'),
        (await libp2p.services.ping.ping(remoteAddr)) >= 0
      ]
      await service.close()
      await waitFor('all events', () => events.size === 6)
      return [
        checks.indexOf(false),
        [...events.values()].every((id) => String(id) === service.peerId),
        await outcomeOf(() => libp2p.services.ping.ping(remoteAddr))
      ]
    },
    expected: [-1, true, 'throws']
  },
  {
    name: 'hangs up, and dials again by peer id',
    async run(rig) {
      const { node } = await rig.user()
      const [connection] = node.libp2p.getConnections()
      const isHungUp = await node.hangUp(connection!.remotePeer)
      await node.dial(connection!.remotePeer, [rig.sdk.Protocols.Store])
      return [isHungUp, connection!.status === 'open', node.isConnected()]
    },
    expected: [true, false, true]
  },
  {
    name: 'rejects a dial that cannot work',
    async run(rig) {
      const link = await rig.link(await rig.service())
      link.cut()
      const node = await rig.node()
      return [
        await outcomeOf(() => node.dial(link.address)),
        await outcomeOf(() => node.dial('nonsense'))
      ]
    },
    expected: ['throws', 'throws']
  },
  {
    name: 'returns a closed stream from dial',
    async run(rig) {
      const stream = await (await rig.node()).dial((await rig.service()).address)
      return [stream.protocol.startsWith('/vac/waku/'), stream.writeStatus === 'closed']
    },
    expected: [true, true],
    difference: { original: [true, false], row: 'the stream that `dial` returns' }
  }
]
