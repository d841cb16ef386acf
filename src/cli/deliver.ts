import { monotonicNow, wallNow } from '../base/lib/async/clock.ts'
import { hasErrorCode } from '../errors.ts'
import type { OutgoingMessage, PushResult } from '../light-push/index.ts'
import { isRefusal, listCauses } from './failures.ts'

/** What {@link deliver} needs to publish one payload. */
export interface Delivery {
  /** Encrypts the payload anew, because that ties it to the time. */
  encode(): Promise<OutgoingMessage>
  push(message: OutgoingMessage, timeoutMs?: number): Promise<PushResult>
  /** Asks a store whether it has the message of a push. */
  isStored(result: PushResult): Promise<boolean>
  /** Pauses before the next attempt. Returns false to give up. */
  wait(result: PushResult): Promise<boolean>
}

/** Stores refuse a message that is 20 s old. So the same bytes are sent again only for this long, each time with a short limit. */
const REPEAT_MS = 10_000
const REPEAT_TIMEOUT_MS = 5_000

/** A message that no store has after this time will not get there any more. */
const SETTLED_MS = 22_000

/** Publishes a message through an outage. One that may have left gets a new timestamp only if the store says that it has not. */
export async function deliver(delivery: Delivery): Promise<PushResult> {
  for (;;) {
    const message = await delivery.encode()
    const result = await delivery.push(message)
    const settled = result.status === 'unknown' ? await settle(delivery, message, result) : result
    if (settled === undefined) {
      continue // Finding out that it is lost has taken long enough.
    }
    if (settled.status !== 'failed' || !mayPass(settled) || !(await delivery.wait(result))) {
      return settled
    }
  }
}

/** True if a node has refused this message, such as for its size, and may accept the next one. */
export function isBadMessage({ attempts }: PushResult): boolean {
  return attempts.some(
    ({ reason, statusCode = 400 }) => reason === 'refused' && [400, 413, 420].includes(statusCode)
  )
}

function mayPass(result: PushResult): boolean {
  const { attempts } = result
  return (
    !isBadMessage(result) &&
    (attempts.length === 0 || attempts.some(({ retryHelps }) => retryHelps))
  )
}

/** Finds out what became of a message that may have left. Returns undefined if it is lost. */
async function settle(
  delivery: Delivery,
  message: OutgoingMessage,
  unknown: PushResult
): Promise<PushResult | undefined> {
  const { timestamp, attempts } = unknown
  const endedAtMs = monotonicNow()
  const stampedAtMs = Number((timestamp ?? 0n) / 1_000_000n)
  // A node without relay peers may store the message, but that does not publish it.
  const isUnrelayed = attempts.some(({ reason }) => reason === 'not-relayed')
  const isFresh = (): boolean => wallNow() - stampedAtMs < REPEAT_MS
  for (;;) {
    const isSettled = monotonicNow() - endedAtMs > SETTLED_MS
    const stored = message.ephemeral ? 'never' : await delivery.isStored(unknown).catch(toAnswer)
    if (stored === true) {
      const published = { ...unknown, status: 'published', error: undefined } as PushResult
      return isUnrelayed ? unknown : published
    }
    if (stored === false && isSettled) {
      return undefined
    }
    if ((stored === 'never' && (isUnrelayed || !isFresh())) || !(await delivery.wait(unknown))) {
      return unknown
    }
    if (isFresh()) {
      const again = await delivery.push({ ...message, timestamp }, REPEAT_TIMEOUT_MS)
      if (again.status === 'published') {
        return again
      }
    }
  }
}

/** Tells when a store that has failed will answer. */
function toAnswer(error: unknown): 'later' | 'never' {
  const isUnsupported = listCauses(error).some((cause) => hasErrorCode(cause, 'ERR_UNSUPPORTED'))
  return isUnsupported || isRefusal(error) ? 'never' : 'later'
}
