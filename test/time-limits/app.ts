import { bytes, type Channel, openChannel } from 'waku-light/channel'
import { hasErrorCode } from 'waku-light/errors'
import { downloadFile, uploadFile } from 'waku-light/files'
import { FilterClient, type FilterSubscription } from 'waku-light/filter'
import { LightPushClient, type PushResult } from 'waku-light/light-push'
import type { LightNode } from 'waku-light/node'
import { createOutbox, isFinished, memoryStorage, type Outbox } from 'waku-light/outbox'
import { StoreClient } from 'waku-light/store'
import { collect } from '../helpers/collect.ts'
import { type Network, TAG_BYTES } from './network.ts'
import type { Call, Outcome } from './records.ts'
import type { Action } from './scenario.ts'

/** The default limit of each call, as the guides state it, and the services that it needs. */
const CALLS = {
  push: { limitMs: 30_000, services: ['push'] },
  query: { limitMs: 30_000, services: ['store'] },
  last: { limitMs: 30_000, services: ['store'] },
  has: { limitMs: 30_000, services: ['store'] },
  lookup: { limitMs: 30_000, services: ['store'] },
  subscribe: { limitMs: 10_000, services: ['filter'] },
  uploadFile: { limitMs: 120_000, services: ['push', 'store'] },
  downloadFile: { limitMs: 120_000, services: ['store'] },
  flush: { limitMs: 60_000, services: ['push', 'store'] },
  loadOlder: { limitMs: 30_000, services: ['store'] }
} as const

const OK: Outcome = { kind: 'ok' }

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
  readonly #opened: (FilterSubscription | Outbox | Channel<Uint8Array>)[] = []
  #apps = 0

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
      default:
        return await this.#read(action.kind, action.sizes)
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.#opened.map((one) => one.close()))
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
        const push = async (): Promise<Outcome> => toPushOutcome(await client.push(message))
        await this.#call('push', app, push, { tag, bytes: size, burst })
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
    const isSending = (): boolean => channel.messages.some(({ status }) => status === 'sending')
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
      this.#network.publish(topicOf(app), createPayload('', size), 7_200_000 + 1_000 * index)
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

function toPushOutcome({ status, error }: PushResult): Outcome {
  if (error === undefined) {
    return status === 'published' ? OK : { kind: 'failed', text: status }
  }
  const { kind, text } = toOutcome(error, CALLS.push.limitMs)
  return { kind, text: `${status}, ${text}` }
}

function toOutcome(error: unknown, limitMs: number): Outcome {
  const text = String(error)
  const causes = hasErrorCode(error, 'ERR_NO_USABLE_PEER')
    ? error.failures.map((failure) => failure.error)
    : [error]
  // Attempts and dials have limits of their own, and report them in the same way.
  const isOwnLimit = (cause: unknown): boolean =>
    hasErrorCode(cause, 'ERR_TIMEOUT') && cause.timeoutMs === limitMs
  if (causes.length > 0 && causes.every(isOwnLimit)) {
    return { kind: 'timeout', text }
  }
  return { kind: hasErrorCode(error, 'ERR_LIMIT_EXCEEDED') ? 'late' : 'failed', text }
}
