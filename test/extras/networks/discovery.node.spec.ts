import { generateKeyPair } from '@libp2p/crypto/keys'
import { expect } from 'chai'
import { FilterClient } from 'waku-light/filter'
import { LightPushClient } from 'waku-light/light-push'
import {
  dnsList,
  dnsOverHttps,
  type FoundNode,
  type Network,
  type NodeSource,
  nodeSource
} from 'waku-light/networks'
import { createLightNode, type LightNode, type LightNodeOptions } from 'waku-light/node'
import { StoreClient } from 'waku-light/store'
import { LIGHT_PUSH_3_PROTOCOL, STORE_QUERY_3_PROTOCOL } from 'waku-light/wire'
import { createServiceNode, type ServiceNode } from 'waku-light-service-node'
import type { NodeStorage } from '../../../src/base/peers/model/node-cache.ts'
import { decodeNodeRecord } from '../../../src/extras/networks/node-record.ts'
import { type DnsServer, startDnsServer } from '../../helpers/dns-server.ts'
import { createRecord, createTree, type NodeTree } from '../../helpers/node-tree.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { recordLogger } from '../../helpers/warnings.ts'
import { until } from '../../node/helpers/light-node.ts'
import { closedPort, startBlackHole, stopRawServers } from '../../node/helpers/raw-server.ts'
import { startScriptedNode, stopScriptedNodes } from '../../node/helpers/scripted-node.ts'

const CLUSTER = { clusterId: 66, shards: [0] }
const MESSAGE = { contentTopic: '/discovery/1/test/bytes', payload: Uint8Array.of(1) }

describe('discovery', () => {
  const open: { close(): Promise<void> }[] = []
  afterEach(async () => {
    await Promise.all(open.splice(0).map((each) => each.close()))
  })
  const add = <T extends { close(): Promise<void> }>(each: T): T => {
    open.push(each)
    return each
  }

  /** Starts a service node and returns it with its record. */
  async function listedNode(): Promise<{ node: ServiceNode; record: string }> {
    const privateKey = await generateKeyPair('secp256k1')
    const node = add(await createServiceNode({ ...CLUSTER, privateKey, standalone: true }))
    const multiaddrs = node.multiaddrs.filter((address) => address.includes('/ws'))
    return { node, record: createRecord({ secretKey: privateKey.raw, multiaddrs }) }
  }

  async function publish(...entries: readonly string[]): Promise<Network & { server: DnsServer }> {
    const tree = createTree('nodes.example', entries)
    return { ...(await serve(tree)) }
  }

  async function serve(tree: NodeTree): Promise<Network & { server: DnsServer }> {
    const server = add(await startDnsServer(tree))
    const discovery = [dnsList(tree.url, { resolvers: [dnsOverHttps(server.url)] })]
    return { ...CLUSTER, discovery, server }
  }

  async function start(options: LightNodeOptions): Promise<LightNode> {
    const network = options.network && { ...options.network, server: undefined }
    return add(await createLightNode({ ...options, network }))
  }

  it('publishes through a node that it knows only by the name of the list', async () => {
    const { node, record } = await listedNode()
    const network = await publish(record)
    const light = await start({ network })
    const { status } = await new LightPushClient(light).push(MESSAGE)
    expect(status).to.equal('published')
    expect(light.peers).to.have.length(1)
    expect(light.peers[0]).to.deep.include({
      peerId: node.peerId,
      isConnected: true,
      source: network.discovery?.[0]?.name
    })
  })

  it('reads history and receives messages through such nodes', async () => {
    const listed = [await listedNode(), await listedNode()]
    const network = await publish(...listed.map(({ record }) => record))
    const received = Promise.withResolvers<Uint8Array>()
    const { contentTopic, payload } = MESSAGE
    const light = await start({ network })
    const subscription = await new FilterClient(light).subscribe(
      { contentTopics: [contentTopic] },
      (message) => received.resolve(message.payload)
    )
    await new LightPushClient(light).push(MESSAGE, { redundancy: 2 })
    expect(await received.promise).to.deep.equal(payload)
    const reader = await start({ network })
    const stored = await new StoreClient(reader).last({ contentTopics: [contentTopic] }, 1)
    expect(stored.map((message) => message.payload)).to.deep.equal([payload])
    await subscription.close()
  })

  it('uses the nodes of the app first, and asks for no list until one has answered', async () => {
    const own = await listedNode()
    const network = await publish((await listedNode()).record)
    const light = await start({ network, discover: true, serviceNodes: own.node.multiaddrs })
    await new LightPushClient(light).push(MESSAGE)
    expect(network.server.questions).to.deep.equal([])
    expect(light.connectedPeers).to.deep.equal([own.node.peerId])
  })

  it('asks for no list if the app names its nodes, even if it names none', async () => {
    const network = await publish((await listedNode()).record)
    for (const serviceNodes of [[`ws://127.0.0.1:${await closedPort()}`], []]) {
      const light = await start({ network, serviceNodes })
      const result = await new LightPushClient(light).push(MESSAGE, { retry: false })
      expect(result).to.include({ status: 'failed' })
    }
    expect(network.server.questions).to.deep.equal([])
  })

  it('refuses a source without nodeSource, but only if it would be asked', async () => {
    const network = { ...CLUSTER, discovery: [{ name: 'own', async *find() {} }] }
    expect(await start({ network }).catch(String)).to.contain('nodeSource()')
    expect((await start({ network, serviceNodes: [] })).peers).to.deep.equal([])
  })

  it('reports that the list cannot be read, and continues with the nodes of the app', async () => {
    const { node } = await listedNode()
    const network = await serve({ ...createTree('nodes.example', []), texts: new Map() })
    const light = await start({ network, discover: true, serviceNodes: node.multiaddrs })
    const { discoveryError, status } = await until(
      light,
      (state) => state.discoveryError !== undefined
    )
    expect(status).to.equal('ready')
    expect(discoveryError?.message).to.match(/^nodes\.example: /)
  })

  it('logs once that a list cannot be read, and once that it can again', async () => {
    const { logger, notes } = recordLogger()
    let searches = 0
    async function* find() {
      if (++searches < 4) {
        throw new Error('no answer')
      }
      yield* []
    }
    const network = { clusterId: 66, shards: [0], discovery: [nodeSource({ name: 'list', find })] }
    const light = await start({ network, logger })
    await waitFor('the searches', () => {
      light.reconnect()
      return searches > 5
    })
    expect(notes()).to.deep.equal([
      'warn discovery failed {"source":"list","reason":"no answer"}',
      'info discovery works again {"source":"list"}'
    ])
  })

  it('turns to another node of the list when its node goes away', async () => {
    const listed = [await listedNode(), await listedNode()]
    const light = await start({ network: await publish(...listed.map(({ record }) => record)) })
    const lightPush = new LightPushClient(light)
    await lightPush.push(MESSAGE)
    const [first] = light.connectedPeers
    await listed.find(({ node }) => node.peerId === first)?.node.close()
    expect((await lightPush.push(MESSAGE)).status).to.equal('published')
    expect(light.connectedPeers).not.to.include(first)
  })

  it('still remembers its nodes when the network has got a second list', async () => {
    const { record } = await listedNode()
    const items = new Map<string, string>()
    const nodeStorage: NodeStorage = {
      getItem: (key) => items.get(key) ?? null,
      setItem: (key, text) => void items.set(key, text)
    }
    const network = await publish(record)
    await (await start({ network, nodeStorage })).ready('store')
    const discovery = [network, await publish()].flatMap((one) => one.discovery ?? [])
    const light = await start({ network: { ...network, discovery }, nodeStorage })
    expect(light.peers.map(({ source }) => source)).to.deep.equal(['cache'])
  })

  it('dials no node that it cannot use, and says why for each', async () => {
    const records = [
      createRecord({ multiaddrs: ['/ip4/127.0.0.1/udp/1/quic-v1'] }),
      createRecord({ multiaddrs: ['/ip4/10.0.0.1/tcp/1/ws'] }),
      createRecord({ multiaddrs: [] }),
      createRecord({ clusterId: 67, multiaddrs: ['/ip4/127.0.0.1/tcp/1/ws'] }),
      'enr:forged'
    ]
    const light = await start({ network: await publish(...records) })
    const { lastError } = await until(light, (state) => state.lastError !== undefined)
    expect(lastError).to.include({ code: 'ERR_NO_USABLE_PEER' })
    expect(lastError?.message).to.match(/enrtree:.*no other usable nodes/)
    expect(light.peers.map(({ error }) => (error as { code?: string }).code)).to.have.members([
      'ERR_ADDRESS',
      'ERR_ADDRESS',
      'ERR_UNSUPPORTED',
      'ERR_CLUSTER_MISMATCH',
      'ERR_UNSUPPORTED'
    ])
    const { status, attempts, error } = await new LightPushClient(light).push(MESSAGE, {
      timeoutMs: 1_000
    })
    expect(status).to.equal('failed')
    expect(`${String(error)} ${JSON.stringify(attempts)}`).to.match(/enrtree/)
  })

  describe('with a source of the app', () => {
    afterEach(async () => {
      await stopRawServers()
      await stopScriptedNodes()
    })

    /** Starts a node that offers one service. */
    const startNode = async (protocol: string): Promise<FoundNode> => {
      const { libp2p, peerId, address } = await startScriptedNode({ clusterId: 66 })
      await libp2p.handle(protocol, () => undefined)
      return { peerId, multiaddrs: [address] }
    }

    it('keeps searching until a node offers the service that is needed', async () => {
      const nodes = [
        ...(await Promise.all(Array.from({ length: 6 }, () => startNode(LIGHT_PUSH_3_PROTOCOL)))),
        await startNode(STORE_QUERY_3_PROTOCOL)
      ]
      const source: NodeSource = {
        name: 'test',
        find: async function* () {
          yield* nodes
        }
      }
      const light = await start({ network: { ...CLUSTER, discovery: [nodeSource(source)] } })
      await light.ready('light-push')
      expect(await light.ready('store')).to.deep.include({ peerId: nodes.at(-1)?.peerId })
    })

    it('tries at most four nodes at a time', async () => {
      const { port } = await startBlackHole()
      const untried: number[] = []
      const ended = Promise.withResolvers<void>()
      const running: LightNode[] = []
      const source: NodeSource = {
        name: 'test',
        find: async function* () {
          for (let count = 0; count < 8; count++) {
            untried.push(running[0]?.peers.filter(({ error }) => error === undefined).length ?? 0)
            yield decodeNodeRecord(createRecord({ multiaddrs: [`/ip4/127.0.0.1/tcp/${port}/ws`] }))
          }
          ended.resolve()
        }
      }
      const network = { ...CLUSTER, discovery: [nodeSource(source)] }
      running.push(await start({ network, dialTimeoutMs: 300 }))
      await ended.promise
      expect(untried).to.have.length.of.at.least(8)
      expect(Math.max(...untried)).to.equal(3) // before the fourth is added
    })
  })

  describe('cache', () => {
    /** Returns a storage that keeps what is written. */
    const createStorage = (): NodeStorage & { items: Map<string, string> } => {
      const items = new Map<string, string>()
      return {
        items,
        getItem: async (key) => items.get(key) ?? null,
        setItem: async (key, value) => {
          items.set(key, value)
        }
      }
    }

    it('needs no list on the second visit', async () => {
      const { node, record } = await listedNode()
      const network = await publish(record)
      const nodeStorage = createStorage()
      const first = await start({ network, nodeStorage })
      await first.ready('store')
      await first.close()
      const { length } = network.server.questions
      const second = await start({ network, nodeStorage })
      expect((await new LightPushClient(second).push(MESSAGE)).status).to.equal('published')
      expect(network.server.questions).to.have.length(length)
      expect(second.peers[0]).to.deep.include({ peerId: node.peerId, source: 'cache' })
    })

    it('reads the list if the remembered nodes are gone, too old, or not a list of nodes', async () => {
      const { node, record } = await listedNode()
      const network = await publish(record)
      const multiaddrs = [`/ip4/127.0.0.1/tcp/1/ws/p2p/${node.peerId}`]
      const caches = [
        [{ peerId: node.peerId, multiaddrs, answeredAtMs: Date.now() }],
        [{ peerId: node.peerId, multiaddrs, answeredAtMs: Date.now() - 30 * 24 * 3_600_000 }],
        [null, 1, {}, { peerId: 1, multiaddrs: 2, answeredAtMs: 3 }],
        [{ peerId: 'a', multiaddrs: [5, null], answeredAtMs: Date.now() }],
        { length: 1 }
      ]
      for (const text of ['{', ...caches.map((cache) => JSON.stringify(cache))]) {
        const nodeStorage = { getItem: () => text, setItem: () => undefined }
        const light = await start({ network, nodeStorage })
        const { status } = await new LightPushClient(light).push(MESSAGE)
        expect(status, text).to.equal('published')
      }
    })

    it('starts although the storage fails or hangs', async () => {
      const fail = (): never => {
        throw new Error('not allowed')
      }
      const hang = (): Promise<never> => new Promise(() => undefined)
      const network = await publish((await listedNode()).record)
      for (const method of [fail, hang]) {
        const light = await start({ network, nodeStorage: { getItem: method, setItem: method } })
        expect((await new LightPushClient(light).push(MESSAGE)).status).to.equal('published')
      }
    })
  })
})
