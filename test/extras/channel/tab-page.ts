import { type Channel, openChannel, text } from 'waku-light/channel'
import { createLightNode } from 'waku-light/node'

export { deleteConsumer, deleteStorage, forgetTopic, listTopics } from 'waku-light/channel'
export { loadKeyPair } from 'waku-light/encryption'
export { dumpDatabases } from '../../releases/indexed-db-dump.ts'

/** The channels of this tab, in the order of opening. */
export const channels: Channel<string>[] = []
let connects = 0
/** What the consumer has handled in this tab. */
export const handled: string[] = []

export async function open(topic: string, serviceNodes: readonly string[]): Promise<void> {
  const connect = async () => {
    connects++
    return await createLightNode({ serviceNodes })
  }
  channels.push(await openChannel(topic, { codec: text(), storage: 'chat', connect }))
}

export function consume(): void {
  channels[0]
    ?.consume('bot', ({ data }) => handled.push(data))
    .catch(({ message }) => handled.push(message))
}

export interface Look {
  readonly texts: readonly (string | undefined)[]
  readonly connects: number
  readonly connection: string
  readonly error: string | undefined
}

/** Describes the first channel. */
export function look(): Look {
  const { messages, status } = channels[0] as Channel<string>
  const texts = messages.map(({ data }) => data.split(':')[0])
  return { texts, connects, connection: status.connection, error: status.error?.name }
}

/** Lets no timer fire sooner than after some time. */
export function throttleTimers(minMs: number): void {
  const original = setTimeout
  Object.assign(globalThis, {
    setTimeout: (callback: () => void, ms = 0) => original(callback, Math.max(ms, minMs))
  })
}

/** Uses up the quota, until not even a small record fits. */
export async function fillQuota(): Promise<void> {
  const request = indexedDB.open('filler')
  request.onupgradeneeded = () => request.result.createObjectStore('all', { autoIncrement: true })
  await new Promise((resolve) => request.addEventListener('success', resolve))
  const add = (bytes: number): Promise<boolean> =>
    new Promise((resolve) => {
      const transaction = request.result.transaction('all', 'readwrite')
      transaction.objectStore('all').add(crypto.getRandomValues(new Uint8Array(bytes)))
      transaction.oncomplete = () => resolve(true)
      transaction.onabort = () => resolve(false)
    })
  for (const bytes of [40_000, 4_000, 200]) {
    while (await add(bytes)) {}
  }
  request.result.close()
}

/** Uses the database without a pause until the tab is frozen, so that this happens during a transaction. */
export async function keepReading(): Promise<void> {
  const frozen = new AbortController()
  document.addEventListener('freeze', () => frozen.abort())
  while (!frozen.signal.aborted) {
    await channels[0]?.flush()
  }
}
