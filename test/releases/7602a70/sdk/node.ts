import { setTimeout as sleep } from 'node:timers/promises'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { type Behaviour, outcomeOf, textOrResultOf } from '../../../../sdk/test/rig.ts'
import { waitFor } from '../../../helpers/wait-for.ts'

const TIMED_OUT = 'Timed out waiting for a remote peer.'

export const NODE: readonly Behaviour[] = [
  {
    name: 'waits for start() with autoStart: false, and keeps its peer id through a restart',
    async run(rig) {
      const { address } = await rig.service()
      const node = await rig.node({ autoStart: false, bootstrapPeers: [address] })
      const peerId = node.peerId.toString()
      const state = () => [node.isStarted(), node.libp2p.peerId.toString() === peerId]
      const states = [state(), await textOrResultOf(() => node.waitForPeers(undefined, 100))]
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
      'Waku node is not started',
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
      const early = await textOrResultOf(() => node.waitForPeers(undefined, 100))
      await node.dial((await rig.service()).address)
      return [
        early,
        await waiting,
        String(await textOrResultOf(() => node.waitForPeers([rig.sdk.Protocols.Relay]))).split(
          ';'
        )[0]
      ]
    },
    expected: [TIMED_OUT, undefined, 'Cannot wait for Relay peer: protocol not mounted']
  },
  {
    name: 'resolves waitForPeers after a dial, whatever the node offers',
    async run(rig) {
      const { Store, Filter, LightPush } = rig.sdk.Protocols
      const results = []
      for (const services of [['filter', 'light-push'], ['store']] as const) {
        const node = await rig.node()
        await node.dial((await rig.model(services)).address)
        const offered = services[0] === 'store' ? [Store] : [Filter, LightPush]
        for (const protocols of [undefined, [], offered]) {
          results.push(await node.waitForPeers(protocols, protocols && 0))
        }
        results.push(await node.waitForPeers([Store, Filter], 200))
      }
      return results
    },
    expected: Array<undefined>(8).fill(undefined)
  },
  {
    name: 'lets a waitForPeers that began without a connection wait for each service',
    async run(rig) {
      const link = await rig.link(await rig.service({ clusterId: 67 }))
      link.cut()
      const useless = link.address.replace('/ws/', '/')
      const node = await rig.node({ bootstrapPeers: [useless] })
      const log: unknown[] = []
      const waiting = node.waitForPeers([], 0).then(() => log.push('all'))
      const some = node.waitForPeers([rig.sdk.Protocols.Filter])
      log.push(await textOrResultOf(() => node.waitForPeers(undefined, 50)))
      await node.dial((await rig.model(['filter', 'light-push'])).address)
      await some
      const { address } = await rig.model(['store'])
      log.push('store')
      await node.dial(address)
      await waiting
      return log
    },
    expected: [TIMED_OUT, 'store', 'all']
  },
  {
    name: 'keeps its health while filter and light push disagree, and reports nothing at a stop',
    async run(rig) {
      const node = await rig.node()
      const events: unknown[] = []
      for (const type of [rig.sdk.WakuEvent.Health, rig.sdk.WakuEvent.Connection]) {
        node.events.addEventListener(type, ({ detail }) => events.push(detail))
      }
      const [first, second] = [await rig.service(), await rig.service()]
      for (const { address } of [first, second, await rig.model(['filter'])]) {
        await node.dial(address)
      }
      await waitFor('identify', async () =>
        (await node.getConnectedPeers()).every(({ protocols }) =>
          protocols.includes(node.filter.multicodec)
        )
      )
      await waitFor('health', () => events.includes(rig.sdk.HealthStatus.SufficientlyHealthy))
      events.length = 0
      await first.close()
      await waitFor('the loss', () => node.libp2p.getPeers().length === 2)
      await sleep(150)
      const { health } = node
      await node.stop()
      await sleep(150)
      return [health, events]
    },
    expected: ['SufficientlyHealthy', []]
  },
  {
    name: 'is not connected while the browser is offline',
    async run(rig) {
      const page = new EventTarget()
      const { onLine } = navigator
      Object.assign(globalThis, { addEventListener: page.addEventListener.bind(page) })
      try {
        const { node } = await rig.user()
        const log: boolean[] = []
        node.events.addEventListener(rig.sdk.WakuEvent.Connection, ({ detail }) => log.push(detail))
        for (const type of ['offline', 'online']) {
          Object.assign(navigator, { onLine: type === 'online' })
          page.dispatchEvent(new Event(type))
          log.push(node.isConnected())
        }
        return log
      } finally {
        Object.assign(navigator, { onLine })
        Reflect.deleteProperty(globalThis, 'addEventListener')
      }
    },
    expected: [false, false, true, true]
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
    name: 'remembers a node that was hung up, and returns to it if there is no other',
    async run(rig) {
      const { node } = await rig.user()
      const [peerId] = node.libp2p.getPeers()
      await node.hangUp(peerId!)
      const isKnown = await node.libp2p.peerStore.has(peerId!)
      await waitFor('a connection', () => node.isConnected())
      return [isKnown, await node.hangUp(node.peerId)]
    },
    expected: [true, true]
  },
  {
    name: 'rejects a dial that cannot work',
    async run(rig) {
      const link = await rig.link(await rig.service())
      link.cut()
      const node = await rig.node()
      return [
        (await textOrResultOf(() => node.dial(link.address))) ===
          `Could not connect to ${link.address}`,
        await outcomeOf(() => node.dial('nonsense'))
      ]
    },
    expected: [true, 'throws']
  },
  {
    name: 'returns an open stream from dial, of the first protocol that the node offers',
    async run(rig) {
      const { Store, Filter, LightPush, Relay } = rig.sdk.Protocols
      const node = await rig.node()
      const { address } = await rig.model(['store', 'light-push'])
      const results = []
      for (const protocols of [undefined, [LightPush, Store], [Relay, LightPush], [Filter]]) {
        results.push(
          await outcomeOf(async () => {
            const { protocol, writeStatus } = await node.dial(address, protocols)
            return [protocol.split('/')[3], writeStatus === 'closed']
          })
        )
      }
      return results
    },
    expected: [['store-query', false], ['store-query', false], ['lightpush', false], 'throws']
  }
]
