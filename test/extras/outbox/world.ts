import {
  ConnectionError,
  NoUsablePeerError,
  StorageError,
  StorageFullError
} from 'waku-light/errors'
import type { StoreReader } from 'waku-light/internal'
import { messageHash, toHex, toPubsubTopic, type WakuMessage } from 'waku-light/message'
import {
  createOutbox,
  memoryStorage,
  type Outbox,
  type OutboxComponents,
  type OutboxMessage,
  type OutboxOptions,
  type OutboxStorage
} from 'waku-light/outbox'
import type { Locks } from '../../../src/extras/lib/locks.ts'
import type { OutboxPlatform, TabChannel } from '../../../src/extras/outbox/options.ts'
import { FakeClock } from '../../helpers/fake-clock.ts'
import { NETWORK } from '../../helpers/fake-peers.ts'
import { type PushScript, scriptLightPush, scriptStore } from '../../helpers/scripted-clients.ts'

export type LightPush = PushScript

/** The components of an outbox, with scripts in place of the clients. */
export interface Components extends Omit<OutboxComponents, 'lightPush' | 'store'> {
  readonly lightPush: LightPush
  readonly store?: Pick<StoreReader, 'has'> | undefined
}

/** Outcomes of a push. */
export const PUSHES = [
  'accepted',
  /** The message arrives, the answer does not. */
  'answer-lost',
  /** Neither the message nor an answer arrives. */
  'request-lost',
  /** Status 505: the node has stored the message without relaying it. */
  'not-relayed',
  'not-sent',
  'rate-limited',
  'refused'
] as const
export type Push = (typeof PUSHES)[number]

/** Outcomes of a look-up. `missed` denies a message that is there, but only within 20 s of its push. */
export const LOOKUPS = ['answered', 'missed', 'failed'] as const
export type Lookup = (typeof LOOKUPS)[number]

export const START = 1_700_000_000_000

function never<T>(): Promise<T> {
  return new Promise(() => {})
}

/** Runs pending microtasks. */
export async function flush(turns = 80): Promise<void> {
  for (let turn = 0; turn < turns; turn++) {
    await Promise.resolve()
  }
}

/** A page that can crash between any two steps. */
export class Tab {
  isDead = false
  steps = 0
  crashAt: number
  readonly onCrash: (() => void)[] = []

  constructor(crashAt = Number.POSITIVE_INFINITY) {
    this.crashAt = crashAt
  }

  crash(): void {
    if (!this.isDead) {
      this.isDead = true
      for (const run of this.onCrash) {
        run()
      }
    }
  }

  /** Marks a point at which the page can crash. After a crash it never resolves. */
  async step(): Promise<void> {
    this.steps++
    if (this.steps === this.crashAt) {
      this.crash()
    }
    if (this.isDead) {
      await never()
    }
  }
}

interface Waiting {
  readonly tab: Tab
  readonly run: () => void
}

/** A message that reached a node. */
export interface Departure {
  readonly text: string
  readonly topic: string
  readonly hash: string
  readonly bytes: string
  readonly atMs: number
  /** The timestamp of the message. */
  readonly stampMs: number
}

/** The storage, the network and the other tabs: everything that survives a crash of a page. */
export class World {
  readonly clock = new FakeClock({ startMs: START })
  readonly storage = memoryStorage()
  /** Outcomes of the next pushes and look-ups. Later ones succeed. */
  pushes: Push[] = []
  lookups: Lookup[] = []
  pushMs = 50
  random: () => number = () => 0.5
  /** All messages that reached a node, in order. */
  readonly departures: Departure[] = []
  readonly archive = new Set<string>()
  /** Whether there is a store node other than the one that accepts messages. */
  hasOtherStore = true
  /** The messages that were put into the local archive, by hash. */
  readonly kept = new Set<string>()
  /** Entries whose content was deleted without being in the local archive. */
  readonly vanished: string[] = []
  /** By the first hash of a look-up: how often it has failed in a row, and the highest such count. */
  readonly silences = new Map<string, { now: number; most: number }>()
  pushCount = 0
  lookupCount = 0
  pushesUnderWay = 0
  mostUnderWay = 0
  readonly #queue: Waiting[] = []
  #holder: Waiting | undefined
  readonly #channels = new Set<FakeChannel>()

  /** Opens an outbox in a tab. */
  open(
    tab = new Tab(),
    options: OutboxOptions = {},
    components: Partial<Components> = {}
  ): Promise<Outbox> {
    const platform = { ...this.platform(tab), ...options.platform }
    const clock = (): number => this.clock.nowMs
    const { lightPush, store, ...others } = { ...this.components(tab), ...components }
    const clients = { lightPush: scriptLightPush(lightPush), store: store && scriptStore(store) }
    return createOutbox({ ...others, ...clients }, { clock, ...options, platform })
  }

  platform(tab = new Tab()): OutboxPlatform {
    return {
      skewMs: () => 0,
      random: () => this.random(),
      sleep: async (ms, signal) => {
        await this.clock.sleep(ms, signal)
        await tab.step()
      },
      locks: this.locksOf(tab),
      createChannel: () => this.channelOf(tab)
    }
  }

  components(tab = new Tab()): Components {
    return {
      storage: this.storageOf(tab),
      lightPush: { push: (message, options) => this.#push(tab, message as WakuMessage, options) },
      store: {
        has: async (hashes, { signal, exceptPeerIds = [] } = {}) => {
          await tab.step()
          if (exceptPeerIds.includes('node') && !this.hasOtherStore) {
            throw new NoUsablePeerError([])
          }
          this.lookupCount++
          const outcome = this.lookups.shift() ?? 'answered'
          this.#countSilence(toHex(hashes[0] as Uint8Array), outcome === 'failed')
          await this.clock.sleep(20, signal)
          await tab.step()
          if (outcome === 'failed') {
            throw new ConnectionError('no store node')
          }
          return hashes.map((hash) => {
            const departure = this.departures.find((other) => other.hash === toHex(hash))
            // A store node takes no message whose timestamp is older than this.
            const isEarly = departure !== undefined && this.clock.nowMs - departure.stampMs < 20_000
            return this.archive.has(toHex(hash)) && !(outcome === 'missed' && isEarly)
          })
        }
      }
    }
  }

  #countSilence(hash: string, isFailed: boolean): void {
    const { now, most } = this.silences.get(hash) ?? { now: 0, most: 0 }
    const next = isFailed ? now + 1 : 0
    this.silences.set(hash, { now: next, most: Math.max(most, next) })
  }

  /** The local archive. It fails now and then. */
  archiveOf(tab: Tab): NonNullable<OutboxComponents['archive']> {
    let count = 0
    return {
      putMany: async (messages) => {
        await tab.step()
        if (++count % 3 === 2) {
          throw new StorageFullError()
        }
        for (const { messageHash: hash } of messages) {
          this.kept.add(toHex(hash))
        }
        await tab.step()
        return [...messages]
      }
    }
  }

  async #push(
    tab: Tab,
    message: WakuMessage,
    options: Parameters<LightPush['push']>[1] = {}
  ): ReturnType<LightPush['push']> {
    const outcome = this.pushes.shift() ?? 'accepted'
    this.pushCount++
    this.pushesUnderWay++
    this.mostUnderWay = Math.max(this.mostUnderWay, this.pushesUnderWay)
    try {
      await tab.step()
      const pubsubTopic = options.pubsubTopic ?? toPubsubTopic(message.contentTopic, NETWORK)
      const proof = await options.proof?.(message, pubsubTopic)
      await tab.step()
      await this.clock.sleep(this.pushMs, options.signal)
      options.signal?.throwIfAborted()
      if (outcome === 'accepted' || outcome === 'answer-lost' || outcome === 'not-relayed') {
        const hash = toHex(messageHash(pubsubTopic, message))
        const stampMs = Number((message.timestamp ?? 0n) / 1_000_000n)
        this.departures.push({
          stampMs,
          text: new TextDecoder().decode(message.payload),
          topic: message.contentTopic,
          hash,
          bytes: `${hash} ${toHex(proof ?? new Uint8Array())} ${message.version ?? 0}`,
          atMs: this.clock.nowMs
        })
        if (Math.abs(this.clock.nowMs - stampMs) < 20_000) {
          this.archive.add(hash)
        }
      }
      await tab.step()
    } finally {
      this.pushesUnderWay--
    }
    const times = { startedAtMs: 0, durationMs: 0 }
    const attempt = { ...ATTEMPTS[outcome], ...times, peerId: 'node', retryHelps: false }
    return { status: attempt.status, attempts: [attempt] }
  }

  /** The page can crash before and after each operation. */
  storageOf(tab: Tab): OutboxStorage {
    const { storage } = this
    const through = async <T>(run: () => Promise<T>): Promise<T> => {
      await tab.step()
      const result = await run()
      await tab.step()
      return result
    }
    return {
      scope: storage.scope,
      keepsKeys: true,
      add: (...args) => through(() => storage.add(...args)),
      put: (entry, dropContent) => {
        if (
          dropContent &&
          !entry.sent.some(({ messageHash }) => this.kept.has(toHex(messageHash)))
        ) {
          this.vanished.push(entry.id)
        }
        return through(() => storage.put(entry, dropContent))
      },
      entries: () => through(() => storage.entries()),
      entry: (id) => through(() => storage.entry(id)),
      message: (id) => through(() => storage.message(id)),
      remove: (ids) => through(() => storage.remove(ids)),
      close: () => storage.close()
    }
  }

  /** A lock that is released when its holder ends or crashes, like a Web Lock. */
  locksOf(tab: Tab): Locks {
    return {
      request: <T>(
        _name: string,
        { signal }: { readonly signal?: AbortSignal },
        callback: (lock: unknown) => Promise<T>
      ) =>
        new Promise<T>((resolve, reject) => {
          const waiting: Waiting = {
            tab,
            run: () => {
              const release = (): void => {
                if (this.#holder === waiting) {
                  this.#holder = undefined
                  this.#grant()
                }
              }
              tab.onCrash.push(release)
              callback({}).then(resolve, reject).finally(release)
            }
          }
          signal?.addEventListener('abort', () => {
            const place = this.#queue.indexOf(waiting)
            if (place !== -1) {
              this.#queue.splice(place, 1)
              reject(signal.reason as Error)
            }
          })
          this.#queue.push(waiting)
          this.#grant()
        })
    }
  }

  get isLocked(): boolean {
    return this.#holder !== undefined
  }

  get openChannels(): number {
    return [...this.#channels].filter(({ tab }) => !tab.isDead).length
  }

  #grant(): void {
    while (this.#holder === undefined && this.#queue.length > 0) {
      const next = this.#queue.shift()
      if (next !== undefined && !next.tab.isDead) {
        this.#holder = next
        next.run()
      }
    }
  }

  channelOf(tab: Tab): TabChannel {
    const channel: FakeChannel = {
      tab,
      onmessage: null,
      postMessage: (data) => {
        for (const other of this.#channels) {
          if (other !== channel && !tab.isDead) {
            Promise.resolve()
              .then(() => {
                if (!other.tab.isDead) {
                  other.onmessage?.({ data } as MessageEvent)
                }
              })
              .catch(() => {})
          }
        }
      },
      close: () => this.#channels.delete(channel)
    }
    this.#channels.add(channel)
    return channel
  }
}

interface FakeChannel extends TabChannel {
  readonly tab: Tab
}

const ATTEMPTS = {
  accepted: { status: 'published', reason: 'accepted', statusCode: 200 },
  'answer-lost': { status: 'unknown', reason: 'no-answer' },
  'request-lost': { status: 'unknown', reason: 'no-answer' },
  'not-relayed': { status: 'unknown', reason: 'not-relayed', statusCode: 505 },
  'not-sent': { status: 'failed', reason: 'not-sent' },
  'rate-limited': { status: 'failed', reason: 'rate-limited', statusCode: 429 },
  refused: { status: 'failed', reason: 'refused', statusCode: 420, statusDesc: 'validator failed' }
} as const

export const TOPICS = ['/app/1/a/proto', '/app/1/b/proto', '/app/1/c/proto'] as const

export function text(content: string, topic: string = TOPICS[0]): OutboxMessage {
  return { contentTopic: topic, payload: new TextEncoder().encode(content) }
}

/** Returns a clock that is wrong until it is corrected. */
export function wrongClock(world: World, offsetMs: number): { (): number; correct(): void } {
  let offset = offsetMs
  const clock = (): number => world.clock.nowMs + offset
  return Object.assign(clock, {
    correct: () => {
      offset = 0
    }
  })
}

/** Wraps a storage whose writes fail on demand. */
export function breakable(storage: OutboxStorage): {
  readonly storage: OutboxStorage
  readonly broken: { add: boolean; put: boolean }
} {
  const broken = { add: false, put: false }
  const through = async <T>(operation: 'add' | 'put', run: () => Promise<T>): Promise<T> => {
    if (broken[operation]) {
      throw new StorageError('failed', 'broken')
    }
    return await run()
  }
  const breaking: OutboxStorage = {
    ...storage,
    add: (entry, message) => through('add', () => storage.add(entry, message)),
    put: (entry, dropContent) => through('put', () => storage.put(entry, dropContent))
  }
  return { storage: breaking, broken }
}

/** Collects the reported states of each entry. */
export function statesOf(outbox: Outbox): Map<string, string[]> {
  const states = new Map<string, string[]>()
  outbox.onChange(({ entry }) => {
    states.set(entry.id, [...(states.get(entry.id) ?? []), entry.state])
  })
  return states
}
