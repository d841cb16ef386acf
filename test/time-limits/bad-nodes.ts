import { expect } from 'chai'
import { type Channel, openChannel, text } from 'waku-light/channel'
import { downloadFile, uploadFile } from 'waku-light/files'
import { FilterClient } from 'waku-light/filter'
import { LightPushClient, type PushOptions } from 'waku-light/light-push'
import type { LightNode } from 'waku-light/node'
import { createOutbox, memoryStorage } from 'waku-light/outbox'
import { createFeed, StoreClient, sources } from 'waku-light/store'
import { createLightNode as createSdkNode } from 'waku-light-sdk'
import { collect, unlessUnsent } from '../helpers/collect.ts'
import { NETWORK } from './network.ts'
import { Random } from './random.ts'
import { World, type WorldInit } from './world.ts'

export const HISTORY = { contentTopics: ['/nodes/1/history/text'] }
const HISTORY_COUNT = 130
export const ROOM = '/nodes/1/room/text'

/** An app that lists several service nodes, at a round trip of 100 ms. */
export class Setting {
  readonly world: World
  readonly hashes: Uint8Array[] = []
  readonly #nodeCount: number
  readonly #opened: { close(): Promise<void> }[] = []
  #sent = 0

  constructor(nodeCount: number, init: Partial<WorldInit> = {}) {
    const link = { kbit: 10_000, latencyMs: 50, maxFrameBytes: 65_536 }
    this.#nodeCount = nodeCount
    this.world = new World(
      { host: 'mini', nodeCount, keepsDeadConnections: false, ...link, ...init },
      new Random(1)
    )
    for (let index = 0; index < HISTORY_COUNT; index++) {
      const ageMs = 30_000_000 + 600_000 * index
      this.hashes.push(this.world.network.publish(HISTORY.contentTopics[0]!, this.payload(), ageMs))
    }
  }

  get addresses(): string[] {
    return this.world.network.addresses.slice(0, this.#nodeCount)
  }

  peerId(node: number): string {
    return this.addresses[node]!.split('/p2p/')[1]!
  }

  payload(): Uint8Array<ArrayBuffer> {
    return new TextEncoder().encode(`message ${this.#sent++}`)
  }

  keep<T extends { close(): Promise<void> }>(opened: T): T {
    this.#opened.unshift(opened)
    return opened
  }

  async open(contentTopic: string, node: LightNode): Promise<Channel<string>> {
    const options = { codec: text(), connect: async () => node, pageSize: 10 }
    return this.keep(await openChannel(contentTopic, options))
  }

  /** For use inside {@link Setting.time}. */
  async until(isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      await this.world.clock.sleep(50)
    }
  }

  /** Runs a task, and returns how long it has taken. */
  async time(task: () => Promise<unknown>): Promise<number> {
    const startMs = performance.now()
    const ended = task().then(() => performance.now() - startMs)
    return await this.world.waitFor(ended, 40_000)
  }

  async close(): Promise<void> {
    try {
      for (const opened of this.#opened) {
        await this.world.waitFor(opened.close().catch(unlessUnsent), 20_000)
      }
    } finally {
      this.world.restore()
    }
  }
}

/** Adds the texts of a call of `follow` to a list as they arrive, until the call is aborted. */
export function collectTexts(messages: AsyncIterable<{ data: string }>, texts: string[]): void {
  const read = async (): Promise<void> => {
    for await (const { data } of messages) {
      texts.push(data)
    }
  }
  read().catch(() => {})
}

/** Each breaks a node for a time. */
export const FAULTS = {
  silent: ({ link }, node, forMs) => link.kill(node, forMs),
  down: ({ link }, node, forMs) => {
    link.refusing.add(node)
    for (const socket of link.sockets.filter(({ record }) => record.node === node)) {
      socket.end()
    }
    setTimeout(() => link.refusing.delete(node), forMs)
  },
  hung: ({ network }, node, forMs) => {
    network.delaysMs.set(node, Infinity)
    setTimeout(() => network.delaysMs.delete(node), forMs)
  },
  busy: (world, node, forMs) => {
    for (const service of ['push', 'store', 'filter'] as const) {
      world.apply({ kind: 'refusal', nodes: [node], service, by: 'count', perTenSeconds: 0, forMs })
    }
  }
} satisfies Record<string, (world: World, node: number, forMs: number) => void>

/** Prepares a call that can be repeated, and that throws if its result is wrong. */
type Prepare = (setting: Setting, node: LightNode) => Promise<() => Promise<unknown>>

const push =
  (options: PushOptions, expected: object): Prepare =>
  async (setting, node) => {
    const client = new LightPushClient(node, { store: new StoreClient(node) })
    return async () =>
      expect(
        await client.push({ contentTopic: ROOM, payload: setting.payload() }, options)
      ).to.include(expected)
  }

const read =
  (count: (store: StoreClient, setting: Setting) => Promise<number>, expected: number): Prepare =>
  async (setting, node) =>
  async () =>
    expect(await count(new StoreClient(node), setting)).to.equal(expected)

const inChannel =
  (
    topic: string,
    call: (channel: Channel<string>, setting: Setting) => Promise<unknown>
  ): Prepare =>
  async (setting, node) => {
    const channel = await setting.open(topic, node)
    await setting.until(() => channel.status.connection === 'live')
    return () => call(channel, setting)
  }

async function startSdk(setting: Setting) {
  const node = await createSdkNode({
    networkConfig: { clusterId: NETWORK.clusterId, numShardsInCluster: 1 },
    defaultBootstrap: false,
    discovery: { dns: false, peerExchange: false, peerCache: false },
    bootstrapPeers: setting.addresses,
    libp2p: { filterMultiaddrs: false, hideWebSocketInfo: true }
  })
  setting.keep({ close: () => node.stop() })
  await node.waitForPeers()
  await setting.world.clock.sleep(1_000) // It connects to the second node.
  return node
}

export const CALLS = {
  push: push({}, { status: 'published' }),
  'push with confirm': push({ confirm: 'stored' }, { stored: true }),
  'push with redundancy': push({ redundancy: 2 }, { status: 'published' }),
  page: read(async (store) => (await store.page(HISTORY)).messages.length, 20),
  'page with sources': read(
    async (store) => (await store.page(HISTORY, { strategy: sources(2) })).messages.length,
    20
  ),
  'createFeed and loadOlder': async (setting, node) => async () => {
    const feed = createFeed(new StoreClient(node), HISTORY, { codec: text() })
    const leave = feed.subscribe(() => {})
    await setting.until(() => feed.getState().status === 'ready')
    await feed.loadOlder()
    leave()
    expect(feed.getState().messages).to.have.length(40)
  },
  query: read(async (store) => (await collect(store.query(HISTORY))).length, HISTORY_COUNT),
  count: read((store) => store.count(HISTORY), HISTORY_COUNT),
  has: read(async (store, { hashes }) => Number((await store.has([hashes[0]!]))[0]), 1),
  subscribe: async (_, node) => {
    let count = 0
    return () =>
      new FilterClient(node).subscribe({ contentTopics: [`/nodes/1/${count++}/text`] }, () => {})
  },
  files: async (setting, node) => {
    const clients = { lightPush: new LightPushClient(node), store: new StoreClient(node) }
    return async () => {
      const file = new Blob([setting.payload()])
      const reference = await uploadFile(clients, file, { contentTopic: ROOM })
      expect(await downloadFile(clients, reference)).to.include({ size: file.size })
    }
  },
  outbox: async (setting, node) => {
    const clients = { lightPush: new LightPushClient(node), store: new StoreClient(node) }
    const components = { ...clients, node, storage: memoryStorage() }
    const outbox = setting.keep(await createOutbox(components, { confirm: 'stored' }))
    return async () => {
      const { id } = await outbox.enqueue({ contentTopic: ROOM, payload: setting.payload() })
      await setting.until(() => outbox.get(id)?.state === 'stored')
    }
  },
  'openChannel and the last loadOlder': async (setting, node) => {
    await setting.open(ROOM, node) // The last channel would close the node.
    let count = 0
    return async () => {
      const topic = `/nodes/1/${count++}/text`
      for (let index = 0; index < 3; index++) {
        setting.world.network.publish(topic, setting.payload(), 100_000 + index)
      }
      const channel = await setting.open(topic, node)
      expect(await channel.loadOlder()).to.equal('end')
      expect(channel.messages).to.have.length(3)
      await channel.close()
    }
  },
  loadOlder: (setting, node) => {
    for (let index = 0; index < 1_000; index++) {
      setting.world.network.publish(ROOM, setting.payload(), 30_000_000 + 1_000 * index)
    }
    return inChannel(ROOM, async (channel) => {
      expect(await channel.loadOlder(100)).to.equal('more')
    })(setting, node)
  },
  'send and flush': inChannel(ROOM, async (channel) => {
    await channel.send('hello')
    await channel.flush()
  }),
  synced: inChannel(ROOM, (channel) => channel.synced()),
  'send of the sdk': async (setting) => {
    const node = await startSdk(setting)
    const encoder = node.createEncoder({ contentTopic: ROOM })
    return async () => {
      const { successes } = await node.lightPush.send(encoder, { payload: setting.payload() })
      expect(successes).to.not.deep.equal([])
    }
  },
  'subscribe of the sdk': async (setting) => {
    const node = await startSdk(setting)
    let count = 0
    return async () => {
      const decoder = node.createDecoder({ contentTopic: `/nodes/1/${count++}/text` })
      expect(await node.filter.subscribe(decoder, () => {})).to.equal(true)
    }
  }
} satisfies Record<string, Prepare>

export type CallName = keyof typeof CALLS
