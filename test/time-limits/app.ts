import { createMemoryArchive } from 'waku-light/archive'
import { bytes, openChannel } from 'waku-light/channel'
import { downloadFile, uploadFile } from 'waku-light/files'
import { FilterClient } from 'waku-light/filter'
import { LightPushClient } from 'waku-light/light-push'
import type { LightNode } from 'waku-light/node'
import { createOutbox, isFinished, memoryStorage } from 'waku-light/outbox'
import { follow, StoreClient } from 'waku-light/store'
import { createSync } from 'waku-light/sync'
import { collect, unlessUnsent } from '../helpers/collect.ts'
import { type Network, TAG_BYTES } from './network.ts'
import { CALLS, OK, toOutcome, toPushOutcome } from './outcomes.ts'
import type { Call, Outcome } from './records.ts'
import type { Action } from './scenario.ts'

/** Older than any error of the clock. */
const HISTORY_AGE_MS = 7_200_000

/** A file that the nodes have. */
export interface StoredFile {
  readonly app: string
  readonly reference: string
}

/** Something that stays open, and has to work again after the faults. */
export interface Watched {
  readonly name: string
  /** May start something that makes a later check succeed. */
  works(): boolean
}

/** Uses a light node as an app would, with default limits, and records how each call ends. */
export class App {
  readonly calls: Call[] = []
  readonly watched: Watched[] = []
  readonly #node: LightNode
  readonly #network: Network
  readonly #files: StoredFile[]
  readonly #clients: { readonly lightPush: LightPushClient; readonly store: StoreClient }
  readonly #opened: { close(): Promise<void> }[] = []
  #apps = 0
  #hasSync = false

  constructor(node: LightNode, network: Network, files: readonly StoredFile[]) {
    this.#node = node
    this.#network = network
    this.#files = [...files]
    this.#clients = { lightPush: new LightPushClient(node), store: new StoreClient(node) }
  }

  /** Resolves when the calls of the action have ended. */
  async act(action: Action): Promise<unknown> {
    switch (action.kind) {
      case 'push':
        return await this.#push(action)
      case 'subscribe':
        return await this.#subscribe(action.sizes)
      case 'upload':
        return await Promise.all(action.sizes.map((size) => this.#upload(size)))
      case 'download':
        return await Promise.all(
          this.#files.splice(0, action.count).map((one) => this.#download(one))
        )
      case 'outbox':
        return await this.#enqueue(action.sizes)
      case 'channel':
        return await this.#chat(action.sizes)
      case 'sync':
        // A light node can have only one sync.
        return await (this.#hasSync ? this.#read('lookup', action.sizes) : this.#sync(action.sizes))
      default:
        return await this.#read(action.kind, action.sizes)
    }
  }

  /** Makes calls that mostly wait for something other than a node: a quota, a prover, the next look-up and the next poll. */
  async wait(): Promise<void> {
    const calls: Promise<void>[] = []
    const { store } = this.#clients
    const waitUntilMs = Date.now() + 25_000
    const proof = (): Promise<Uint8Array> => new Promise(() => undefined)
    const noQuota = Object.assign(() => proof(), { prepare: async () => ({ waitUntilMs }) })
    for (const options of [{ proof: noQuota }, { proof }, { confirm: 'stored' }] as const) {
      const app = this.#nextApp()
      const client = new LightPushClient(this.#node, { store, minBackoffMs: 8_000 })
      const message = { contentTopic: topicOf(app), payload: createPayload(app, 50) }
      calls.push(
        this.#call('push', app, async () => toPushOutcome(await client.push(message, options)))
      )
    }
    const app = this.#nextApp()
    const news = follow(store, { contentTopics: [topicOf(app)] }, { intervalMs: 60_000 })
    await Promise.all([...calls, this.#call('query', app, () => news.next().then(() => OK))])
  }

  async close(): Promise<void> {
    await Promise.all(this.#opened.map((one) => one.close().catch(unlessUnsent)))
    await this.#node.close()
  }

  async #push({ sizes, hasOwnClients, isRepeated }: Action & { kind: 'push' }): Promise<void> {
    const burst = this.calls.length
    const app = this.#nextApp()
    await Promise.all(
      sizes.map(async (size, index) => {
        const tag = `${app}.${isRepeated ? 'same' : index}`
        const client = hasOwnClients ? new LightPushClient(this.#node) : this.#clients.lightPush
        const message = { contentTopic: topicOf(app), payload: createPayload(tag, size) }
        const attemptsAtMs: number[] = []
        const onProgress = ({ type }: { type: string }): void => {
          if (type === 'light-push:attempt') {
            attemptsAtMs.push(performance.now())
          }
        }
        const push = async (): Promise<Outcome> =>
          toPushOutcome(await client.push(message, { onProgress }))
        await this.#call('push', app, push, { tag, bytes: size, burst, attemptsAtMs })
      })
    )
  }

  async #read(name: 'query' | 'last' | 'has' | 'lookup', sizes: number[]): Promise<void> {
    const { store } = this.#clients
    const app = this.#nextApp()
    const criteria = { contentTopics: [topicOf(app)] }
    const hashes = this.#addHistory(app, sizes)
    const read = {
      query: () => collect(store.query(criteria)),
      last: () => store.last(criteria, sizes.length),
      has: async () => (await store.has(hashes)).filter(Boolean),
      lookup: () => collect(store.lookup(hashes))
    }[name]
    await this.#call(name, app, async () => {
      const { length } = await read()
      return length === sizes.length ? OK : { kind: 'failed', text: `${length} of ${sizes.length}` }
    })
  }

  async #sync(sizes: number[]): Promise<void> {
    this.#hasSync = true
    const app = this.#nextApp()
    this.#addHistory(app, sizes)
    const sync = await createSync(
      { node: this.#node, archive: createMemoryArchive(), store: this.#clients.store },
      { contentTopics: [topicOf(app)], rangeMs: 2 * HISTORY_AGE_MS, automatic: false }
    )
    this.#opened.push(sync)
    await this.#call('syncNow', app, async () => {
      const { outcome, received } = await sync.syncNow()
      return received === sizes.length
        ? OK
        : { kind: 'failed', text: `${outcome}, ${received} of ${sizes.length}` }
    })
  }

  async #subscribe(liveSizes: number[]): Promise<void> {
    const app = this.#nextApp()
    let count = 0
    await this.#call('subscribe', app, async () => {
      const criteria = { contentTopics: [topicOf(app)] }
      const subscription = await new FilterClient(this.#node).subscribe(criteria, () => count++)
      this.#opened.push(subscription)
      this.#watchLive(`the subscription of ${app}`, app, () => {
        subscription.retryForbidden?.()
        return count
      })
      return subscription.state.missingTopics.length === 0 ? OK : { kind: 'timeout' }
    })
    for (const [index, size] of liveSizes.entries()) {
      const publish = (): unknown => this.#network.publish(topicOf(app), createPayload('', size))
      setTimeout(publish, 7_000 * (index + 1))
    }
  }

  async #upload(size: number): Promise<void> {
    const app = this.#nextApp()
    await this.#call('uploadFile', app, async () => {
      await uploadFile(this.#clients, new Blob([new Uint8Array(size)]), {
        contentTopic: topicOf(app)
      })
      return OK
    })
  }

  async #download({ app, reference }: StoredFile): Promise<void> {
    await this.#call('downloadFile', app, async () => {
      await downloadFile(this.#clients, reference)
      return OK
    })
  }

  async #enqueue(sizes: number[]): Promise<void> {
    const app = this.#nextApp()
    const components = { ...this.#clients, node: this.#node, storage: memoryStorage() }
    const outbox = await createOutbox(components, { confirm: 'stored' })
    this.#opened.push(outbox)
    this.watched.push({
      name: `the outbox of ${app}`,
      works: () => outbox.list().every(isFinished)
    })
    for (const [index, size] of sizes.entries()) {
      const payload = createPayload(`${app}.${index}`, size)
      await outbox.enqueue({ contentTopic: topicOf(app), payload })
    }
  }

  async #chat(sizes: number[]): Promise<void> {
    const app = this.#nextApp()
    this.#addHistory(app, new Array<number>(25).fill(sizes[0]! < 1_000 ? 200 : 6_000))
    const connect = (): Promise<LightNode> => Promise.resolve(this.#node)
    const channel = await openChannel(topicOf(app), { codec: bytes(), connect, pageSize: 10 })
    // A message with an anchor was published, and is only being sent again because it seems lost.
    const isSending = (): boolean =>
      channel.messages.some(({ status, anchor }) => status === 'sending' && !anchor)
    this.#opened.push(channel)
    this.watched.push({ name: `sending in the channel of ${app}`, works: () => !isSending() })
    this.#watchLive(`receiving in the channel of ${app}`, app, () => channel.messages.length)
    for (const [index, size] of sizes.entries()) {
      await channel.send(createPayload(`${app}.${index}`, size))
    }
    await this.#call('flush', app, async () => {
      try {
        await channel.flush()
        return OK
      } catch (error) {
        // The error is the same for a message that is still on its way, and for one that was given up.
        const isLate = channel.messages.some(({ reason }) => /slow|too long/.test(reason ?? ''))
        return { kind: isSending() ? 'timeout' : isLate ? 'late' : 'failed', text: String(error) }
      }
    })
    await this.#call('loadOlder', app, async () => {
      const startMs = performance.now()
      const isOffline = (await channel.loadOlder()) === 'offline'
      const kind = performance.now() - startMs < CALLS.loadOlder.limitMs ? 'failed' : 'timeout'
      return isOffline ? { kind, text: 'offline' } : OK
    })
  }

  /** Watches something that has to get the messages that are published after the first check. */
  #watchLive(name: string, app: string, count: () => number): void {
    let before: number | undefined
    const works = (): boolean => {
      before ??= count()
      this.#network.publish(topicOf(app), createPayload('live', 50))
      return count() > before
    }
    this.watched.push({ name, works })
  }

  #addHistory(app: string, sizes: number[]): Uint8Array[] {
    return sizes.map((size, index) =>
      this.#network.publish(topicOf(app), createPayload('', size), HISTORY_AGE_MS + 1_000 * index)
    )
  }

  #nextApp(): string {
    return `a${this.#apps++}`
  }

  async #call(
    name: keyof typeof CALLS,
    app: string,
    run: () => Promise<Outcome>,
    payload?: Call['payload']
  ): Promise<void> {
    const { length: id } = this.calls
    const startedAtMs = performance.now()
    const call: Call = { id, name, app, ...CALLS[name], startedAtMs, ...(payload && { payload }) }
    this.calls.push(call)
    call.outcome = await run().catch((error: unknown) => toOutcome(error, call.limitMs))
    call.endedAtMs = performance.now()
  }
}

export function topicOf(app: string): string {
  return `/${app}/1/room/bytes`
}

function createPayload(tag: string, size: number): Uint8Array<ArrayBuffer> {
  const payload = new Uint8Array(size)
  payload.set(Buffer.from(tag.padEnd(TAG_BYTES)))
  return payload
}
