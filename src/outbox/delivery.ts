import { hasErrorCode, StorageError } from '../errors.ts'
import { compareBytes, copyBytes } from '../lib/bytes.ts'
import { definedOnly } from '../lib/checks.ts'
import { NANOSECONDS_PER_MS } from '../lib/time.ts'
import { isAlreadySeen } from '../light-push/attempt.ts'
import { findInStore } from '../light-push/look-up.ts'
import type { PushAttempt, PushResult } from '../light-push/result.ts'
import { messageHash, type StoredMessage, type WakuMessage } from '../message/message.ts'
import { isFinished, type OutboxEntry, type OutboxMessage, type SentMessage } from './entry.ts'
import type { OutboxComponents } from './options.ts'
import {
  type EntryChange,
  finishEntry,
  type OutboxSession,
  saveEntry,
  writeEntry
} from './session.ts'

/** Store nodes drop messages that are more than 20 s off their clock, so identical bytes are not sent later than this. */
const MAX_RESEND_AGE_MS = 15_000
/**
 * Store nodes have received a message after this time, or never will. Doubles with each new timestamp, so that a message is sent
 * again with growing pauses.
 */
const SETTLING_MS = 25_000
/** How often a message gets a new timestamp without the app asking for it. */
const MAX_RESTAMPS = 5
/** Failed look-ups in a row after which a message that no node has accepted is sent again without asking a store node. */
const MAX_FAILED_LOOKUPS = 5
/** Pause before the first look-up of a message that was just sent. Doubles with each further one. */
const CONFIRM_PAUSE_MS = 1_000
const LOOKUP_TIMEOUT_MS = 15_000
const MIN_PUSH_TIMEOUT_MS = 1_000
/** Status codes of a permanent refusal. The older protocol has no codes. */
const PERMANENT_REFUSALS: readonly (number | undefined)[] = [400, 413, 420, 421, undefined]
const MAX_DETAIL_LENGTH = 500

/** Brings one entry to its final state. Each step starts from the saved entry, so a crash between two steps does no harm. */
export class Delivery {
  readonly #session: OutboxSession
  readonly #id: string
  /** Lets the next entry of the content topic start. */
  readonly #unblock: () => void
  #failures = 0
  /** Look-ups since the message was last sent. */
  #lookups = 0
  /** Failed look-ups in a row. */
  #failedLookups = 0

  constructor(session: OutboxSession, id: string, unblock: () => void) {
    this.#session = session
    this.#id = id
    this.#unblock = unblock
  }

  /** Rejects if the session ends first. */
  async run(): Promise<void> {
    const { entries, pauses, semaphores, settings, signal } = this.#session
    for (;;) {
      signal.throwIfAborted()
      const entry = entries.get(this.#id)
      if (entry === undefined || isFinished(entry)) {
        return
      }
      if (!isBlocking(entry, settings.clock())) {
        this.#unblock()
      }
      const { waking } = pauses // Read before the step, so that a call of retryNow() during it counts.
      let pauseMs: number | undefined
      try {
        pauseMs = await semaphores[entry.ordered === false ? 'unordered' : 'ordered'].run(
          () => this.#step(entry),
          signal
        )
      } catch {
        signal.throwIfAborted()
        pauseMs = this.#backOffMs() // The storage or the archive has failed.
      }
      if (pauseMs !== undefined && (await pauses.wait(pauseMs, waking, signal))) {
        this.#failures = 0
        this.#failedLookups = 0
      }
    }
  }

  /** Returns how long to wait before the next step, in milliseconds. */
  async #step(entry: OutboxEntry): Promise<number | undefined> {
    const { state, sent } = entry
    const { settings, components } = this.#session
    if (state === 'stored' || (state === 'published' && entry.confirm === 'published')) {
      return await this.#finish(entry, { state })
    }
    const store = entry.ephemeral || sent.length === 0 ? undefined : components.store
    const found = store === undefined ? undefined : await this.#lookUp(entry, store)
    if (typeof found === 'object') {
      const copies = sent.map((copy) => (copy === found ? { ...copy, isStored: true } : copy))
      return await this.#finish(entry, { state: 'stored', sent: copies })
    }
    const nowMs = settings.clock()
    if (nowMs - entry.enqueuedAtMs > settings.maxAgeMs) {
      return await this.#giveUp(entry, { reason: 'too-old' })
    }
    const last = sent.at(-1)
    const isRetried =
      (this.#session.entries.retried.delete(entry.id) && entry.restamp) || entry.isRetried
    if (last === undefined || isRetried) {
      return await this.#send({ ...entry, isRetried })
    }
    if (state === 'sending' && isFresh(entry, nowMs)) {
      return await this.#send(entry, last)
    }
    const settlingMs = SETTLING_MS * 2 ** (sent.length - 1) - ageMs(last, nowMs)
    if (store !== undefined && settlingMs > 0) {
      return Math.min(settlingMs, CONFIRM_PAUSE_MS * 2 ** ++this.#lookups)
    }
    const isLost =
      found === false || (state === 'sending' && this.#failedLookups >= MAX_FAILED_LOOKUPS)
    if (isLost && entry.restamp && sent.length <= MAX_RESTAMPS) {
      return await this.#send(entry)
    }
    return found === 'no-answer'
      ? this.#backOffMs()
      : await this.#giveUp(entry, { reason: found === false ? 'absent' : 'unconfirmed' })
  }

  async #lookUp(
    { sent, contentTopic }: OutboxEntry,
    store: NonNullable<OutboxComponents['store']>
  ): Promise<SentMessage | false | undefined | 'no-answer'> {
    const { signal } = this.#session
    try {
      const found = await findInStore(store, contentTopic, sent, {
        pushedTo: sent.flatMap(({ acceptedBy = [] }) => acceptedBy),
        signal,
        timeoutMs: LOOKUP_TIMEOUT_MS
      })
      this.#failedLookups = 0
      return found
    } catch {
      signal.throwIfAborted()
      this.#failedLookups++
      return 'no-answer'
    }
  }

  /**
   * Pushes the content of an entry.
   *
   * @param previous - sends the identical message again. Otherwise it gets a new timestamp.
   */
  async #send(entry: OutboxEntry, previous?: SentMessage): Promise<number | undefined> {
    const session = this.#session
    const message = await session.components.storage.message(entry.id)
    if (message === undefined) {
      return await this.#giveUp(entry, { reason: 'lost' })
    }
    const result = await this.#push(entry, message, previous)
    const saved = session.entries.get(entry.id) ?? entry
    const acceptedBy = result.attempts
      .filter((one) => one.status === 'published' || (previous && isAlreadySeen(one)))
      .map(({ peerId }) => peerId)
    if (result.status === 'published' || acceptedBy.length > 0) {
      this.#lookups = 0
      const sent = saved.sent.map((copy, index) =>
        index === saved.sent.length - 1 ? { ...copy, acceptedBy } : copy
      )
      if (saved.confirm === 'published') {
        return await this.#finish(saved, { state: 'published', sent })
      }
      await saveEntry(session, saved, { state: 'published', sent })
      this.#unblock()
      return CONFIRM_PAUSE_MS
    }
    const { state, sent, isRetried } = entry
    const change = {
      ...toDetails(result),
      ...(result.status === 'failed' && { state, sent, isRetried }) // Nothing was sent.
    }
    if (result.status === 'failed' && previous === undefined && isRejected(result)) {
      return await this.#giveUp(saved, change)
    }
    const pauseMs = this.#backOffMs()
    const nextAttemptAtMs = session.settings.clock() + pauseMs
    await saveEntry(session, saved, { ...change, nextAttemptAtMs })
    return pauseMs
  }

  /**
   * The light push client calls `proof` after it has fixed the timestamp, and waits for it before it sends anything. This is
   * where the message is saved as `sending`. It calls `proof` again if a node refuses the first one.
   */
  async #push(
    entry: OutboxEntry,
    message: OutboxMessage,
    previous: SentMessage | undefined
  ): Promise<PushOutcome> {
    const { components, entries, settings, signal, nextTimestamp } = this.#session
    const timestamp = previous?.timestamp ?? nextTimestamp()
    let oldProof = previous?.proof
    let hasEnded = false
    let saving: Promise<unknown> | undefined

    const saveBeforeSending = async (
      prepared: WakuMessage,
      pubsubTopic: string
    ): Promise<Uint8Array> => {
      const proof = oldProof ?? (await settings.proof?.(prepared, pubsubTopic)) ?? new Uint8Array(0)
      oldProof = undefined
      const copy = {
        messageHash: messageHash(pubsubTopic, prepared),
        timestamp,
        pubsubTopic,
        proof
      }
      const isChanged = previous && compareBytes(previous.messageHash, copy.messageHash) !== 0
      if (hasEnded || signal.aborted || isChanged) {
        throw new StorageError('failed', 'the message must not be sent any more')
      }
      saving = writeEntry(this.#session, entries.get(entry.id) ?? entry, {
        state: entry.state === 'published' ? 'published' : 'sending',
        attempts: entry.attempts + 1,
        sent: [...entry.sent.filter((other) => other !== previous), copy],
        isRetried: undefined
      })
      await saving
      return proof
    }

    const spentMs = Math.max(0, settings.clock() - toMilliseconds(timestamp))
    try {
      return await components.lightPush.push(
        { ...message, timestamp },
        {
          pubsubTopic: previous?.pubsubTopic ?? entry.pubsubTopic,
          proof: saveBeforeSending,
          signal,
          timeoutMs: Math.max(MIN_PUSH_TIMEOUT_MS, MAX_RESEND_AGE_MS - spentMs)
        }
      )
    } catch (error) {
      signal.throwIfAborted()
      return { status: 'failed', attempts: [], error } // A push rejects only if nothing was sent.
    } finally {
      hasEnded = true
      await saving?.catch(() => {}) // The next change must be written after this one.
    }
  }

  /** Ends an entry that was not delivered as requested. A message that a node has accepted remains `published`. */
  async #giveUp(entry: OutboxEntry, change: EntryChange): Promise<undefined> {
    const { state = entry.state } = change
    if (state === 'published') {
      await this.#finish(entry, { ...change, state })
    } else {
      const end = state === 'queued' ? 'failed' : 'unknown'
      await finishEntry(this.#session, entry, { ...change, state: end })
    }
  }

  /** Ends an entry that was published. Its message reaches the archive before the outbox deletes the content. */
  async #finish(entry: OutboxEntry, change: EntryChange): Promise<undefined> {
    const { archive, storage } = this.#session.components
    let saved = entry
    if (archive !== undefined) {
      if (change.state !== entry.state) {
        saved = await saveEntry(this.#session, entry, change)
        this.#unblock()
      }
      const message = await storage.message(entry.id)
      const copy = saved.sent.findLast(({ isStored }) => isStored) ?? findAccepted(saved)
      if (message !== undefined && copy !== undefined) {
        const confirmed = copy.isStored ? [copy] : []
        await archive.putMany([toStoredMessage(message, copy)], { confirmed })
      }
    }
    await finishEntry(this.#session, saved, change)
  }

  #backOffMs(): number {
    return this.#session.pauses.backoffMs(this.#failures++)
  }
}

type PushOutcome = Pick<PushResult, 'status' | 'attempts' | 'error'>

/**
 * Whether the next entry of the content topic has to wait: until this one is published, or will not be sent again. A message that
 * has a new timestamp has lost its place in the order, so it no longer blocks other entries.
 */
function isBlocking(entry: OutboxEntry, nowMs: number): boolean {
  const { state, restamp, sent } = entry
  const isWaiting = state === 'sending' && ((restamp && sent.length === 1) || isFresh(entry, nowMs))
  return state === 'queued' || isWaiting
}

function isFresh({ sent }: OutboxEntry, nowMs: number): boolean {
  const last = sent.at(-1)
  return last !== undefined && ageMs(last, nowMs) < MAX_RESEND_AGE_MS
}

/** How far a message is from the current time. Its timestamp is in the future if the clock was set back. */
function ageMs({ timestamp }: SentMessage, nowMs: number): number {
  return Math.abs(nowMs - toMilliseconds(timestamp))
}

function toMilliseconds(timestamp: bigint): number {
  return Number(timestamp / NANOSECONDS_PER_MS)
}

function findAccepted({ sent }: OutboxEntry): SentMessage | undefined {
  return sent.findLast(({ acceptedBy }) => acceptedBy !== undefined)
}

/** Returns a message exactly as it was sent. */
function toStoredMessage(
  { payload, meta, ...message }: OutboxMessage,
  { messageHash, timestamp, pubsubTopic, proof }: SentMessage
): StoredMessage {
  return definedOnly({
    ...message,
    payload: copyBytes(payload),
    meta: meta && copyBytes(meta),
    timestamp,
    rateLimitProof: proof.length > 0 ? copyBytes(proof) : undefined,
    pubsubTopic,
    messageHash
  })
}

/** Whether sending the message again would fail again. */
function isRejected({ attempts, error }: PushOutcome): boolean {
  return isInvalid(error) || (attempts.length > 0 && attempts.every(isPermanentRefusal))
}

function isPermanentRefusal({ reason, statusCode }: PushAttempt): boolean {
  return reason === 'refused' && PERMANENT_REFUSALS.includes(statusCode)
}

function isInvalid(error: unknown): boolean {
  return hasErrorCode(error, 'ERR_INVALID_ARGUMENT', 'ERR_MESSAGE_TOO_LARGE')
}

function toDetails({ status, attempts, error }: PushOutcome): EntryChange {
  const last = attempts.findLast((attempt) => attempt.status === status)
  const detail = last?.statusDesc ?? (error instanceof Error ? error.message : error)
  return {
    reason: last?.reason ?? (isInvalid(error) ? 'invalid' : 'not-sent'),
    statusCode: last?.statusCode,
    detail: typeof detail === 'string' ? detail.slice(0, MAX_DETAIL_LENGTH) : undefined
  }
}
