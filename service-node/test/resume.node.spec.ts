import { expect } from 'chai'
import { messageHash, toHex, type WakuMessage } from 'waku-light/message'
import { createLightNode } from 'waku-light/node'
import { StoreClient } from 'waku-light/store'
import {
  encodeWakuMessage,
  encodeWakuMessageKeyValue,
  type StoreQueryRequest
} from 'waku-light/wire'
import { type Logger, type ServiceNode, type ServiceNodeOptions } from 'waku-light-service-node'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { toArchivedMessage } from '../src/archive/archived-message.ts'
import { openArchive } from '../src/archive/open-archive.ts'
import { parseCommand } from '../src/cli/cli-options.ts'
import { MEMORY_RETENTION } from '../src/options.ts'
import { CLUSTER, makeMessage, TOPIC } from './helpers/messages.ts'
import { metric } from './helpers/metric.ts'
import { push } from './helpers/push.ts'
import { Resources } from './helpers/resources.ts'
import { query } from './helpers/store.ts'
import { type StoreAnswer, startStorePeer, toEntry } from './helpers/store-peer.ts'

const HOUR_MS = 3_600_000
const HOUR = BigInt(HOUR_MS) * 1_000_000n

/** Besides these queries, resume compares older ranges by hash. */
const isDownload = ({ includeData, messageHashes }: StoreQueryRequest): boolean =>
  includeData && messageHashes.length === 0

describe('resume', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  /** How far the clocks of the nodes are behind the system clock. */
  let behindMs = 0
  let startMs = 0
  beforeEach(() => {
    behindMs = 0
    startMs = Date.now()
  })
  /** The clock stands still, because nodes do not archive a message that arrives more than 20 s late. */
  const now = (): bigint => BigInt(startMs - behindMs) * 1_000_000n

  const start = (options: ServiceNodeOptions = {}): Promise<ServiceNode> =>
    resources.node({ now, standalone: true, ...options })

  /** Creates the database of a node that went offline `hoursAgo` hours ago with two messages. */
  async function fileOf(hoursAgo: number): Promise<string> {
    const database = `${resources.directory()}/archive.db`
    const { node: peer, address } = await nodeWith([
      [hoursAgo + 0.1, 1],
      [hoursAgo, 1]
    ])
    behindMs = hoursAgo * HOUR_MS
    const node = await start({ database })
    await node.connect(address)
    expect(await node.resumed).to.deep.equal({ status: 'done', added: 2 })
    await node.close()
    await peer.close()
    behindMs = 0
    return database
  }

  /** Starts a node that holds `count` messages from `hoursAgo` hours ago, for each pair. */
  async function nodeWith(counts: readonly (readonly [hoursAgo: number, count: number])[]) {
    const database = `${resources.directory()}/archive.db`
    const archive = await openArchive({ database, retention: MEMORY_RETENTION, now })
    const rows = counts.flatMap(([hoursAgo, count]) => {
      const time = now() - BigInt(Math.round(hoursAgo * HOUR_MS)) * 1_000_000n
      return toMessages(count, time).map((message) =>
        toArchivedMessage(TOPIC, message, encodeWakuMessage(message), time)
      )
    })
    await archive.insertAll(rows)
    await archive.close()
    const node = await start({ database, resume: false })
    return {
      node,
      hashes: rows.map(({ hash }) => toHex(hash)),
      address: node.multiaddrs[0] ?? ''
    }
  }

  /** Pushes messages with the current time to a node. */
  async function pushTo(node: ServiceNode, count: number): Promise<void> {
    const client = await resources.client()
    for (const message of toMessages(count, now())) {
      const { statusCode } = await push(client, node.multiaddrs[0], encodeWakuMessage(message))
      expect(statusCode).to.equal(200)
    }
  }

  it('fetches the messages it missed while it was down, serves them, and does not relay them [SY-1]', async () => {
    const database = await fileOf(4)
    const { node, hashes, address } = await nodeWith([
      [3, 150],
      [1, 101]
    ])
    const peers = ['/ip4/127.0.0.1/tcp/1'] // keeps b from resuming from c
    const b = await start({ database, peers, admin: { port: 0 } })
    const c = await start({ peers: [b.multiaddrs[0] ?? ''] })
    await waitFor('the nodes to be joined', () => b.relayPeerCount(TOPIC) === 1)
    await b.connect(address)
    expect(await b.resumed).to.deep.equal({ status: 'done', added: 251 })
    expect(b.messageCount()).to.equal(253)
    const light = await createLightNode({
      network: { clusterId: CLUSTER, shards: [0] },
      serviceNodes: b.multiaddrs.filter((each) => each.includes('/ws/'))
    })
    resources.add(() => light.close())
    const read: string[] = []
    for await (const message of new StoreClient(light).query({ timeStart: now() - 4n * HOUR })) {
      read.push(toHex(message.messageHash))
    }
    expect(read.slice(-251)).to.deep.equal(hashes)
    expect(await metric(b, 'waku_resume_received_total')).to.equal(251)
    expect(await metric(b, 'waku_resume_total\\{outcome="done"\\}')).to.equal(1)
    expect(await metric(b, 'waku_relay_received_total')).to.equal(0)
    expect(await metric(b, 'waku_relay_published_total')).to.equal(0)
    expect([c.messageCount(), node.messageCount()]).to.deep.equal([0, 251])
  })

  it('adds nothing on a second start', async () => {
    const database = await fileOf(2)
    const { address } = await nodeWith([[1, 30]])
    for (const added of [30, 0]) {
      const node = await start({ database, peers: [address] })
      expect(await node.resumed).to.deep.equal({ status: 'done', added })
      expect(node.messageCount()).to.equal(32)
      await node.close()
    }
  })

  it('fetches nothing older than the window [SY-2]', async () => {
    const database = await fileOf(9)
    const { address } = await nodeWith([
      [7, 5],
      [5, 4],
      [2, 3]
    ])
    const short = await start({ database, peers: [address], resume: { windowMs: 3 * HOUR_MS } })
    expect(await short.resumed).to.deep.equal({ status: 'done', added: 3 })
    await short.close()
    const node = await start({ database: await fileOf(9), peers: [address] })
    expect(await node.resumed).to.deep.equal({ status: 'done', added: 7 })
  })

  it('stores no message that retention would delete', async () => {
    const database = await fileOf(5)
    const { address } = await nodeWith([
      [4, 5],
      [1, 3]
    ])
    const retention = { maxAgeMs: 2 * HOUR_MS }
    const node = await start({ database, peers: [address], retention })
    expect(await node.resumed).to.include({ status: 'done', added: 3 })
  })

  it('sends no queries when it is disabled, or to a stranger if there is no database file', async () => {
    const database = await fileOf(2)
    const peer = await startStorePeer(resources, () => ({}))
    for (const options of [{ database, resume: false }, { resume: undefined }]) {
      const node = await start(options)
      expect(await node.resumed).to.deep.equal({ status: 'off' })
      await peer.dial(node)
      await waitFor('the nodes to be joined', () => node.relayPeerCount(TOPIC) === 1)
      await pushTo(node, 1)
    }
    expect(peer.requests).to.deep.equal([])
    const wrong = await start({ resume: { windowMs: 0 } }).catch((error: unknown) => error)
    expect(wrong).to.include({ code: 'ERR_INVALID_ARGUMENT', parameter: 'resume.windowMs' })
  })

  it('tries another peer when one hangs', async () => {
    const database = await fileOf(2)
    const { hashes, node: honest } = await nodeWith([[1, 12]])
    const hanging = await startStorePeer(resources, () => undefined)
    const node = await start({ database, requestTimeoutMs: 200, admin: { port: 0 } })
    await hanging.dial(node)
    await waitFor('it to be asked', () => hanging.requests.length > 0)
    await honest.connect(node.multiaddrs[0] ?? '')
    expect(await node.resumed).to.include({ status: 'done', added: hashes.length })
  })

  it('keeps the messages fetched so far when it is closed midway, and continues from another peer', async () => {
    const database = await fileOf(3)
    const messages = toMessages(5, now() - 2n * HOUR)
    const first = await startStorePeer(resources, ({ paginationCursor }) =>
      paginationCursor === undefined
        ? { messages: messages.map((each) => toEntry(each)), paginationCursor: hashOf(messages[0]) }
        : undefined
    )
    const before = await start({ database })
    await first.dial(before)
    await waitFor(
      'the second page to be asked for',
      () => first.requests.filter(isDownload).length === 2
    )
    await before.close()
    expect(await before.resumed).to.include({ status: 'ended' })
    expect(before.messageCount()).to.equal(7)
    const { hashes, address } = await nodeWith([[2.5, 3]])
    const after = await start({ database })
    await after.connect(address)
    expect(await after.resumed).to.deep.equal({ status: 'done', added: hashes.length })
  })

  it('stores only the valid messages from a peer that also sends invalid ones', async () => {
    const database = await fileOf(3)
    const time = now() - 2n * HOUR
    const good = makeMessage({ timestamp: time + 9n })
    const [wrong, ephemeral, large, foreign, old] = [
      makeMessage({ timestamp: time }),
      makeMessage({ timestamp: time + 1n, ephemeral: true }),
      makeMessage({ timestamp: time + 2n, payload: new Uint8Array(2_000) }),
      makeMessage({ timestamp: time + 3n }),
      makeMessage({ timestamp: time - 40n * HOUR })
    ]
    const liar = await startStorePeer(resources, () => ({
      messages: [
        toEntry(old),
        toEntry(wrong, TOPIC, new Uint8Array(32)),
        toEntry(ephemeral),
        toEntry(large),
        toEntry(foreign, '/waku/2/rs/42/2'),
        toEntry(good)
      ]
    }))
    const node = await start({
      database,
      shards: [0, 1],
      changeNetwork: true,
      maxMessageBytes: 1_000
    })
    await liar.dial(node)
    expect(await node.resumed).to.include({ status: 'done', added: 1 })
    const client = await resources.client()
    const { hashes } = await query(client, node.multiaddrs[0])
    expect(hashes)
      .to.have.lengthOf(3)
      .and.to.include(toHex(messageHash(TOPIC, good)))
  })

  it('keeps the newest messages when a peer has more than the archive can hold', async () => {
    const database = await fileOf(5)
    const { address, hashes } = await nodeWith([
      [3, 90],
      [2, 40],
      [1, 40]
    ])
    const retention = { maxCount: 50 }
    const node = await start({ database, peers: [address], retention })
    expect(await node.resumed).to.include({ status: 'done' })
    const client = await resources.client()
    const { hashes: oldest } = await query(client, node.multiaddrs[0])
    expect(oldest).to.deep.equal(hashes.slice(-50).slice(0, oldest.length))
    expect(node.messageCount()).to.equal(50)
    await node.close()
    const again = await start({ database, peers: [address], retention })
    expect(await again.resumed).to.deep.equal({ status: 'done', added: 0 })
  })

  it('gives up on a peer that sends more messages than the archive can hold', async () => {
    const database = await fileOf(3)
    const liar = await startStorePeer(resources, endless(10))
    const failed = Promise.withResolvers<number>()
    const logger = toLogger(
      (_level, _data, text) =>
        text.startsWith('could not finish') &&
        failed.resolve(liar.requests.filter(isDownload).length)
    )
    const node = await start({ database, logger, retention: { maxCount: 50 } })
    await liar.dial(node)
    expect(await failed.promise).to.be.within(6, 7)
    expect(node.messageCount()).to.equal(50)
  })

  it('tries another peer when one takes too long [slow]', async () => {
    const database = await fileOf(3)
    const { hashes, node: honest } = await nodeWith([[1, 12]])
    const slow = await startStorePeer(resources, endless(1))
    const node = await start({ database, requestTimeoutMs: 100 })
    await slow.dial(node)
    await waitFor('it to be asked', () => slow.requests.length > 0)
    await honest.connect(node.multiaddrs[0] ?? '')
    expect(await node.resumed).to.include({ status: 'done' })
    expect(node.messageCount()).to.be.above(2 + hashes.length)
  })

  it('trusts only its configured peers', async () => {
    const database = await fileOf(2)
    const { hashes, address } = await nodeWith([[1, 4]])
    const uninvited = await startStorePeer(resources, () => ({}))
    const node = await start({ database, peers: ['/ip4/127.0.0.1/tcp/1'] })
    await uninvited.dial(node)
    await waitFor('it to be joined', () => node.relayPeerCount(TOPIC) === 1)
    await node.connect(address)
    expect(await node.resumed).to.include({ status: 'done', added: hashes.length })
    expect(uninvited.requests).to.deep.equal([])
  })

  it('resumes again after losing every configured peer', async () => {
    const [first, second] = [await start(), await start()]
    const node = await start({ resume: true, peers: [first.multiaddrs[0] ?? ''] })
    expect(await node.resumed).to.deep.equal({ status: 'done', added: 0 })
    const uninvited = await startStorePeer(resources, () => ({}))
    await uninvited.dial(node)
    await waitFor('it to be joined', () => node.relayPeerCount(TOPIC) === 2)
    await first.close()
    await waitFor('the peer to be lost', () => node.relayPeerCount(TOPIC) === 1)
    await pushTo(second, 30)
    await node.connect(second.multiaddrs[0] ?? '')
    await waitFor('the missed messages', () => node.messageCount() === 30)
    expect(uninvited.requests).to.deep.equal([])
  })

  it('downloads only the time since the last resume, plus a minute of overlap', async () => {
    const database = await fileOf(3)
    const asked = await startStorePeer(resources, () => ({}))
    const node = await start({ database })
    await asked.dial(node)
    expect(await node.resumed).to.deep.equal({ status: 'done', added: 0 })
    const ageMs = Number((now() - (asked.requests.find(isDownload)?.timeStart ?? 0n)) / 1_000_000n)
    expect(ageMs).to.be.within(3 * HOUR_MS, 3.05 * HOUR_MS)
  })

  it('ends when the node closes before it has a peer', async () => {
    const node = await start({ database: await fileOf(1) })
    await node.close()
    expect(await node.resumed)
      .to.include({ status: 'ended' })
      .and.to.have.nested.property('reason.code', 'ERR_CLOSED')
  })

  it('waits while the disk is full, then continues', async () => {
    const database = await fileOf(3)
    const { address } = await nodeWith([[1, 150]])
    const failed = Promise.withResolvers<void>()
    const logger = toLogger((level) => level === 'warn' && failed.resolve())
    const node = await start({ database, logger })
    node.limitArchivePages(1)
    await node.connect(address)
    await failed.promise
    expect(node.messageCount()).to.equal(2)
    node.limitArchivePages(1_000_000)
    expect(await node.resumed).to.include({ status: 'done' })
    expect(node.messageCount()).to.equal(152)
  })

  it('is configured with --resume-hours', () => {
    const optionOf = (...args: string[]) => {
      const command = parseCommand(args)
      return command.kind === 'run' ? command.options.resume : undefined
    }
    expect(optionOf()).to.equal(undefined)
    expect(optionOf('--resume-hours', '0')).to.equal(false)
    expect(optionOf('--resume-hours', '2')).to.deep.equal({ windowMs: 2 * HOUR_MS })
  })
})

function toMessages(count: number, time: bigint): WakuMessage[] {
  return Array.from({ length: count }, (_, index) =>
    makeMessage({ timestamp: time + BigInt(index) })
  )
}

/** Answers like a store whose history never ends. */
function endless(pageSize: number): () => StoreAnswer {
  let time = BigInt(Date.now()) * 1_000_000n - 2n * HOUR
  return () => {
    time -= BigInt(pageSize)
    const messages = toMessages(pageSize, time)
    return {
      messages: messages.map((message) => toEntry(message)),
      paginationCursor: hashOf(messages[0])
    }
  }
}

function hashOf(message: WakuMessage | undefined): Uint8Array<ArrayBuffer> | undefined {
  return message && messageHash(TOPIC, message)
}

function toLogger(log: (level: keyof Logger, data: object, text: string) => unknown): Logger {
  const at = (level: keyof Logger) => (data: object, text: string) => {
    log(level, data, text)
  }
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
}

describe('resume of a service node', () => {
  const resources = new Resources()
  afterEach(() => resources.release())
  const start = (options: ServiceNodeOptions = {}): Promise<ServiceNode> =>
    resources.node({ standalone: true, ...options })

  it('queries a peer that was already connected when connect() was called for it', async () => {
    const database = `${resources.directory()}/archive.db`
    const peer = await start()
    const node = await start({ database, peers: ['/ip4/127.0.0.1/tcp/1'] })
    await peer.connect(node.multiaddrs[0] ?? '')
    await waitFor('the nodes to be joined', () => node.relayPeerCount(TOPIC) === 1)
    await node.connect(peer.multiaddrs[0] ?? '')
    expect(await node.resumed).to.include({ status: 'done' })
  })
})

describe('resume of a connected service node', () => {
  const resources = new Resources()
  afterEach(() => resources.release())

  it('fetches a message that relay lost, and queries only its own shard', async () => {
    const time = BigInt(Date.now()) * 1_000_000n - HOUR
    const messages = [time, time + HOUR / 2n].map((timestamp) => makeMessage({ timestamp }))
    const peer = await startStorePeer(resources, ({ includeData, messageHashes }) => {
      const wanted = messageHashes.length > 0 ? messages.slice(-1) : messages
      return {
        messages: wanted.map((message) =>
          includeData
            ? toEntry(message)
            : encodeWakuMessageKeyValue({ messageHash: messageHash(TOPIC, message) })
        )
      }
    })
    const node = await resources.node({ resume: { intervalMs: 20 } })
    await peer.dial(node)
    expect(await node.resumed).to.deep.equal({ status: 'done', added: 2 })
    messages.push(makeMessage({ timestamp: time + HOUR / 2n + 1n }))
    await waitFor('the lost message', () => node.messageCount() === 3)
    expect(peer.requests.some(({ includeData }) => !includeData)).to.equal(true)
    for (const { pubsubTopic, messageHashes } of peer.requests) {
      expect(pubsubTopic).to.equal(messageHashes.length > 0 ? undefined : TOPIC)
    }
  })
})
