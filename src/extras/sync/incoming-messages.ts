import { Pauses } from '../../base/lib/async/backoff.ts'
import { monotonicNow } from '../../base/lib/async/clock.ts'
import { Deadline, withSignals } from '../../base/lib/async/deadline.ts'
import { isSame, toHex } from '../../base/lib/bytes.ts'
import { messageHash, type StoredMessage, type WakuMessage } from '../../base/message/message.ts'
import type { Link } from '../../base/peers/transport/link.ts'
import { assertLimit } from '../../base/wire/sync-bytes.ts'
import type { SyncId } from '../../base/wire/sync-payload.ts'
import { filterMatcher, type SyncTopics } from './engine/sync-index.ts'
import type { SyncWindow } from './engine/sync-session.ts'
import { MAX_MESSAGES, MAX_TOTAL_BYTES, TRANSFER_IDLE_MS } from './limits.ts'
import type { LocalIndex } from './local-index.ts'
import type { SyncArchive, SyncSettings } from './options.ts'
import type { Emit, SyncRejection } from './progress.ts'

/** Where a message comes from. */
export type Source = 'transfer' | 'store'

export interface IncomingMessagesInit {
  readonly settings: SyncSettings
  readonly archive: Pick<SyncArchive, 'putMany'>
  readonly index: Pick<LocalIndex, 'add'>
  readonly peerId: string
  readonly window: SyncWindow
  readonly emit: Emit
  /** Returns the link to the peer, which knows whether a large message is on its way. */
  readonly link?: () => Link | undefined
}

/**
 * The messages that one session receives. Until the session knows which messages are missing, it accepts all that match its
 * topics and window; after that, only the missing ones.
 */
export class IncomingMessages {
  readonly peerId: string
  readonly window: SyncWindow
  readonly emit: Emit
  /** When to stop accepting messages, some time after the end of the session. Undefined while the session runs. */
  closesAtMs: number | undefined
  /** The number of messages that were new in the archive. */
  received = 0
  /** True if the sample has arrived, and is on a topic that we did not ask for. */
  isSampleForeign = false
  #sample: Uint8Array | undefined
  /** Accepted messages that are not stored yet. */
  readonly #accepted: Record<Source, StoredMessage[]> = { transfer: [], store: [] }
  readonly #init: IncomingMessagesInit
  readonly #matches: (topics: SyncTopics) => boolean
  readonly #pauses: Pauses
  /** Hashes of the messages that the session found missing and that are not stored yet. */
  readonly #missing = new Map<string, Uint8Array>()
  /** Keys of all accepted messages; true once they are stored. */
  readonly #isStored = new Map<string, boolean>()
  /** The writes to the archive that have not succeeded. */
  readonly #writes = new Set<Promise<unknown>>()
  #onlyMissing = false
  #sizeBytes = 0

  constructor(init: IncomingMessagesInit) {
    const { settings, peerId, window, emit } = init
    this.peerId = peerId
    this.window = window
    this.emit = emit
    this.#init = init
    this.#matches = filterMatcher(settings)
    this.#pauses = new Pauses(settings)
  }

  /** Hashes of the missing messages. */
  get missing(): readonly Uint8Array[] {
    return [...this.#missing.values()]
  }

  /**
   * Sets which messages are missing.
   *
   * @param isComplete - false if the session ended early: other messages of its topics and window are still accepted
   */
  expect(ids: readonly SyncId[], isComplete: boolean): void {
    const { timeStart, timeEnd } = this.window
    this.#onlyMissing = isComplete
    for (const { timestamp, hash } of ids) {
      const key = toHex(hash)
      if (timestamp >= timeStart && timestamp < timeEnd && this.#isStored.get(key) !== true) {
        this.#missing.set(key, hash)
      }
    }
  }

  /** Expects one message that shows whether the peer applies our topics. */
  expectSample(id: SyncId): void {
    this.#sample = id.hash
    this.expect([id], false)
  }

  /**
   * Accepts a message for the next {@link IncomingMessages.store}.
   *
   * @returns why it was rejected, or undefined
   * @throws a {@link LimitExceededError} if the session received too many messages or bytes
   */
  accept(
    pubsubTopic: string,
    message: WakuMessage,
    sizeBytes: number,
    source: Source
  ): SyncRejection | undefined {
    const { timeStart, timeEnd } = this.window
    const { contentTopic, timestamp = 0n, ephemeral } = message
    if (contentTopic === '' || ephemeral === true) {
      return 'invalid'
    }
    if (
      timestamp < timeStart ||
      timestamp >= timeEnd ||
      !this.#matches({ pubsubTopic, contentTopic })
    ) {
      if (this.#sample && isSame(this.#sample, messageHash(pubsubTopic, message))) {
        this.isSampleForeign = true
        this.#missing.delete(toHex(this.#sample))
        this.#pauses.wake()
      }
      return 'outside'
    }
    const hash = messageHash(pubsubTopic, message)
    const key = toHex(hash)
    if (this.#isStored.has(key) || (this.#onlyMissing && !this.#missing.has(key))) {
      return 'unexpected'
    }
    this.#sizeBytes += sizeBytes
    assertLimit(this.#isStored.size + 1, MAX_MESSAGES, 'messages')
    assertLimit(this.#sizeBytes, MAX_TOTAL_BYTES, 'bytes')
    this.#isStored.set(key, false)
    this.#accepted[source].push({ ...message, pubsubTopic, messageHash: hash })
    return undefined
  }

  /** Stores the accepted messages. Resolves with how many there were. */
  async store(source: Source): Promise<number> {
    const messages = this.#accepted[source]
    this.#accepted[source] = []
    if (messages.length > 0) {
      const write = this.#put(messages, source)
      this.#writes.add(write)
      this.#pauses.wake()
      await write
      this.#writes.delete(write)
    }
    return messages.length
  }

  async #put(messages: readonly StoredMessage[], source: Source): Promise<void> {
    const { archive, index, peerId } = this.#init
    const { length: count } = await archive.putMany(messages)
    // The archive reports these messages as well, but maybe later.
    index.add(messages)
    for (const { messageHash } of messages) {
      const key = toHex(messageHash)
      this.#isStored.set(key, true)
      this.#missing.delete(key)
    }
    this.received += count
    this.emit({ type: 'sync:received', detail: { peerId, count, by: source } })
  }

  /**
   * Waits until no message is missing, or none has arrived for `TRANSFER_IDLE_MS`.
   *
   * @throws the archive's error if a write failed, or the signal's reason
   */
  async wait(signal: AbortSignal): Promise<void> {
    const { link } = this.#init
    const waiting = new Deadline([signal])
    const run = async (): Promise<void> => {
      for (let isIdle = false; !isIdle;) {
        const { waking } = this.#pauses
        await this.untilStored(signal)
        const movedAtMs = waiting.movedAtMs(Infinity)
        if (this.#missing.size > 0 && (await this.#pauses.wait(TRANSFER_IDLE_MS, waking, signal))) {
          waiting.renew()
        } else {
          isIdle = waiting.movedAtMs(Infinity) === movedAtMs
        }
      }
    }
    await waiting.run(
      () => link?.()?.carry(waiting, run, { isLarge: true, isAlive: true }) ?? run()
    )
  }

  /**
   * Waits until all accepted messages are stored.
   *
   * @throws as {@link IncomingMessages.wait}
   */
  async untilStored(signal: AbortSignal): Promise<void> {
    while (this.#writes.size > 0) {
      await withSignals([signal], () => Promise.all(this.#writes))
    }
  }
}

/** The sessions that still accept messages: the running ones, and those that ended less than `LATE_TRANSFER_MS` ago. */
export class RecentSessions {
  #sessions: readonly IncomingMessages[] = []

  add(session: IncomingMessages): void {
    this.#sessions = [session, ...this.#current()]
  }

  /** Returns the sessions with a peer, newest first. Those that have ended come last, so that they take no transfer from a running one. */
  forPeer(peerId: string): readonly IncomingMessages[] {
    return this.#current()
      .filter((session) => session.peerId === peerId)
      .sort((a, b) => Number(a.closesAtMs !== undefined) - Number(b.closesAtMs !== undefined))
  }

  #current(): readonly IncomingMessages[] {
    const nowMs = monotonicNow()
    return this.#sessions.filter(({ closesAtMs = Infinity }) => closesAtMs > nowMs)
  }
}
