import { hasErrorCode, isWakuLightError, StorageError } from '../errors.ts'
import { compareBytes, copyBytes } from '../lib/bytes.ts'
import { toDate } from '../lib/time.ts'
import { namesProof, type RateLimitProver } from '../light-push/proof.ts'
import type { PushAttempt, PushResult } from '../light-push/result.ts'
import { messageHash } from '../message/message.ts'
import type { OutboxEntry, OutboxMessage, SentMessage } from './entry.ts'
import { type EntryChange, type OutboxSession, writeEntry } from './session.ts'

/** Store nodes drop messages that are more than 20 s off their clock, so identical bytes are not sent later than this. */
export const MAX_RESEND_AGE_MS = 15_000
/** A prover may have to download its keys first. */
const PROVER_TIMEOUT_MS = 600_000
const MIN_PUSH_TIMEOUT_MS = 1_000
/** Status codes of a permanent refusal. The older protocol has no codes. */
const PERMANENT_REFUSALS: readonly (number | undefined)[] = [400, 413, 420, 421, undefined]
const MAX_DETAIL_LENGTH = 500

/**
 * Pushes the content of an entry: as the `previous` message, or with a new timestamp.
 *
 * The light push client calls `proof` after it has fixed the timestamp, and waits for it before it sends anything. This is
 * where the message is saved as `sending`. It calls `proof` again if a node refuses the first one.
 */
export async function pushEntry(
  session: OutboxSession,
  entry: OutboxEntry,
  message: OutboxMessage,
  previous: SentMessage | undefined
): Promise<PushResult> {
  const { components, entries, settings, signal, nextTimestamp } = session
  const { proof: prover, clock } = settings
  const createTimestamp = (): bigint => previous?.timestamp ?? nextTimestamp()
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
      proof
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
  return (
    isInvalid(error) ||
    (error === undefined && attempts.length > 0 && attempts.every(isPermanentRefusal))
  )
}

function isPermanentRefusal({ reason, statusCode }: PushAttempt): boolean {
  return reason === 'refused' && PERMANENT_REFUSALS.includes(statusCode)
}

function isInvalid(error: unknown): boolean {
  return hasErrorCode(error, 'ERR_INVALID_ARGUMENT', 'ERR_MESSAGE_TOO_LARGE')
}

export function toDetails({
  status,
  attempts,
  error,
  hint,
  waitingUntilMs
}: PushResult): EntryChange {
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
