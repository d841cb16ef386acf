import { copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { LightPushClient } from 'waku-light/light-push'
import { toPubsubTopic } from 'waku-light/message'
import { createLightNode } from 'waku-light/node'
import { encodeWakuMessage } from 'waku-light/wire'
import { toArchivedMessage } from '../../service-node/src/archive/archived-message.ts'
import { SqliteArchive } from '../../service-node/src/archive/sqlite-archive.ts'
import {
  createServiceNode,
  type ServiceNode,
  type ServiceNodeOptions
} from '../../service-node/src/index.ts'
import { SlowLink, type SlowLinkOptions } from '../../test/helpers/slow-link.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import { NETWORK, TOPIC, toText } from './chat.ts'

const PUBSUB_TOPIC = toPubsubTopic(TOPIC, NETWORK)
const NO_LIMIT = { count: Infinity, periodMs: 1_000 }
const UNLIMITED = { perService: NO_LIMIT, perAddress: NO_LIMIT }
const BATCH = 1_000
/** How many messages of a burst are published at a time. */
const BURST_WIDTH = 25
/** A client has finished when it has made no request for this long. */
const REST_MS = 5_000

/** Messages that the nodes have from the start, evenly spread over a period. They are numbered from 1. */
export interface History {
  readonly count: number
  /** @default 55 minutes ago */
  readonly fromMsAgo?: number
  /** @default now */
  readonly toMsAgo?: number
}

export interface RoomOptions extends SlowLinkOptions {
  /** With a certificate, the link leads to the nodes' wss addresses. */
  readonly tls?: ServiceNodeOptions['tls']
}

/** One content topic on two service nodes that relay to each other, behind one link. */
export interface Room {
  /** The nodes' addresses at the far end of the link. */
  readonly serviceNodes: readonly string[]
  readonly link: SlowLink
  /** Publishes more messages, not over the link. Returns the number of the last one. */
  publish(count: number, pauseMs?: number): Promise<number>
  /** The kilobytes that have crossed the link in both directions, and the requests that the nodes have answered. */
  traffic(): Promise<{ kB: number; requests: number }>
  /** Waits until the nodes get no more requests. */
  rest(): Promise<void>
}

export async function withRoom<T>(
  history: History,
  use: (room: Room) => Promise<T>,
  { tls, ...linkOptions }: RoomOptions = { kbitPerSecond: Infinity }
): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), 'waku-light-bench-'))
  const link = new SlowLink(linkOptions)
  const nodes: ServiceNode[] = []
  try {
    const databases = [join(folder, 'a.db'), join(folder, 'b.db')] as const
    await fill(databases[0], history)
    copyFileSync(...databases)
    for (const database of databases) {
      nodes.push(await startNode(database, nodes.map(toAddress), tls))
    }
    await waitFor('the nodes relay to each other', () =>
      nodes.every((node) => node.relayPeerCount(PUBSUB_TOPIC) > 0)
    )
    const addresses = nodes.map(tls ? toSecureAddress : toAddress)
    let last = history.count
    return await use({
      serviceNodes: await Promise.all(addresses.map((address) => link.relay(address))),
      link,
      async publish(count, pauseMs = 0) {
        await publish(nodes.map(toAddress), last + 1, count, pauseMs)
        last += count
        return last
      },
      async traffic() {
        return { kB: (link.bytes.up + link.bytes.down) / 1e3, requests: await countRequests(nodes) }
      },
      async rest() {
        for (let before = -1; ; await sleep(REST_MS)) {
          const requests = await countRequests(nodes)
          if (requests === before) {
            return
          }
          before = requests
        }
      }
    })
  } finally {
    await link.close()
    await Promise.all(nodes.map((node) => node.close()))
    rmSync(folder, { recursive: true })
  }
}

function toAddress({ multiaddrs }: ServiceNode): string {
  return multiaddrs.find((address) => !address.includes('/tls/')) ?? ''
}

function toSecureAddress({ multiaddrs }: ServiceNode): string {
  return multiaddrs.find((address) => address.includes('/tls/')) ?? ''
}

function toMessage(number: number): { contentTopic: string; payload: Uint8Array<ArrayBuffer> } {
  return { contentTopic: TOPIC, payload: new TextEncoder().encode(toText(number)) }
}

async function fill(database: string, history: History): Promise<void> {
  const { count, fromMsAgo = 55 * 60_000, toMsAgo = 0 } = history
  const now = BigInt(Date.now()) * 1_000_000n
  const retention = { maxAgeMs: 1e9, maxCount: 1e6 }
  const archive = new SqliteArchive({ database, retention, now: () => now })
  const toArchived = (number: number) => {
    const msAgo = fromMsAgo - ((fromMsAgo - toMsAgo) * number) / count
    const message = { ...toMessage(number), timestamp: now - BigInt(Math.round(msAgo * 1e6)) }
    return toArchivedMessage(PUBSUB_TOPIC, message, encodeWakuMessage(message), now)
  }
  for (let done = 0; done < count; done += BATCH) {
    const length = Math.min(BATCH, count - done)
    await archive.insertAll(Array.from({ length }, (_, index) => toArchived(done + index + 1)))
    await nextTurn() // The nodes of other rooms run in this process too.
  }
  archive.close()
}

function startNode(
  database: string,
  peers: readonly string[],
  tls: RoomOptions['tls']
): Promise<ServiceNode> {
  return createServiceNode({
    clusterId: NETWORK.clusterId,
    shardCount: NETWORK.shards.length,
    database,
    peers,
    resume: false, // so that every request is a client's
    listen: ['/ip4/127.0.0.1/tcp/0/ws'],
    ...(tls && { tls, listen: ['/ip4/127.0.0.1/tcp/0/ws', '/ip4/127.0.0.1/tcp/0/tls/ws'] }),
    admin: { host: '127.0.0.1', port: 0 },
    rateLimits: { lightPush: UNLIMITED, store: UNLIMITED }
  })
}

async function publish(
  serviceNodes: readonly string[],
  first: number,
  count: number,
  pauseMs: number
): Promise<void> {
  const node = await createLightNode({ serviceNodes, network: NETWORK })
  try {
    const lightPush = new LightPushClient(node)
    const push = async (number: number): Promise<void> => {
      const timestamp = BigInt(Date.now()) * 1_000_000n + BigInt(number) // keeps their order
      const { status, hint } = await lightPush.push({ ...toMessage(number), timestamp })
      if (status !== 'published') {
        throw new Error(`message ${number} is ${status}: ${hint}`)
      }
    }
    const numbers = Array.from({ length: count }, (_, index) => first + index)
    while (numbers.length > 0) {
      await Promise.all(numbers.splice(0, pauseMs > 0 ? 1 : BURST_WIDTH).map(push))
      await sleep(pauseMs)
    }
  } finally {
    await node.close()
  }
}

async function countRequests(nodes: readonly ServiceNode[]): Promise<number> {
  const metrics = await Promise.all(
    nodes.map(async ({ adminUrl }) => await (await fetch(new URL('/metrics', adminUrl))).text())
  )
  const counts = metrics.join('\n').match(/(?<=^waku_requests_total\{.*\} )\d+/gm) ?? []
  return counts.reduce((sum, count) => sum + Number(count), 0)
}
