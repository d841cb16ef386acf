import { createHash } from 'node:crypto'
import { LightPushClient } from 'waku-light/light-push'
import { messageHash, toHex, toPubsubTopic, type WakuMessage } from 'waku-light/message'
import type { LightNode } from 'waku-light/node'
import { STORE_BETA4, StoreClient } from 'waku-light/store'
import { CLUSTER } from '../../service-node/test/helpers/messages.ts'
import type { Random } from '../fuzz/random.ts'
import { HOSTS, type HostName } from '../helpers/hosts.ts'
import { readerOf, scriptStore } from '../helpers/scripted-clients.ts'
import type { CallMonitor } from './call-monitor.ts'
import { type Fleet, SHARDS } from './fleet.ts'
import type { Results } from './results.ts'

/** Content topics on two shards. */
export const TOPICS: readonly string[] = [
  '/chaos/1/a/proto',
  '/chaos/1/b/proto',
  '/storm/1/a/proto',
  '/gale/1/a/proto',
  '/squall/1/a/proto'
]

/** Timeout of one attempt at one node, in milliseconds. */
const ATTEMPT_MS = 400

/** Everything that the clients of one run share. */
export interface World {
  readonly fleet: Fleet
  readonly results: Results
  readonly monitor: CallMonitor
}

/** A light node with its clients. */
export interface ChaosClient {
  readonly name: string
  readonly node: LightNode
  readonly lightPush: LightPushClient
  readonly store: StoreClient
  /** Creates a push client that confirms messages at one store node only. */
  withStoreAt(peerId: string): LightPushClient
  /** Whether it reads history with store 2.0.0-beta4. */
  readonly isLegacy: boolean
}

/** Creates a light node that knows all service nodes by the addresses of their proxies. */
export async function createClient(
  name: string,
  host: HostName,
  random: Random,
  fleet: Fleet
): Promise<ChaosClient> {
  const isLegacy = random.chance(0.15)
  const node = await HOSTS[host]({
    serviceNodes: shuffle(random, fleet.addresses),
    ...(random.chance(0.7) && { network: { clusterId: CLUSTER, shards: SHARDS } }),
    optimisticNegotiation: random.chance(0.8),
    dialTimeoutMs: 300 + random.int(700),
    metadataTimeoutMs: 500,
    pingIntervalMs: random.pick([300, 30_000])
  })
  const store = new StoreClient(node, {
    requestTimeoutMs: ATTEMPT_MS,
    ...(isLegacy && { protocols: [STORE_BETA4] })
  })
  const init = { attemptTimeoutMs: ATTEMPT_MS, minBackoffMs: 30, maxBackoffMs: 200 }
  return {
    name,
    node,
    lightPush: new LightPushClient(node, { ...init, store }),
    store,
    isLegacy,
    withStoreAt: (peerId) =>
      new LightPushClient(node, {
        ...init,
        store: scriptStore({
          has: (hashes, options) => readerOf(store).has(hashes, { ...options, peerId })
        })
      })
  }
}

/** Makes a message with unique content, which includes its name. */
export function makeMessage(random: Random, name: string): Omit<WakuMessage, 'timestamp'> {
  const filler = random.bytes(random.chance(0.1) ? random.int(20_000) : random.int(300))
  const text = new TextEncoder().encode(`${name} `)
  const payload = new Uint8Array(text.length + filler.length)
  payload.set(text)
  payload.set(filler, text.length)
  return {
    payload,
    contentTopic: random.pick(TOPICS),
    ...(random.chance(0.2) && { meta: random.bytes(random.int(65)) }),
    ...(random.chance(0.2) && { version: random.int(3) })
  }
}

/** Records a message just before it is sent, when its timestamp is known; returns its hash. */
export function recordMessage(results: Results, name: string, message: WakuMessage): string {
  const { contentTopic, payload, timestamp = 0n, ephemeral: isEphemeral = false } = message
  const pubsubTopic = toPubsubTopic(contentTopic, { clusterId: CLUSTER, shards: SHARDS })
  const hash = toHex(messageHash(pubsubTopic, message))
  const digest = createHash('sha256').update(contentTopic).update(payload).digest('hex')
  results.messages.set(hash, { name, contentTopic, timestamp, digest, isEphemeral })
  return hash
}

export function shuffle<T>(random: Random, items: readonly T[]): T[] {
  return items
    .map((item) => ({ item, place: random.next() }))
    .sort((a, b) => a.place - b.place)
    .map(({ item }) => item)
}
