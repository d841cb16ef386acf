// Reads what our service node says when it relays a message without storing it.

import { toHex } from '../../base/lib/bytes.ts'
import { NotStoredError } from '../../errors.ts'
import type { PushAttempt } from '../result.ts'
import type { EncodedMessage } from './encoded-message.ts'

const NOT_STORED = /not stored: (the timestamp is (\d{1,12}) s (ahead of|behind) the node's clock)/

/** Returns an error if each node that has published the message says that its timestamp is too far off. */
export function findClockError(
  attempts: readonly PushAttempt[],
  message: EncodedMessage
): NotStoredError | undefined {
  const published = attempts.filter(({ status }) => status === 'published')
  const [first] = published
  const report = first && readReport(first)
  if (!report || !published.every(readReport)) {
    return undefined
  }
  const advice = message.hasChosenTime ? 'the timestamp you passed' : "this device's clock"
  const reason = `${report[1]}, but store nodes allow at most 20 s; check ${advice}`
  return new NotStoredError([toHex(message.info.messageHash)], reason)
}

/** True if a node has just found the message older than the time since it was stamped can explain. The node rounds up to seconds. */
export function isClockBehind(attempt: PushAttempt, message: EncodedMessage): boolean {
  const [, , seconds, direction] = readReport(attempt) ?? []
  return (
    direction === 'behind' &&
    !message.hasChosenTime &&
    (Number(seconds) - 1) * 1_000 > message.elapsedMs()
  )
}

function readReport({ statusDesc = '' }: PushAttempt): RegExpExecArray | null {
  return NOT_STORED.exec(statusDesc)
}
