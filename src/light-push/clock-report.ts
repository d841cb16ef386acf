import { NotStoredError } from '../errors.ts'
import { toHex } from '../lib/bytes.ts'
import type { EncodedMessage } from './encoded-message.ts'
import type { PushAttempt } from './result.ts'

/** How our service node says that it has relayed a message without storing it. */
const NOT_STORED = /not stored: (the timestamp is \d{1,12} s (ahead of|behind) the node's clock)/

/** Returns an error if a node has said that the timestamp is too far from its clock. */
export function findClockError(
  attempts: readonly PushAttempt[],
  { info, hasChosenTime }: EncodedMessage
): NotStoredError | undefined {
  for (const { status, statusDesc = '' } of attempts) {
    const report = NOT_STORED.exec(statusDesc)?.[1]
    if (status === 'published' && report !== undefined) {
      const advice = hasChosenTime ? 'the timestamp that you pass' : 'the clock of this device'
      const reason = `${report}, and stores allow 20 s; check ${advice}`
      return new NotStoredError([toHex(info.messageHash)], reason)
    }
  }
  return undefined
}
