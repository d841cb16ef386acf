// Runs in a page of bench/lib/channel-costs.ts.
import { createIndexedDbArchive } from 'waku-light/archive'
import { type Channel, type ChannelOptions, json, openChannel } from 'waku-light/channel'
import { createKeyPair, encrypted } from 'waku-light/encryption'
import { createLightNode, type LightNode } from 'waku-light/node'
import { STORE_QUERY_3_PROTOCOL } from 'waku-light/wire'

const STORAGE = 'bench'

export const counts = { requests: 0, bytes: 0, reads: 0, longestTaskMs: 0 }
export const channels: Channel<unknown>[] = []

export type PageOptions = Pick<ChannelOptions<unknown>, 'maxMessages' | 'pageSize'> & {
  /** Encrypts with a key that repeats this byte, and signs. */
  readonly keyByte?: number
  readonly isOffline?: boolean
}

// Counts the messages that IndexedDB returns. A record of the archive has several.
for (const { prototype } of [IDBObjectStore, IDBIndex]) {
  for (const name of ['get', 'getAll']) {
    const read = Reflect.get(prototype, name) as (...given: unknown[]) => IDBRequest<unknown>
    Reflect.set(prototype, name, function (this: unknown, ...given: unknown[]) {
      const request = read.apply(this, given)
      request.addEventListener('success', () => {
        for (const record of [request.result].flat()) {
          counts.reads += (record as { contents?: unknown[] } | undefined)?.contents?.length ?? 0
        }
      })
      return request
    })
  }
}

new PerformanceObserver((list) => {
  const times = list.getEntries().map(({ duration }) => duration)
  counts.longestTaskMs = Math.max(counts.longestTaskMs, ...times)
}).observe({ type: 'longtask' })

async function connect(address: string): Promise<LightNode> {
  const node = await createLightNode({ serviceNodes: [address] })
  const { servicePeers } = node
  const send = servicePeers.request.bind(servicePeers)
  servicePeers.request = async (peer, request, signal) => {
    const response = await send(peer, request, signal)
    if (request.protocols.includes(STORE_QUERY_3_PROTOCOL)) {
      counts.requests++
      counts.bytes += response.bytes.length
    }
    return response
  }
  return node
}

/** Opens channels, and returns how many milliseconds that took. */
export async function open(
  address: string,
  topics: readonly string[],
  { keyByte, isOffline, ...options }: PageOptions
): Promise<number> {
  const key = new Uint8Array(32).fill(keyByte ?? 0)
  const codec = keyByte
    ? encrypted(json(), { key, signingKey: createKeyPair().privateKey })
    : json()
  const startMs = performance.now()
  const opened = topics.map((topic) =>
    openChannel(topic, {
      ...options,
      codec,
      storage: STORAGE,
      connect: () => (isOffline ? new Promise(() => {}) : connect(address))
    })
  )
  channels.push(...(await Promise.all(opened)))
  return performance.now() - startMs
}

export async function countArchived(): Promise<number> {
  const archive = await createIndexedDbArchive(STORAGE)
  return await archive.count().finally(() => archive.close())
}
