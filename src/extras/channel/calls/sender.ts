import { monotonicNow, wallNow } from '../../../base/lib/async/clock.ts'
import { Semaphore } from '../../../base/lib/async/concurrency.ts'
import {
  type Caller,
  delay,
  until,
  withDeadline,
  withSignals
} from '../../../base/lib/async/deadline.ts'
import { TimeSlices } from '../../../base/lib/async/time-slices.ts'
import { later } from '../../../base/lib/ranges.ts'
import { distinctTimes, fromMilliseconds, MAX_ARRIVAL, toDate } from '../../../base/lib/time.ts'
import { encodeContent } from '../../../base/message/content.ts'
import { createIdentity, identify } from '../../../base/message/identity.ts'
import { assertMessage, DEFAULT_MAX_MESSAGE_BYTES } from '../../../base/message/message.ts'
import { hasErrorCode, type NotStoredError } from '../../../errors.ts'
import {
  isFinished,
  type OutboxEntry,
  type OutboxMessage,
  toShownState
} from '../../outbox/entry.ts'
import { kindOf } from '../../outbox/limits.ts'
import type { ChannelContext } from '../context.ts'
import { MAX_LAG } from '../session/clock.ts'
import { readForgotten, toNotStoredError } from '../session/forgotten.ts'
import { toKey } from '../topics.ts'
import type { View } from '../view/view.ts'
import { runSend } from './handlers.ts'
import type { Relations } from './relations.ts'

const EPHEMERAL_TIMEOUT_MS = 5_000
/** How long a channel without a storage waits for unsent messages when it is closed. */
const CLOSE_TIMEOUT_MS = 5_000
/** Pause of a sender whose outbox is full. */
export const FULL_OUTBOX_MS = 500
/** A full outbox refuses messages if none has left for this long. */
const STALLED_MS = 5_000

interface Encoded {
  readonly id: string
  readonly message: OutboxMessage
}

/** Encodes the messages of a channel, hands them over for sending, and waits for the outcome. */
export class Sender<T> {
  readonly #context: ChannelContext<T>
  readonly #view: View<T>
  readonly #relations: Relations<T>
  /** Keeps messages in the order of the calls, however long each takes to encode. */
  readonly #sends = new Semaphore(1, Infinity)
  readonly #nextTime: () => bigint
  /** Saving in memory or in SQLite never waits, so a loop of sends would keep sockets and timers from running. */
  readonly #slices = new TimeSlices()
  #leftAtMs = -Infinity

  constructor(context: ChannelContext<T>, view: View<T>, relations: Relations<T>) {
    this.#context = context
    this.#view = view
    this.#relations = relations
    this.#nextTime = distinctTimes(() => this.#readClock())
    const remove = context.outbox.onChange(({ entry, previousState }) => {
      if (toShownState(entry) !== previousState && kindOf(entry) !== 'unsent') {
        this.#leftAtMs = monotonicNow()
      }
    })
    context.signal.addEventListener('abort', remove)
  }

  async send(data: T, key: string | undefined): Promise<string> {
    const { settings, signal } = this.#context
    const encoding = this.#encode(data, false) // Now, because the caller may change the data.
    encoding.catch(() => {}) // It is awaited in its turn.
    try {
      const entry = await runSend(settings.sessions, (isInHandler) =>
        this.#sends.run(
          () => this.#slices.run(() => this.#enqueue(encoding, key, isInHandler)),
          signal
        )
      )
      await this.shown()
      return entry.id
    } finally {
      encoding.then(({ id }) => this.#view.decoded.delete(id)).catch(() => {}) // It may never reach the list.
    }
  }

  async sendEphemeral(data: T): Promise<string> {
    const { tabs, topic, signal } = this.#context
    const untilMs = wallNow() + EPHEMERAL_TIMEOUT_MS
    return await withDeadline('send', { signal }, EPHEMERAL_TIMEOUT_MS, async (ended) => {
      const { id, message } = await this.#encode(data, true)
      await tabs.call(
        { name: 'push', topic, message: { ...message, ephemeral: true }, untilMs },
        ended.signal
      )
      return id
    })
  }

  /** See {@link Channel.retry}. A message whose entry is forgotten is taken from the archive. */
  async retry(id: string): Promise<void> {
    const { outbox, stores, topic, settings } = this.#context
    const { list } = this.#view
    const isForgotten = outbox.get(id) === undefined && list.get(id)?.reason !== undefined
    const receipts = isForgotten
      ? await stores.archive.findReceipts(topic.contentTopic, [list.factsOf(id)?.replayId ?? id])
      : []
    const hashes = receipts.map(({ messageHash }) => messageHash)
    const copies = hashes.length > 0 ? await stores.archive.get(hashes) : []
    const copy = copies.find((one) => one && !one.erased && identify(one, stores.secret).isOwn)
    if (copy === undefined) {
      await outbox.retry(id)
    } else {
      const { contentTopic, payload, version, meta } = copy
      const options = { id, pubsubTopic: topic.pubsubTopic, ordered: settings.ordered }
      const relation = await this.#relations.describe(list.contentOf(id))
      await outbox.add({ contentTopic, payload, version, meta }, options, { relation })
    }
    await this.shown()
  }

  /** Sends all failed messages again, oldest first. Related ones may be nowhere in the list, so it goes by the outbox. */
  async retryAll(): Promise<void> {
    const { outbox, signal } = this.#context
    await outbox.refresh()
    for (const { id } of listEntries(this.#context)) {
      signal.throwIfAborted()
      const entry = outbox.get(id) // Another tab may have retried or cancelled it meanwhile.
      if (entry !== undefined && kindOf(entry) === 'failed') {
        await this.#slices.run(() => outbox.retry(id))
      }
    }
    await this.shown()
  }

  /** Resolves when the view has the changes of the outbox so far, or the channel is closed. */
  async shown(): Promise<void> {
    await this.#view.change(async () => {}).catch(() => {})
  }

  /** When a message has last left the outbox. */
  movedAtMs(): number {
    return this.#leftAtMs
  }

  /** Resolves when the calls of `send` so far have ended. */
  async queued(caller: Caller): Promise<void> {
    await this.#sends.run(async () => {}, caller)
  }

  /** Gives unsent messages a last chance before their outbox is dropped. Returns an error that lists those that are lost. */
  async drain(): Promise<NotStoredError | undefined> {
    const { outbox, stores, tabs, key } = this.#context
    // A node may have relayed a message, but said that it is not stored.
    const unsent = (): OutboxEntry[] =>
      listEntries(this.#context).filter(({ state, reason }) =>
        state === 'published' ? reason === 'absent' || reason === 'too-slow' : state !== 'stored'
      )
    await withDeadline('close', {}, CLOSE_TIMEOUT_MS, (signal) =>
      this.#sends.run(async () => {
        outbox.retryNow()
        await until(outbox, () => unsent().every(isFinished), signal)
        await this.shown()
      }, signal)
    ).catch(() => {})
    const forgotten = await readForgotten(stores.archive, key)
    const dropped = forgotten?.isLost ? forgotten : undefined
    const lost = unsent()
    const detail = 'the channel has no storage, and was closed before a node confirmed delivery'
    for (const entry of lost.filter((one) => !isFinished(one))) {
      this.#view.list.setEntry({
        ...entry,
        state: entry.state === 'queued' ? 'failed' : 'unknown',
        detail
      })
    }
    const ids = lost.map(({ id }) => id)
    const cause = (tabs.state.error ?? tabs.state.topics[key]?.error)?.message ?? lost[0]?.detail
    const reason = cause ? `${detail} (${cause})` : detail
    return ids.length > 0 || dropped ? toNotStoredError(ids, reason, dropped) : undefined
  }

  /** Once the outbox has begun to save the message, nothing else may decide the outcome of the call. */
  async #enqueue(
    encoding: Promise<Encoded>,
    key: string | undefined,
    isInHandler: boolean
  ): Promise<OutboxEntry> {
    const { outbox, topic, settings, signal, released } = this.#context
    const { id, message } = await withSignals([signal], () => encoding)
    // `close` lets a message that has got this far be saved.
    const relation =
      settings.about &&
      (await withSignals([released], () => this.#relations.describeNew(id, message)))
    const options = { id, key, pubsubTopic: topic.pubsubTopic, ordered: settings.ordered }
    for (;;) {
      try {
        released.throwIfAborted()
        return await outbox.add(message, options, { relation })
      } catch (error) {
        if (!hasErrorCode(error, 'ERR_LIMIT_EXCEEDED') || !this.#mayWait(isInHandler)) {
          throw error
        }
      }
      await delay(FULL_OUTBOX_MS, signal)
    }
  }

  /** Whether to wait for room in the outbox. A consumer can always be slowed down, and others while messages leave. */
  #mayWait(isInHandler: boolean): boolean {
    const { outbox, now } = this.#context
    const oldest = outbox.list().find((entry) => kindOf(entry) === 'unsent')
    return (
      oldest !== undefined &&
      (isInHandler ||
        monotonicNow() - this.#leftAtMs < STALLED_MS ||
        Math.abs(now() - oldest.enqueuedAtMs) < STALLED_MS)
    )
  }

  /** Returns the time of writing in milliseconds. It comes after what the author has seen, since readers sort encrypted messages by it. */
  #readClock(): number {
    const { tabs, topic, now } = this.#context
    const nowMs = now()
    const time = fromMilliseconds(nowMs)
    const stored = tabs.state.newestStored?.[topic.contentTopic] ?? 0n
    const listed = this.#view.list.lastOrderBefore(time + MAX_ARRIVAL)
    const seenMs = toDate(later(listed, stored - time > MAX_LAG ? 0n : stored)).getTime()
    return seenMs > nowMs ? seenMs + 1 : nowMs
  }

  async #encode(data: T, ephemeral: boolean): Promise<Encoded> {
    const { settings, stores, tabs, topic } = this.#context
    const { contentTopic } = topic
    const network = tabs.state.maxMessageBytes
    const limit = Math.min(
      settings.maxMessageBytes ?? network ?? DEFAULT_MAX_MESSAGE_BYTES,
      network ?? Infinity
    )
    try {
      const writtenAt = this.#nextTime()
      const content = await encodeContent(settings.codec, data, {
        contentTopic,
        writtenAt,
        ephemeral,
        maxPayloadBytes: limit
      })
      const { id, meta } = createIdentity(content, stores.secret, toDate(writtenAt).getTime())
      const message = { contentTopic, ...content, meta }
      assertMessage({ ...message, timestamp: writtenAt }, limit)
      return { id, message }
    } catch (error) {
      if (hasErrorCode(error, 'ERR_MESSAGE_TOO_LARGE')) {
        error.message += `; if the nodes accept larger messages, raise ${limit === network ? 'network' : 'options'}.maxMessageBytes`
      }
      throw error
    }
  }
}

/** Returns the outbox entries of a channel's topic, except cancelled ones. */
export function listEntries({ outbox, key }: ChannelContext<unknown>): OutboxEntry[] {
  return outbox.list().filter((entry) => toKey(entry) === key && !entry.isCancelled)
}
