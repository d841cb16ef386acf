import { hasErrorCode, isWakuLightError, StorageError } from '../errors.ts'
import { compareBytes, copyBytes } from '../lib/bytes.ts'
import { fromMilliseconds, toDate } from '../lib/time.ts'
import { MAX_ARRIVAL_MS } from '../light-push/prepare.ts'
import { namesProof, type RateLimitProver } from '../light-push/proof.ts'
import type { PushAttempt, PushResult } from '../light-push/result.ts'
import { messageHash } from '../message/message.ts'
import { MIN_BYTES_PER_MS } from '../peers/link.ts'
import type { OutboxEntry, OutboxMessage, SentMessage } from './entry.ts'
import type { OutboxSettings } from './options.ts'
import { type EntryChange, type OutboxSession, writeEntry } from './session.ts'

/** Store nodes drop messages that are more than 20 s off their clock, so identical bytes are not sent later than this. */
export const MAX_RESEND_AGE_MS = 15_000
/** A prover may have to download its keys first. */
const PROVER_TIMEOUT_MS = 600_000
const MIN_PUSH_TIMEOUT_MS = 1_000
/** Status codes of a permanent refusal. The older protocol has no codes. */
const PERMANENT_REFUSALS: readonly (number | undefined)[] = [400, 403, 413, 420, 421, undefined]
const MAX_DETAIL_LENGTH = 500
const UNRELAYED = 'the node has no relay peers, so readers at other nodes may not get the message'

/** Returns the time in milliseconds by the device's clock, less a skew. */
function readClock(settings: OutboxSettings, skewMs = 0): number {
  return settings.clock() + settings.skewMs() - skewMs
}

/** How far a message is from the current time. Its timestamp is in the future if the clock was set back. */
export function ageMs({ timestamp, skewMs }: SentMessage, settings: OutboxSettings): number {
  return Math.abs(readClock(settings, skewMs) - toDate(timestamp).getTime())
}

/**
 * Pushes the content of an entry: as the `previous` message, or with a new timestamp.
 *
 * The light push client calls `proof` after it has fixed the timestamp, and waits for it before it sends anything. This is
 * where the message is saved as `sending`. It calls `proof` again if a node refuses the first one.
 *
 * @param skewMs - subtracted from the device's clock
 */
export async function pushEntry(
  session: OutboxSession,
  entry: OutboxEntry,
  message: OutboxMessage,
  previous: SentMessage | undefined,
  skewMs: number
): Promise<PushResult> {
  const { components, entries, settings, signal, nextTimestamp } = session
  const { proof: prover } = settings
  const clock = (): number => readClock(settings, skewMs)
  const createTimestamp = (): bigint =>
    previous?.timestamp ?? nextTimestamp() + fromMilliseconds(settings.skewMs() - skewMs)
  const timestamp = createTimestamp() // An app's own client does not ask for a later one.
  let oldProof = previous?.proof
  let hasEnded = false
  let saving: Promise<unknown> | undefined

  const saveBeforeSending: RateLimitProver = async (prepared, pubsubTopic, context) => {
    const proof =
      oldProof ?? copyBytes((await prover?.(prepared, pubsubTopic, context)) ?? new Uint8Array(0))
    oldProof = undefined
    const copy = {
      messageHash: messageHash(pubsubTopic, prepared),
      timestamp: prepared.timestamp ?? timestamp,
      pubsubTopic,
      proof,
      ...(skewMs !== 0 && { skewMs })
    }
    const isChanged = previous && compareBytes(previous.messageHash, copy.messageHash) !== 0
    if (hasEnded || signal.aborted || isChanged) {
      throw new StorageError('failed', 'the message must not be sent any more')
    }
    saving = writeEntry(session, entries.get(entry.id) ?? entry, {
      state: entry.state === 'published' ? 'published' : 'sending',
      attempts: entry.attempts + 1,
      sent: [...entry.sent.filter((other) => other !== previous), copy],
      isRetried: undefined
    })
    await saving
    return proof
  }

  const isProving = prover !== undefined && previous === undefined
  saveBeforeSending.prepare = isProving ? prover.prepare?.bind(prover) : undefined
  const spentMs = Math.max(0, clock() - toDate(timestamp).getTime())
  try {
    return await components.lightPush.push(
      { ...message, timestamp },
      {
        pubsubTopic: previous?.pubsubTopic ?? entry.pubsubTopic,
        proof: saveBeforeSending,
        signal,
        outbox: { now: clock, createTimestamp },
        timeoutMs: isProving
          ? PROVER_TIMEOUT_MS
          : Math.max(MIN_PUSH_TIMEOUT_MS, MAX_RESEND_AGE_MS - spentMs)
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

/** Whether sending the message again would fail again. */
export function isRejected({ attempts, error }: PushResult): boolean {
  const isAnswer = error === undefined || hasErrorCode(error, 'ERR_REMOTE_STATUS')
  return isInvalid(error) || (isAnswer && attempts.length > 0 && attempts.every(isPermanentRefusal))
}

/** Returns the details to save if the link was too slow for the message. */
export function toTooSlow({ error }: PushResult): EntryChange | undefined {
  return hasErrorCode(error, 'ERR_LIMIT_EXCEEDED') && error.limit === MAX_ARRIVAL_MS
    ? { reason: 'too-slow', detail: error.message }
    : undefined
}

/** Whether one late upload settles it. Otherwise an outage or other uploads may have held the message up. */
export function isTooLargeForLink(entry: OutboxEntry, { attempts }: PushResult): boolean {
  return (
    entry.ordered !== false &&
    entry.sizeBytes > MAX_ARRIVAL_MS * MIN_BYTES_PER_MS &&
    attempts.some(({ status, durationMs }) => status === 'published' && durationMs > MAX_ARRIVAL_MS)
  )
}

/**
 * Returns the details to save after a push that was not published. logos-delivery answers "no relay peers" for a message that it
 * knows too, so only the first answer to a timestamp tells whether the node is alone.
 *
 * @param repeated - the entry before the push, if that sent identical bytes again
 */
export function toUnpublished(result: PushResult, repeated: OutboxEntry | undefined): EntryChange {
  const details = toDetails(result)
  const first = repeated ?? result.attempts.find(({ status }) => status !== 'failed')
  return (
    toUnrelayed(first) ?? (toUnrelayed(details) ? { ...details, reason: 'no-answer' } : details)
  )
}

/** Returns the details to keep if a node without relay peers has taken the message. */
export function toUnrelayed({
  reason,
  statusCode
}: Pick<EntryChange, 'reason' | 'statusCode'> = {}): EntryChange | undefined {
  return reason === 'not-relayed' ? { reason, statusCode, detail: UNRELAYED } : undefined
}

function isPermanentRefusal({ reason, statusCode }: PushAttempt): boolean {
  return reason === 'refused' && PERMANENT_REFUSALS.includes(statusCode)
}

function isInvalid(error: unknown): boolean {
  return hasErrorCode(error, 'ERR_INVALID_ARGUMENT', 'ERR_MESSAGE_TOO_LARGE')
}

function toDetails({ status, attempts, error, hint, waitingUntilMs }: PushResult): EntryChange {
  if (waitingUntilMs !== undefined) {
    return { reason: 'no-quota', waitingUntilMs, detail: (error as Error).message }
  }
  const deciding = attempts.filter((attempt) => attempt.status === status)
  const last = deciding.findLast(namesProof) ?? deciding.at(-1)
  const detail = last?.statusDesc ?? (error instanceof Error ? error.message : error)
  // A prover that could not renew its proof knows more than the hint.
  const cause =
    error instanceof Error && !isWakuLightError(error)
      ? error.message.slice(0, MAX_DETAIL_LENGTH)
      : hint
  return {
    reason: last?.reason ?? (isInvalid(error) ? 'invalid' : 'not-sent'),
    statusCode: last?.statusCode,
    detail:
      typeof detail === 'string'
        ? detail.slice(0, MAX_DETAIL_LENGTH) + (hint ? `; ${cause}` : '')
        : undefined
  }
}
