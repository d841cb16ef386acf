import {
  hasErrorCode,
  InvalidArgumentError,
  MessageTooLargeError,
  NotStoredError
} from '../../errors.ts'
import { Pauses, retry } from '../../lib/backoff.ts'
import { copyBytes } from '../../lib/bytes.ts'
import { isBytes } from '../../lib/checks.ts'
import { monotonicNow, wallNow } from '../../lib/clock.ts'
import { Semaphore } from '../../lib/concurrency.ts'
import { until, withDeadline } from '../../lib/deadline.ts'
import { distinctTimes } from '../../lib/time.ts'
import type { EncodedContent } from '../../message/codec.ts'
import { createIdentity } from '../../message/identity.ts'
import { assertMessage, DEFAULT_MAX_MESSAGE_BYTES } from '../../message/message.ts'
import { isFinished, type OutboxEntry, type OutboxMessage } from '../../outbox/entry.ts'
import type { ChannelContext } from '../context.ts'
import { toKey } from '../topics.ts'
import type { View } from '../view/view.ts'
import { runSend } from './handlers.ts'

const EPHEMERAL_TIMEOUT_MS = 5_000
/** How long a channel without a storage waits for unsent messages when it is closed. */
const CLOSE_TIMEOUT_MS = 5_000
/** Pause of a consumer whose outbox is full. */
const FULL_OUTBOX_MS = 500

interface Encoded {
  readonly id: string
  readonly message: OutboxMessage
}

/** Encodes the messages of a channel, hands them over for sending, and waits for the outcome. */
export class Sender<T> {
  readonly #context: ChannelContext<T>
  readonly #view: View<T>
  /** Keeps messages in the order of the calls, however long each takes to encode. */
  readonly #sends = new Semaphore(1, Infinity)
  readonly #nextTime: () => bigint

  constructor(context: ChannelContext<T>, view: View<T>) {
    this.#context = context
    this.#view = view
    this.#nextTime = distinctTimes(context.now)
  }

  async send(data: T, key: string | undefined): Promise<string> {
    const { settings, signal } = this.#context
    const encoding = this.#encode(data) // Now, because the caller may change the data.
    encoding.catch(() => {}) // It is awaited in its turn.
    const entry = await runSend(settings.sessions, (mayWait) =>
      this.#sends.run(async () => await this.#enqueue(await encoding, key, mayWait), signal)
    )
    await this.shown()
    return entry.id
  }

  async sendEphemeral(data: T): Promise<string> {
    const { tabs, topic, signal } = this.#context
    const untilMs = wallNow() + EPHEMERAL_TIMEOUT_MS
    return await withDeadline('send', { signal }, EPHEMERAL_TIMEOUT_MS, async (ended) => {
      const { id, message } = await this.#encode(data)
      await tabs.call(
        { name: 'push', topic, message: { ...message, ephemeral: true }, untilMs },
        ended.signal
      )
      return id
    })
  }

  /** Resolves when the view has the changes of the outbox so far, or the channel is closed. */
  async shown(): Promise<void> {
    await this.#view.change(async () => {}).catch(() => {})
  }

  /**
   * Waits until the messages so far are stored.
   *
   * @param patienceMs - how long to wait for the next one
   */
  async flush(signal: AbortSignal, timeoutMs: number, patienceMs: number): Promise<void> {
    const { outbox, tabs, key } = this.#context
    const endMs = monotonicNow() + timeoutMs
    // A consumer's message may wait for room in the outbox for any length of time.
    const isQueued = await withDeadline(
      'flush',
      { signal },
      Math.max(patienceMs, FULL_OUTBOX_MS),
      (ended) => this.#sends.run(async () => true, ended)
    ).catch(() => signal.throwIfAborted())
    await outbox.refresh()
    // The outbox forgets finished entries.
    const entries = new Map(this.#entries().map((entry) => [entry.id, entry]))
    const remove = outbox.onChange(
      ({ entry }) => entries.has(entry.id) && entries.set(entry.id, entry)
    )
    const missing = (): OutboxEntry[] =>
      [...entries.values()].filter(
        ({ id, state, isCancelled }) =>
          !isCancelled && state !== 'stored' && this.#view.list.get(id)?.status !== 'stored'
      )
    const limit = {
      signal,
      timeoutMs: timeoutMs < Infinity ? Math.max(1, endMs - monotonicNow()) : undefined
    }
    let fewest = Infinity
    await withDeadline('flush', limit, patienceMs, (deadline) => {
      const isDone = (): boolean => {
        const pending = missing().filter((entry) => !isFinished(entry))
        const steps = pending.length + pending.filter(({ state }) => state !== 'published').length
        if (steps < fewest) {
          fewest = steps
          deadline.renew()
        }
        return !isQueued || steps === 0
      }
      return until(outbox, isDone, deadline.follow(outbox.workOn([...entries.keys()])))
    })
      .catch(() => signal.throwIfAborted())
      .finally(remove)
    await this.shown()
    const [first] = missing()
    if (first !== undefined || !isQueued) {
      const error =
        first && isFinished(first) ? undefined : (tabs.state.error ?? tabs.state.topics[key]?.error)
      throw new NotStoredError(
        missing().map(({ id }) => id),
        error?.message ?? first?.detail ?? first?.reason ?? 'the time is up'
      )
    }
  }

  /** Gives unsent messages a last chance before their outbox is dropped. Returns an error that lists those that are lost. */
  async drain(): Promise<NotStoredError | undefined> {
    const { outbox } = this.#context
    const unsent = (): OutboxEntry[] =>
      this.#entries().filter(({ state }) => state !== 'published' && state !== 'stored')
    await withDeadline('close', {}, CLOSE_TIMEOUT_MS, (signal) =>
      this.#sends.run(async () => {
        outbox.retryNow()
        await until(outbox, () => unsent().every(isFinished), signal)
        await this.shown()
      }, signal)
    ).catch(() => {})
    const lost = unsent()
    const detail = 'the channel was closed, and has no storage to send them from later'
    for (const entry of lost.filter((one) => !isFinished(one))) {
      this.#view.list.setEntry({
        ...entry,
        state: entry.state === 'queued' ? 'failed' : 'unknown',
        detail
      })
    }
    return lost.length === 0
      ? undefined
      : new NotStoredError(
          lost.map(({ id }) => id),
          detail
        )
  }

  async #enqueue(
    { id, message }: Encoded,
    key: string | undefined,
    mayWait: boolean
  ): Promise<OutboxEntry> {
    const { outbox, topic, settings, signal } = this.#context
    const options = { id, key, pubsubTopic: topic.pubsubTopic, ordered: settings.ordered, signal }
    const enqueue = (): Promise<OutboxEntry> => outbox.enqueue(message, options)
    return await retry(new Pauses(), enqueue, signal, (error) => {
      if (
        mayWait &&
        hasErrorCode(error, 'ERR_LIMIT_EXCEEDED') &&
        !outbox.list().every(isFinished)
      ) {
        return FULL_OUTBOX_MS
      }
      throw error
    })
  }

  #entries(): OutboxEntry[] {
    const { outbox, key } = this.#context
    return outbox.list().filter((entry) => toKey(entry) === key && !entry.isCancelled)
  }

  async #encode(data: T): Promise<Encoded> {
    const { settings, tabs } = this.#context
    const network = tabs.state.maxMessageBytes
    const limit = Math.min(
      settings.maxMessageBytes ?? network ?? DEFAULT_MAX_MESSAGE_BYTES,
      network ?? Infinity
    )
    try {
      return await this.#encodeWithin(data, limit)
    } catch (error) {
      if (hasErrorCode(error, 'ERR_MESSAGE_TOO_LARGE')) {
        error.message += `; if the nodes allow more, raise ${limit === network ? 'network' : 'options'}.maxMessageBytes`
      }
      throw error
    }
  }

  async #encodeWithin(data: T, limit: number): Promise<Encoded> {
    const {
      settings,
      stores,
      topic: { contentTopic },
      now
    } = this.#context
    const writtenAt = this.#nextTime()
    const result = settings.codec.encode(data, {
      contentTopic,
      writtenAt,
      maxPayloadBytes: limit
    })
    // Awaiting a result that is there already would let the caller change its buffer.
    const content = ('then' in Object(result) ? await result : result) as EncodedContent
    if (!isBytes(content?.payload)) {
      throw new InvalidArgumentError('codec.encode', 'must return { payload }')
    }
    const { payload, version } = content
    if (payload.length > limit) {
      throw new MessageTooLargeError(payload.length, limit) // Hashing it could take seconds.
    }
    const { id, meta } = createIdentity(content, stores.secret, now())
    const message = { contentTopic, payload: copyBytes(payload), version, meta }
    assertMessage({ ...message, timestamp: writtenAt }, limit)
    return { id, message }
  }
}
