// What follows from the copies of a message that may have been sent.

import { copyBytes } from '../../base/lib/bytes.ts'
import { definedOnly } from '../../base/lib/checks.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { isMistimed } from '../../light-push/node-texts.ts'
import type { PushResult } from '../../light-push/result.ts'
import type { OutboxEntry, OutboxMessage, SentMessage } from './entry.ts'
import type { OutboxSettings } from './options.ts'
import { ageMs, MAX_RESEND_AGE_MS } from './push-entry.ts'

/**
 * Whether the next entry of the content topic has to wait: until this one is published, or will not be sent again. A message that
 * has a new timestamp has lost its place in the order, so it no longer blocks other entries.
 */
export function isBlocking(entry: OutboxEntry, settings: OutboxSettings): boolean {
  const { state, restamp, sent } = entry
  const isWaiting =
    state === 'sending' && ((restamp && sent.length === 1) || isFresh(entry, settings))
  return state === 'queued' || isWaiting
}

/** Returns the other nodes that can't show whether a message was relayed: they got it from us without an answer, or refuse its timestamp. */
export function findSilent({ attempts }: PushResult, acceptedBy: readonly string[]): string[] {
  const isCorrected = attempts.some((one) => isMistimed(one) && acceptedBy.includes(one.peerId))
  return attempts.flatMap((one) =>
    one.reason === 'no-answer' || (isMistimed(one) && !isCorrected) ? one.peerId : []
  )
}

export function isFresh({ sent }: OutboxEntry, settings: OutboxSettings): boolean {
  const last = sent.at(-1)
  return last !== undefined && ageMs(last, settings) < MAX_RESEND_AGE_MS
}

export function findAccepted({ sent }: OutboxEntry): SentMessage | undefined {
  return sent.findLast(({ acceptedBy }) => acceptedBy !== undefined)
}

/** Returns the accepted copies that are still dated ahead of the clock. */
export function listAhead(
  entries: readonly OutboxEntry[],
  settings: OutboxSettings
): Pick<StoredMessage, 'contentTopic' | 'timestamp'>[] {
  return entries.flatMap((entry) => {
    const copy = findAccepted(entry)
    return copy && ageMs(copy, settings) === 0 ? { ...copy, contentTopic: entry.contentTopic } : []
  })
}

/** Returns a message exactly as it was sent. */
export function toStoredMessage(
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
