import { generateKeyPair } from '@libp2p/crypto/keys'
import type * as Ours from 'waku-light-sdk'
import {
  createServiceNode,
  type ServiceNode,
  type ServiceNodeOptions
} from 'waku-light-service-node'
import {
  ReferenceNode,
  type ReferenceNodeOptions
} from '../../service-node/test/reference-node/reference-node.ts'
import { ChaosProxy } from '../../test/chaos/proxy.ts'
import { Random } from '../../test/fuzz/random.ts'
import { waitUntilJoined } from '../../test/helpers/joined.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { Resources } from '../../test/interop/lib/resources.ts'

export type Sdk = typeof Ours
export type Service = ServiceNode & { readonly address: string }

export const NETWORK = { clusterId: 66, shards: [0, 1, 2, 3, 4, 5, 6, 7] }
export const NETWORK_CONFIG = { clusterId: 66, numShardsInCluster: 8 }
/** Our nodes keep pushes for a client that is away, which logos-delivery does not. Such a one keeps only the last. */
export const FORGETFUL = { filter: { maxBufferBytes: 1 } }
export const TOPIC = '/app/1/room/plain'

export const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)
export const textOf = (message?: { payload: Uint8Array }): string | undefined =>
  message && new TextDecoder().decode(message.payload)
export const numbers = (count: number, from = 0): string[] =>
  Array.from({ length: count }, (_, index) => `${from + index}`)

/** Returns what a call gives, or 'throws'. */
export async function outcomeOf(call: () => unknown): Promise<unknown> {
  try {
    return await call()
  } catch {
    return 'throws'
  }
}

/** Returns the text of the error that a call throws, or else what it gives. */
export async function textOrResultOf(call: () => unknown): Promise<unknown> {
  try {
    return await call()
  } catch (error) {
    return (error as Error).message
  }
}

/** A node with an encoder and a decoder of one topic. */
export interface User {
  readonly node: Ours.LightNode
  readonly encoder: Ours.IEncoder
  readonly decoder: Ours.IDecoder<Ours.IDecodedMessage>
  send(text: string, timestampMs?: number): Promise<Ours.LightPushSDKResult>
  /** Subscribes, and returns the growing list of texts. */
  listen(decoder?: User['decoder']): Promise<unknown[]>
  pages(options?: Partial<Ours.QueryRequestParams>): Promise<unknown[][]>
}

/** Local service nodes, and light nodes of one implementation of the SDK. */
export class Rig extends Resources {
  readonly sdk: Sdk

  constructor(sdk: Sdk) {
    super()
    this.sdk = sdk
  }

  get isOriginal(): boolean {
    return !('setDefaultBootstrap' in this.sdk)
  }

  async service(options: ServiceNodeOptions = {}): Promise<Service> {
    // Node has Ed25519 built in. The default, secp256k1, makes each handshake much slower.
    const privateKey = await generateKeyPair('Ed25519')
    const node = this.add(
      await createServiceNode({ ...NETWORK, standalone: true, privateKey, ...options })
    )
    return Object.assign(node, {
      address: node.multiaddrs.find((one) => one.includes('/ws/')) ?? ''
    })
  }

  /** Our model of logos-delivery, with all services or with some. */
  async model(
    services?: ReferenceNodeOptions['services'],
    release?: ReferenceNodeOptions['release']
  ): Promise<ReferenceNode> {
    const model = await ReferenceNode.start({ ...NETWORK, services, release, startsFull: true })
    this.add({ close: () => model.stop() })
    return model
  }

  /** Two nodes that relay to each other. */
  async pair(options?: ServiceNodeOptions): Promise<[Service, Service]> {
    const first = await this.service(options)
    const second = await this.service({ ...options, peers: first.multiaddrs })
    await waitUntilJoined([first, second])
    return [first, second]
  }

  /** A way to a node that can be cut. */
  async link({ address }: Service): Promise<ChaosProxy & { address: string; cut(): void }> {
    const port = Number(address.split('/')[4])
    const rates = { refuse: 0, cut: 0, corrupt: 0, stall: 0, blackhole: 0, maxDelayMs: 0 }
    const proxy = this.add(await ChaosProxy.start(() => port, new Random(1), rates))
    return Object.assign(proxy, {
      address: address.replace(`/${port}/`, `/${proxy.port}/`),
      cut() {
        proxy.refuseAll(true)
        proxy.cutAll()
      }
    })
  }

  async node(options: Ours.CreateNodeOptions = {}): Promise<Ours.LightNode> {
    const node = await this.sdk.createLightNode({
      networkConfig: NETWORK_CONFIG,
      ...options,
      libp2p: { filterMultiaddrs: false, hideWebSocketInfo: true, ...options.libp2p }
    })
    this.add({ close: () => node.stop() })
    return node
  }

  /** Dials the nodes, or a new one. */
  async user(
    nodes?: readonly { address: string }[],
    options?: Ours.CreateNodeOptions
  ): Promise<User> {
    const node = await this.node(this.isOriginal ? keepToLinks(nodes, options) : options)
    for (const { address } of nodes ?? [await this.service()]) {
      await node.dial(address)
    }
    await node.waitForPeers()
    // The original resolves before it can use the nodes.
    await waitFor('identify', async () =>
      (await node.getConnectedPeers()).every(({ protocols }) =>
        protocols.includes(node.store.multicodec)
      )
    )
    const encoder = node.createEncoder({ contentTopic: TOPIC })
    const decoder = node.createDecoder({ contentTopic: TOPIC })
    return {
      node,
      encoder,
      decoder,
      send: (text, ms) =>
        node.lightPush.send(encoder, {
          payload: bytes(text),
          timestamp: ms ? new Date(ms) : undefined
        }),
      async listen(own = decoder) {
        const texts: unknown[] = []
        await node.filter.subscribe(own, (message) => void texts.push(textOf(message)))
        return texts
      },
      async pages(query) {
        const pages: unknown[][] = []
        for await (const page of node.store.queryGenerator([decoder], query)) {
          pages.push((await Promise.all(page)).map(textOf))
        }
        return pages
      }
    }
  }

  /** A user whose node has stored the texts '0', '1' and so on, 10 ms apart. */
  async withHistory(count: number): Promise<User & { startMs: number }> {
    const service = await this.service()
    const user = await this.user([service])
    const startMs = Date.now()
    for (const text of numbers(count)) {
      await user.send(text, startMs + 10 * Number(text))
    }
    await waitFor('the archive', () => service.messageCount() === count)
    return { ...user, startMs }
  }
}

/** The original learns a node's own address from identify, and would go around a link that is cut. */
function keepToLinks(nodes: readonly object[] = [], options: Ours.CreateNodeOptions = {}) {
  const ports = nodes.filter((node) => node instanceof ChaosProxy).map(({ port }) => port)
  const denyDialMultiaddr = (address: unknown) =>
    !ports.some((port) => String(address).includes(`/tcp/${port}/`))
  return ports.length === 0
    ? options
    : { ...options, libp2p: { ...options.libp2p, connectionGater: { denyDialMultiaddr } } }
}

/** Something that an app can observe. behaviours.node.spec.ts checks it with our package, and test/interop with the original. */
export interface Behaviour {
  readonly name: string
  run(rig: Rig): Promise<unknown>
  readonly expected: unknown
  /** What `@waku/sdk` gives instead, and the first cell of the row in the guide that says so. */
  readonly difference?: { readonly original: unknown; readonly row: string }
}

export async function observe(behaviour: Behaviour, sdk: Sdk): Promise<unknown> {
  const rig = new Rig(sdk)
  try {
    return await behaviour.run(rig)
  } finally {
    await rig.close()
  }
}
