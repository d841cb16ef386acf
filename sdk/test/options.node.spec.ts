import { tcp } from '@libp2p/tcp'
import { expect } from 'chai'
import { WAKU_NETWORK } from 'waku-light/networks'
import * as sdk from 'waku-light-sdk'
import { findPort } from '../../scripts/lib/ports.ts'
import { USE_NEW_KEY } from '../../src/base/lib/shared-texts.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { getShared } from '../src/bootstrap.ts'
import { toSettings } from '../src/options.ts'
import { bytes, NETWORK, Rig, TOPIC } from './rig.ts'
import { collectWarnings } from './warnings.ts'

const errorOf = (call: () => unknown) =>
  Promise.resolve()
    .then(call)
    .then(
      () => expect.fail('no error'),
      (error) => error
    )

describe('the options of waku-light-sdk', () => {
  const rig = new Rig(sdk)
  const warnings = collectWarnings()

  afterEach(async () => {
    await rig.close()
    Object.assign(getShared(), { bootstrap: {}, isPublicInUse: false })
  })

  it('prints a wrong address, but not an outage, since the app has asked for no log', async () => {
    const node = await rig.node({ bootstrapPeers: ['nonsense'] })
    await errorOf(async () => node.dial(`/ip4/127.0.0.1/tcp/${await findPort()}/ws`))
    expect(warnings.join()).to.include('address skipped').and.not.include('node fails')
  })

  it("prints that the app's key is locked out, but not that a node is silent", () => {
    const { logger } = toSettings({}).node
    logger?.warn('service node is silent', { durationMs: 15_000, reason: 'nothing has arrived' })
    logger?.warn('service node fails', {
      durationMs: 9,
      outcome: 'failed',
      reason: USE_NEW_KEY
    })
    expect(warnings.join()).to.include(USE_NEW_KEY).and.not.include('silent')
  })

  // Only the settings, because a node would contact the network.
  it('takes defaultBootstrap for The Waku Network, and warns if that is changed too late', () => {
    const proof = () => bytes('proof')
    sdk.setDefaultBootstrap({ proof })
    for (const options of [{}, { defaultBootstrap: true, discovery: { dns: false } }]) {
      expect(toSettings(options).node.network?.discovery).to.equal(undefined)
    }
    for (const options of [{ defaultBootstrap: true }, { discovery: { dns: true } }]) {
      const settings = toSettings(options)
      expect(settings.node.network).to.include({ clusterId: 1, discovery: WAKU_NETWORK.discovery })
      expect(settings.node.allowPrivateAddresses).to.equal(false)
      expect(settings.proof).to.equal(proof)
      expect(settings.node.network?.maxMessageBytes, 'the default, 149 KiB').to.equal(undefined)
    }
    expect(toSettings({}).proof).to.equal(proof)
    expect(toSettings({}).node.allowPrivateAddresses).to.equal(true)
    expect(toSettings({ networkConfig: { clusterId: 16 } }).proof).to.equal(undefined)
    expect(warnings).to.deep.equal([])
    sdk.setDefaultBootstrap({})
    expect(warnings.join()).to.include('does not affect existing nodes')
  })

  it('uses only the nodes, the network and the prover that the app has set', async () => {
    const service = await rig.service()
    const foreign = await rig.link(await rig.service())
    const proof = () => Uint8Array.of(10, 1, 7)
    sdk.setDefaultBootstrap({ serviceNodes: [service.address], network: NETWORK, proof })
    const options = {
      defaultBootstrap: true,
      networkConfig: sdk.DefaultNetworkConfig,
      bootstrapPeers: [foreign.address],
      store: { peers: [foreign.address] },
      libp2p: { peerDiscovery: [() => expect.fail('started')] }
    }
    expect(toSettings(options).node.network).to.equal(NETWORK)
    const { node, decoder, send } = await rig.user([], options)
    let received: sdk.IDecodedMessage | undefined
    await node.filter.subscribe(decoder, (message) => {
      received = message
    })
    await send('a')
    const { pubsubTopic, rateLimitProof } = await waitFor('the message', () => received)
    expect([pubsubTopic, ...rateLimitProof!.proof]).to.deep.equal(['/waku/2/rs/66/4', 7])
    expect([foreign.faultCounts.connections, ...warnings]).to.deep.equal([0])
  })

  it('refuses a default that would fall back to the public network', async () => {
    const address = '/ip4/127.0.0.1/tcp/1/ws'
    for (const slip of [
      undefined,
      address,
      [address],
      { bootstrapPeers: [address] },
      { serviceNodes: address },
      { serviceNodes: [] },
      { serviceNodes: undefined },
      { network: NETWORK },
      { proof: Promise.resolve() },
      { serviceNodes: [address], network: { clusterId: 66, numShardsInCluster: 8 } }
    ]) {
      const error = await errorOf(() => sdk.setDefaultBootstrap(slip as never))
      expect(error.code, JSON.stringify(slip)).to.equal('ERR_INVALID_ARGUMENT')
    }
  })

  it('works with values with which the original could not deliver', async () => {
    const { address } = await rig.service()
    const options = {
      bootstrapPeers: address,
      numPeersToUse: -1,
      filter: { numPeersToUse: 0 },
      lightPush: { retryIntervalMs: -1 },
      networkConfig: { clusterId: '66', numShardsInCluster: 8 }
    }
    const { send, listen } = await rig.user([], options as never)
    const texts = await listen()
    await send('a')
    expect(await waitFor('the message', () => texts[0])).to.equal('a')
  })

  it('routes to the shards of the network that the app has set', async () => {
    const { address } = await rig.service()
    for (const sharding of [{ shards: [5] }, { pubsubTopics: ['/waku/2/rs/66/5'] }]) {
      sdk.setDefaultBootstrap({ serviceNodes: [address], network: { clusterId: 66, ...sharding } })
      const node = await rig.node({ defaultBootstrap: true, autoStart: false })
      expect(node.createEncoder({ contentTopic: TOPIC }).pubsubTopic).to.equal('/waku/2/rs/66/5')
    }
  })

  it('says why no node can ever be used, while it waits for another', async () => {
    const { address } = await rig.service({ clusterId: 67 })
    for (const [bootstrapPeers, reason] of [
      [[address], /cluster 67/],
      [['/ip4/127.0.0.1/udp/1/quic-v1'], /not a WebSocket or TCP address/]
    ] as const) {
      const node = await rig.node({ bootstrapPeers: [...bootstrapPeers] })
      node.waitForPeers().catch(() => {}) // Stopping the node ends it.
      await waitFor('the reason', () => warnings.some((text) => reason.test(text)))
    }
  })

  it('reaches a node that has only TCP, however it is named', async () => {
    const { address, multiaddrs, peerId } = await rig.service()
    const plain = multiaddrs.filter((one) => one !== address)
    const detail = { id: peerId, multiaddrs: ['/ip4/127.0.0.1/udp/1/quic-v1', ...plain] }
    const module = Object.assign(new EventTarget(), {
      start: () => module.dispatchEvent(new CustomEvent('peer', { detail })) as unknown
    })
    for (const [nodes, options] of [
      [[{ address: plain[0]! }], {}],
      [[], { bootstrapPeers: plain }],
      [[], { libp2p: { peerDiscovery: [() => module] } }],
      [[], { bootstrapPeers: plain, libp2p: { transports: [tcp()] } }]
    ] satisfies Parameters<Rig['user']>[]) {
      expect(warnings).to.deep.equal([])
      const { send } = await rig.user(nodes, options)
      expect((await send('a')).successes).to.have.length(1)
    }
    expect(warnings.join()).to.include('WebSocket is built in, and so is TCP')
  })

  it('opens no TCP connection with websocketsOnly [ST-14]', async () => {
    const { address, multiaddrs } = await rig.service()
    const plain = multiaddrs.find((one) => one !== address)!
    const node = await rig.node({ websocketsOnly: true, bootstrapPeers: [plain] })
    expect((await errorOf(() => node.dial(plain))).message).to.include('not a WebSocket address')
    expect(String((await node.libp2p.dial(address as never)).remoteAddr)).to.include('/ws')
    expect(warnings.join()).not.to.include('not supported')
  })

  it('warns once about each option and event that has no effect', async () => {
    const options = {
      userAgent: 'app',
      connectionManager: { maxConnections: 5 },
      filter: { keepAliveIntervalMs: 1, numPeersToUse: 1 },
      discovery: { peerExchange: true, peerCache: true },
      libp2p: { transports: [] }
    }
    await rig.node(options)
    ;(await rig.node(options)).libp2p.addEventListener('peer:update', () => {})
    expect(
      warnings.map((text) => /(\S+)(?: option| event)? is not supported; \w+/.exec(text)?.[1])
    ).to.deep.equal([
      'userAgent',
      'libp2p.transports',
      'filter.keepAliveIntervalMs',
      'connectionManager.maxConnections',
      'exchange',
      'peer:update'
    ])
  })

  it('throws for what is not supported, and names the alternative', async () => {
    const node = await rig.node()
    for (const [call, alternative] of [
      [() => node.waitForPeers([sdk.Protocols.Relay]), '`node.lightPush` and `node.filter`'],
      [() => node.dial(node.peerId, [sdk.Protocols.Relay]), '`node.lightPush` and `node.filter`'],
      [() => node.libp2p.handle('/mine', () => {}), 'your own libp2p'],
      [() => node.libp2p.peerStore.merge(node.peerId, {}), 'your own libp2p'],
      [() => sdk.defaultLibp2p(), 'your own libp2p'],
      [() => new sdk.waku.StoreCore(), 'your own libp2p'],
      [() => new sdk.utils.Logger(), '@waku/utils'],
      [() => new sdk.WakuNode({} as never), 'createLightNode']
    ] as const) {
      const { code, message } = await errorOf(call)
      expect(`${code} ${message}`).to.include('ERR_UNSUPPORTED').and.include(alternative)
    }
  })
})
