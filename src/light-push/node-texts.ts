// Reads what our service node says about a message, beyond its status code.

import { fromHex, toHex } from '../base/lib/bytes.ts'
import { NotStoredError } from '../errors.ts'
import type { PreparedMessage, PushOutcome } from './result.ts'

/** A request id with this ending asks the node to refuse a message that it can't store because of its timestamp, instead of relaying it. */
export const MUST_STORE = '+store'

const NOT_STORED = /not stored: (the timestamp is (\d{1,12}) s (ahead of|behind) the node's clock)/

/** The operator's own words are in hex, so that no client takes them for a status. */
const NOT_ACCEPTED = /does not accept the .*content(?:.*\(reason ((?:[\da-f]{2})+)\))?/

/** Returns how far a node has found the timestamp ahead of its clock, in milliseconds, if it therefore hasn't stored the message. */
export function readLeadMs({ statusDesc = '' }: PushOutcome): number | undefined {
  const [, , seconds, direction] = NOT_STORED.exec(statusDesc) ?? []
  // The node rounds up.
  return direction ? (Number(seconds) - 0.5) * (direction === 'behind' ? -1e3 : 1e3) : undefined
}

/** True if a node has refused the timestamp. It has then neither stored nor relayed any copy that asked for {@link MUST_STORE}. */
export function isMistimed(outcome: PushOutcome): boolean {
  return outcome.reason === 'refused' && readLeadMs(outcome) !== undefined
}

/** True if a node has stored the message. It only says so for {@link MUST_STORE}. */
export function isStored({ status, statusDesc }: PushOutcome): boolean {
  return status === 'published' && statusDesc === 'stored'
}

export function isRemoved({ statusDesc = '' }: Pick<PushOutcome, 'statusDesc'>): boolean {
  return statusDesc.includes('has removed the message')
}

/** True if the operator doesn't want the message. */
export function isUnwanted(outcome: Pick<PushOutcome, 'statusDesc'>): boolean {
  return isRemoved(outcome) || NOT_ACCEPTED.test(outcome.statusDesc ?? '')
}

/** Returns the reason that the operator's `validate` has given. */
export function readReason({ statusDesc = '' }: PushOutcome): string | undefined {
  const [, hex] = NOT_ACCEPTED.exec(statusDesc) ?? []
  return hex && new TextDecoder('utf-8', { ignoreBOM: true }).decode(fromHex(hex))
}

/** Returns an error if a node says that the timestamp is too far off, and none says that it has stored the message. */
export function findClockError(
  attempts: readonly PushOutcome[],
  message: { readonly info: PreparedMessage; readonly hasChosenTime: boolean }
): NotStoredError | undefined {
  const [report] = attempts.flatMap(({ statusDesc = '' }) => NOT_STORED.exec(statusDesc)?.[1] ?? [])
  if (report === undefined || attempts.some(isStored)) {
    return undefined
  }
  const advice = message.hasChosenTime ? 'the timestamp you passed' : "this device's clock"
  const reason = `${report}, but store nodes allow at most 20 s; check ${advice}`
  return new NotStoredError([toHex(message.info.messageHash)], reason)
}
