import { backoffMs } from '../../base/lib/async/backoff.ts'
import { monotonicNow } from '../../base/lib/async/clock.ts'
import { delay } from '../../base/lib/async/deadline.ts'
import { isSame, toHex } from '../../base/lib/bytes.ts'
import { isBytes } from '../../base/lib/checks.ts'
import type { Internals } from '../../base/lib/own-client.ts'
import { earlier } from '../../base/lib/ranges.ts'
import { messageHash as hashOf, type StoredMessage } from '../../base/message/message.ts'
import type { OwnPush } from '../../base/peers/service-peers.ts'
import type { FollowWindow } from './follow-window.ts'

/** A query for news may always start this far before the newest message, in nanoseconds. */
const NEAR = 500_000_000n
/** For a sender whose clock is behind, it has to start further back. Each known message on the way delays the next such query by this much. */
const REPEAT_MS = 10
/** A store may get a message after it was pushed, or never. This many queries look for it. */
const MAX_TRIES = 6
const MAX_PUSHED = 1_000
/** Beyond this, only the hashes of pushed messages are kept. */
const MAX_PUSHED_BYTES = 5_000_000
const RESUBSCRIBING = { minBackoffMs: 1_000, maxBackoffMs: 60_000 }

/** A `FilterClient`, which notifies {@link StoreClient.follow} of new messages. */
export interface FollowFilter {
  readonly [Symbol.toStringTag]: 'FilterClient'
  /** @internal */
  readonly internals: Internals<Notifier>
}

/** The part of a filter client's internal interface that `follow` needs. */
export interface Notifier {
  subscribe(
    criteria: { readonly contentTopics: readonly string[]; readonly pubsubTopic?: string },
    onMessage: (message: StoredMessage) => void,
    options: { readonly signal: AbortSignal }
  ): Promise<{
    readonly state: { readonly missingTopics: readonly string[] }
    onStateChange(listener: () => void): unknown
    close(): Promise<void>
  }>
}

export interface NewsListener {
  onPush(): void
  /** The subscription has changed, so it may have missed messages. */
  onChange(): void
}

interface Pushed {
  readonly timestamp: bigint
  readonly message: StoredMessage | undefined
  /** The size of the payload that is kept. */
  readonly bytes: number
  readonly isOwn: boolean
  readonly hasMeta: boolean
  tries: number
}

/** The messages that a filter has pushed or that we have published, and that no store has shown yet. They are not delivered before that, since it may never keep them. */
export class FollowNews {
  /** True while nodes push all topics. */
  isLive = false
  readonly #window: FollowWindow
  /** By hash. */
  readonly #pushed = new Map<string, Pushed>()
  #bytes = 0
  /** When a query may next start far back. */
  #farAtMs = -Infinity

  constructor(window: FollowWindow) {
    this.#window = window
  }

  /** Forgets the messages that were found or given up, and says whether any are left. */
  hasAny(): boolean {
    for (const [key, { timestamp, tries, hasMeta }] of this.#pushed) {
      // go-waku's store drops `meta`, and so shows the message under another hash.
      const isShown = (): boolean => hasMeta && tries > 0 && this.#window.hasTime(timestamp)
      if (!this.#window.lacks(key, timestamp) || tries >= MAX_TRIES || isShown()) {
        this.#forget(key)
      }
    }
    return this.#pushed.size > 0
  }

  /** True if a query has looked for a message in vain. */
  get isLacking(): boolean {
    return this.hasAny() && [...this.#pushed.values()].some(({ tries }) => tries > 0)
  }

  /** True if there are messages, and we have published all of them. */
  get areAllOwn(): boolean {
    return this.#pushed.size > 0 && [...this.#pushed.values()].every(({ isOwn }) => isOwn)
  }

  /** True if the content of this message was pushed, and is kept. */
  has(hash: Uint8Array): boolean {
    return this.#pushed.get(toHex(hash))?.message !== undefined
  }

  /** A copy of the pushed message with this hash. Other listeners have got the same bytes, and may have changed them. */
  find(hash: Uint8Array): StoredMessage | undefined {
    const message = this.#pushed.get(toHex(hash))?.message
    try {
      return message && isSame(hashOf(message.pubsubTopic, message), hash)
        ? copy(message)
        : undefined
    } catch {
      return undefined
    }
  }

  /** Notes that a query for news begins, and returns the time at which it starts. */
  beginQuery(): bigint {
    // Starting at the newest message keeps the order if the filter has missed one.
    let from = this.#window.newest ?? this.#window.start
    const near = from - NEAR
    for (const one of this.#pushed.values()) {
      if (one.timestamp >= near || monotonicNow() >= this.#farAtMs) {
        from = earlier(from, one.timestamp)
        one.tries++
      }
    }
    if (from < near) {
      this.#farAtMs = monotonicNow() + REPEAT_MS * this.#window.countFrom(from)
    }
    return from
  }

  /** Listens until the signal is aborted. An open subscription mends itself, so only the first success is needed. */
  async listen(
    filter: Notifier,
    topics: Parameters<Notifier['subscribe']>[0],
    listener: NewsListener,
    signal: AbortSignal
  ): Promise<void> {
    const onMessage = (message: StoredMessage): void => {
      if (this.#add(message)) {
        listener.onPush()
      }
    }
    for (let refusals = 0; !signal.aborted; refusals++) {
      try {
        const subscription = await filter.subscribe(topics, onMessage, { signal })
        const update = (): void => {
          this.isLive = subscription.state.missingTopics.length === 0
          listener.onChange()
        }
        subscription.onStateChange(update)
        update()
        await delay(Infinity, signal).finally(() => subscription.close())
      } catch {
        await delay(backoffMs(RESUBSCRIBING, refusals), signal).catch(() => {})
      }
    }
  }

  /** Adds a message of the right topic that our light node has published. Returns false if it needs no query. */
  addOwn(push: OwnPush): boolean {
    // A live filter brings it with its content.
    return !this.isLive && !this.#pushed.has(toHex(push.messageHash)) && this.#add(push, true)
  }

  /** Returns false if the message is of no interest. */
  #add(message: StoredMessage | OwnPush, isOwn = false): boolean {
    const { messageHash, timestamp = 0n, ephemeral, payload } = message as Partial<StoredMessage>
    const key = toHex(messageHash as Uint8Array)
    if (ephemeral || !this.#window.lacks(key, timestamp)) {
      return false
    }
    this.#forget(key)
    const size = payload?.length ?? Infinity // Our own push comes without its content.
    const isKept = this.#bytes + size <= MAX_PUSHED_BYTES
    const bytes = isKept ? size : 0
    this.#bytes += bytes
    const hasMeta = Boolean(message.meta?.length)
    const kept = isKept ? (message as StoredMessage) : undefined
    this.#pushed.set(key, { timestamp, message: kept, bytes, isOwn, hasMeta, tries: 0 })
    if (this.#pushed.size > MAX_PUSHED) {
      this.#forget(this.#pushed.keys().next().value as string)
    }
    return true
  }

  #forget(key: string): void {
    this.#bytes -= this.#pushed.get(key)?.bytes ?? 0
    this.#pushed.delete(key)
  }
}

function copy(message: StoredMessage): StoredMessage {
  const fields = Object.entries(message).map(([name, value]: [string, unknown]) => [
    name,
    isBytes(value) ? new Uint8Array(value) : value
  ])
  return Object.fromEntries(fields) as StoredMessage
}
