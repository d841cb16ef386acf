import { lpStream } from '@libp2p/utils'
import { expect } from 'chai'
import { createMemoryArchive } from 'waku-light/archive'
import { messageHash } from 'waku-light/message'
import { createLightNode, type LightNode } from 'waku-light/node'
import { StoreClient } from 'waku-light/store'
import {
  createSync,
  type Sync,
  type SyncArchive,
  type SyncOptions,
  type SyncProgress
} from 'waku-light/sync'
import { decodeSyncPayload, encodeSyncPayload, RECONCILIATION_PROTOCOL } from 'waku-light/wire'
import type { ServiceNode, ServiceNodeOptions } from 'waku-light-service-node'
import { isLong } from '../../test/helpers/property.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { toArchivedMessage } from '../src/archive/archived-message.ts'
import { SqliteArchive } from '../src/archive/sqlite-archive.ts'
import { parseCommand } from '../src/cli/cli-options.ts'
import { UsageError } from '../src/cli/flags.ts'
import { MEMORY_RETENTION } from '../src/options.ts'
import { recordLog } from './helpers/log.ts'
import { CLUSTER, encodeMessage, makeMessage, TOPIC } from './helpers/messages.ts'
import { metric } from './helpers/metric.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'

const MINUTE = 60_000_000_000n

/** Makes unique messages that are `minutesAgo` minutes old, in the form that an archive stores. */
function makeStored(count: number, minutesAgo = 10n) {
  const start = BigInt(Date.now()) * 1_000_000n - minutesAgo * MINUTE
  return Array.from({ length: count }, (_, index) => {
    const message = makeMessage({ timestamp: start + BigInt(index) * 1_000_000n })
    return { ...message, pubsubTopic: TOPIC, messageHash: messageHash(TOPIC, message) }
  })
}

const ARCHIVE = { retention: MEMORY_RETENTION, now: () => 0n }

describe('sync', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  /** Starts a node and pushes messages to it. Its clock follows their timestamps, so that it archives them. */
  async function nodeWith(
    messages: ReturnType<typeof makeStored>,
    options: ServiceNodeOptions = {}
  ): Promise<ServiceNode> {
    let now: bigint | undefined = messages[0]?.timestamp
    const node = await resources.node({
      standalone: true,
      sync: { intervalMs: 3_600_000 },
      now: () => now ?? BigInt(Date.now()) * 1_000_000n,
      ...options
    })
    const client = await resources.client()
    for (const message of messages) {
      now = message.timestamp
      const { statusCode } = await push(client, node.multiaddrs[0], encodeMessage(message))
      expect(statusCode).to.equal(200)
    }
    await client.stop()
    now = undefined
    return node
  }

  async function lightNode(...nodes: ServiceNode[]): Promise<LightNode> {
    const light = await createLightNode({
      network: { clusterId: CLUSTER, shards: [0] },
      serviceNodes: nodes.map(
        ({ multiaddrs }) => multiaddrs.find((address) => address.includes('/ws')) ?? ''
      )
    })
    resources.add(() => light.close())
    return light
  }

  async function sync(
    node: LightNode,
    archive: SyncArchive,
    options: SyncOptions = {},
    withStore = true
  ): Promise<Sync> {
    const store = withStore ? new StoreClient(node) : undefined
    const running = await createSync(
      { node, archive, store },
      { contentTopics: 'all', automatic: false, platform: { locks: undefined }, ...options }
    )
    resources.add(() => running.close())
    return running
  }

  it('exchanges the differences between a light node and a service node in one session', async () => {
    const [shared, theirs, ours] = [makeStored(30), makeStored(5, 9n), makeStored(4, 8n)]
    const node = await nodeWith([...shared, ...theirs])
    const light = await lightNode(node)
    const archive = createMemoryArchive()
    await archive.putMany([...shared, ...ours])
    const running = await sync(light, archive)
    expect(running.indexSize).to.equal(34)
    const result = await running.syncNow()
    expect(result).to.deep.include({
      peerId: node.peerId,
      role: 'initiator',
      outcome: 'reconciled',
      received: 5,
      sent: 4,
      missing: 0,
      unsent: 0
    })
    await waitFor('the node to have all', () => node.messageCount() === 39)
    expect(await archive.count()).to.equal(39)
    expect(running.indexSize).to.equal(39)
    const again = await running.syncNow({ peer: node.peerId })
    expect(again).to.deep.include({ outcome: 'in-sync', rounds: 1, received: 0, sent: 0 })
    expect(again.sentBytes).to.be.lessThan(100)
  })

  it('answers a session that starts as soon as the last one has its messages', async () => {
    const node = await nodeWith(makeStored(5))
    const running = await sync(await lightNode(node), createMemoryArchive())
    const types: string[] = []
    running.onEvent(({ type }) => types.push(type))
    expect(await running.syncNow()).to.include({ received: 5 })
    expect(await running.syncNow()).to.include({ outcome: 'in-sync' })
    expect(types, 'released clients do not try again').not.to.include('sync:failed')
  })

  it('syncs as soon as it connects [slow]', async () => {
    const node = await nodeWith(makeStored(3))
    const light = await lightNode(node)
    const archive = createMemoryArchive()
    await sync(light, archive, { automatic: true, intervalMs: 3_600_000 })
    await waitFor('the messages', async () => (await archive.count()) === 3)
  })

  it('tries another node if one does not support sync [slow]', async () => {
    const messages = makeStored(3)
    const [plain, syncing] = [await resources.node(), await nodeWith(messages)]
    const light = await lightNode(plain, syncing)
    const archive = createMemoryArchive()
    const running = await sync(light, archive)
    const { peerId, received } = await running.syncNow()
    expect({ peerId, received }).to.deep.equal({ peerId: syncing.peerId, received: 3 })
  })

  it('fetches messages from the store when they are too large to transfer [slow]', async () => {
    // The message fits the limit only without the overhead of a transfer.
    const [large] = makeStored(1)
    const payload = new Uint8Array(153_560)
    const message = { ...large!, payload }
    const stored = { ...message, messageHash: messageHash(TOPIC, message) }
    const node = await nodeWith([stored], { maxMessageBytes: 200_000 })
    const light = await lightNode(node)
    const archive = createMemoryArchive()
    const running = await sync(light, archive)
    const result = await running.syncNow()
    expect(result).to.deep.include({ outcome: 'reconciled', received: 1, missing: 0 })
  })

  it('without a store client, reports messages that are too large to transfer as missing [slow]', async () => {
    const [large] = makeStored(1)
    const message = { ...large!, payload: new Uint8Array(153_560) }
    const stored = { ...message, messageHash: messageHash(TOPIC, message) }
    const node = await nodeWith([stored], { maxMessageBytes: 200_000 })
    const light = await lightNode(node)
    const archive = createMemoryArchive()
    const running = await sync(light, archive, {}, false)
    expect(await running.syncNow()).to.deep.include({ outcome: 'partial', missing: 1 })
  })

  it('exchanges the differences between two service nodes after they reconnect [slow]', async () => {
    const [shared, first, second] = [makeStored(10), makeStored(20, 9n), makeStored(30, 8n)]
    const a = await nodeWith([...shared, ...first], { admin: { port: 0 } })
    const b = await nodeWith([...shared, ...second])
    expect([a.messageCount(), b.messageCount()]).to.deep.equal([30, 40])
    await a.connect(b.multiaddrs[0] ?? '')
    await waitFor('both to have all', () => a.messageCount() === 60 && b.messageCount() === 60)
    await waitFor('the metrics', async () => {
      const labels = '\\{role="initiator",outcome="reconciled"\\}'
      return (await metric(a, `waku_sync_sessions_total${labels}`)) === 1
    })
    expect(await metric(a, 'waku_sync_received_total')).to.equal(30)
  })

  it('exchanges messages that are too large to transfer between two service nodes [SY-5] [slow]', async () => {
    const [large] = makeStored(1)
    const message = { ...large!, payload: new Uint8Array(153_560) }
    const stored = { ...message, messageHash: messageHash(TOPIC, message) }
    const limit = { maxMessageBytes: 200_000 }
    const [a, b] = [await nodeWith([stored], limit), await nodeWith(makeStored(1, 8n), limit)]
    await a.connect(b.multiaddrs[0] ?? '')
    await waitFor('both to have both', () => a.messageCount() === 2 && b.messageCount() === 2)
  })

  it('indexes the messages in the database on startup', async () => {
    const database = `${resources.directory()}/archive.db`
    const messages = makeStored(2_500)
    const before = await nodeWith(messages.slice(0, 5), { database })
    await before.close()
    const after = await resources.node({ database, sync: true })
    const light = await lightNode(after)
    const archive = createMemoryArchive()
    const running = await sync(light, archive)
    expect(await running.syncNow()).to.deep.include({ outcome: 'reconciled', received: 5 })
  })

  it('reports a mismatch when the nodes share no topic', async () => {
    const node = await nodeWith(makeStored(3))
    const light = await lightNode(node)
    const archive = createMemoryArchive()
    const running = await sync(light, archive, { pubsubTopics: ['/waku/2/rs/42/7'] })
    expect(await running.syncNow()).to.deep.include({ outcome: 'mismatch', received: 0, rounds: 1 })
  })

  it('syncs a period that the index does not cover', async () => {
    const node = await nodeWith(makeStored(3, 200n))
    const light = await lightNode(node)
    const archive = createMemoryArchive()
    const running = await sync(light, archive)
    expect(await running.syncNow()).to.deep.include({ outcome: 'in-sync' })
    const from = new Date(Date.now() - 5 * 3_600_000)
    const progress: SyncProgress['type'][] = []
    const result = await running.syncNow({ from, onProgress: ({ type }) => progress.push(type) })
    expect(result).to.deep.include({ outcome: 'reconciled', received: 3 })
    expect(progress).to.include.members(['sync:start', 'sync:round', 'sync:received', 'sync:end'])
  })

  it('starts and answers sessions with a light node that serves sync [slow]', async () => {
    const [theirs, ours] = [makeStored(3), makeStored(4, 9n)]
    const node = await nodeWith(theirs, { sync: { intervalMs: 20 } })
    const light = await lightNode(node)
    const archive = createMemoryArchive()
    await archive.putMany(ours)
    const running = await sync(light, archive, { serve: true })
    const answered = Promise.withResolvers<void>()
    running.onEvent(({ type, detail }) => {
      if (type === 'sync:end' && detail.role === 'responder' && detail.sent === 4) {
        answered.resolve()
      }
    })
    // A peer announces its protocols once per connection. Reconnect in case it did so before it served sync.
    const store = new StoreClient(light)
    await store.has([ours[0]?.messageHash ?? new Uint8Array(32)])
    await Promise.all(light.streamHost.getConnections().map((connection) => connection.close()))
    await store.has([ours[0]?.messageHash ?? new Uint8Array(32)])
    await answered.promise
    await waitFor('both to have all', async () => {
      return node.messageCount() === 7 && (await archive.count()) === 7
    })
  })

  it('exchanges the differences between two restarted nodes [slow]', async () => {
    const directory = resources.directory()
    const files = [`${directory}/a.db`, `${directory}/b.db`]
    for (const [index, database] of files.entries()) {
      const before = await nodeWith(makeStored(20 + index, 9n), { database })
      await before.close()
    }
    const [a, b] = [
      await resources.node({ database: files[0], sync: true }),
      await resources.node({ database: files[1], sync: true })
    ]
    await b.connect(a.multiaddrs[0] ?? '')
    await waitFor('both to have all', () => a.messageCount() === 41 && b.messageCount() === 41)
  })

  it('transfers hundreds of messages each way [long]', async () => {
    const count = isLong ? 1_000 : 200
    const [theirs, ours] = [makeStored(count), makeStored(count, 20n)]
    const database = `${resources.directory()}/archive.db`
    const archive = new SqliteArchive({ database, ...ARCHIVE })
    await Promise.all(
      theirs.map((message) =>
        archive.insert(toArchivedMessage(TOPIC, message, encodeMessage(message), 0n))
      )
    )
    archive.close()
    const node = await resources.node({ database, sync: true })
    const local = createMemoryArchive()
    await local.putMany(ours)
    const running = await sync(await lightNode(node), local)
    const result = await running.syncNow()
    expect(result).to.deep.include({ outcome: 'reconciled', received: count, sent: count })
    await waitFor('the node to have all', () => node.messageCount() === 2 * count)
  })

  it('is off by default, and throws for invalid options', async () => {
    const node = await resources.node()
    const light = await lightNode(node)
    const running = await sync(light, createMemoryArchive())
    const error = await running.syncNow().catch((caught: unknown) => caught)
    expect(error).to.have.property('code', 'ERR_NO_USABLE_PEER')
    expect(error).to.have.nested.property('failures[0].error.code', 'ERR_UNSUPPORTED')
    const wrong = await resources
      .node({ sync: { intervalMs: 0 } })
      .catch((caught: unknown) => caught)
    expect(wrong).to.include({ code: 'ERR_INVALID_ARGUMENT', parameter: 'sync.intervalMs' })
  })

  it('warns once if sync with a peer keeps failing, and again after a session has succeeded [slow]', async () => {
    const { logger, lines } = recordLog()
    const warnings: object[] = []
    logger.warn = (data, message) => warnings.push({ ...data, message })
    const node = await resources.node({ sync: { intervalMs: 20 }, logger })
    const peer = await resources.client({ clusterId: CLUSTER, listen: ['/ip4/127.0.0.1/tcp/0'] })
    let isBroken = true
    await peer.libp2p.handle(RECONCILIATION_PROTOCOL, async (stream) => {
      const frames = lpStream(stream)
      const payload = decodeSyncPayload((await frames.read()).subarray())
      if (isBroken || typeof payload === 'string' || payload.scope.layout !== 'topics') {
        throw new Error('unreadable')
      }
      await frames.write(encodeSyncPayload('no-ranges'))
      await stream.close()
    })
    const count = (text: string) => lines.filter((line) => line.includes(text)).length
    await node.connect(String(peer.libp2p.getMultiaddrs()[0]))
    await waitFor('four failures', () => count('sync failed') >= 4)
    isBroken = false
    await waitFor('a session', () => count('synced') > 0)
    isBroken = true
    const failures = count('sync failed')
    await waitFor('more failures', () => count('sync failed') >= failures + 7)
    await node.close() // writes the lines that it holds back for a minute
    expect(warnings).to.have.length(2)
    for (const warning of warnings) {
      expect(warning).to.deep.equal({
        message: 'sync keeps failing',
        peerId: peer.libp2p.peerId.toString(),
        reason: 'the peer did not respond to the sync request',
        count: 1
      })
    }
  })

  it('is configured with --sync, --sync-interval and --sync-range', () => {
    expect(parseCommand(['--sync']))
      .to.have.nested.property('options.sync')
      .that.deep.equals({})
    expect(parseCommand(['--sync', '--sync-interval', '60', '--sync-range', '7200']))
      .to.have.nested.property('options.sync')
      .that.deep.equals({ intervalMs: 60_000, rangeMs: 7_200_000 })
    expect(parseCommand([])).to.have.nested.property('options.sync', undefined)
    expect(() => parseCommand(['--sync-range', '7200'])).to.throw(UsageError)
  })
})
