import { hasErrorCode, UnsupportedError } from '../errors.ts'
import { toHex } from '../lib/bytes.ts'
import { causeOf, isUnsupported } from '../lib/verdict.ts'
import type { StoredMessage } from '../message/message.ts'
import type { Criteria } from './criteria.ts'
import { isUnservedError } from './shards.ts'

/** Counts the matches by their hashes, and stops at `limit`. No other node can continue a list of hashes, so it starts again once. */
export async function countMatches(
  list: (criteria: Criteria) => AsyncIterable<Pick<StoredMessage, 'messageHash'>>,
  criteria: Criteria,
  limit: number,
  mayRepeat = true
): Promise<number> {
  // Reference nodes include the end of a time range, and a hash does not show its time. Ask which messages lie exactly there.
  const atEnd = new Set<string>()
  let count = 0
  try {
    if (criteria.timeEnd !== undefined) {
      for await (const { messageHash } of list({ ...criteria, timeStart: criteria.timeEnd })) {
        atEnd.add(toHex(messageHash))
      }
    }
    for await (const { messageHash } of list(criteria)) {
      if (!atEnd.has(toHex(messageHash)) && ++count === limit) {
        break
      }
    }
    return count
  } catch (error) {
    if (mayRepeat && count + atEnd.size > 0 && hasErrorCode(error, 'ERR_INCOMPLETE_HISTORY')) {
      return await countMatches(list, criteria, limit, false)
    }
    const cause = causeOf(error)
    const isTooOld =
      hasErrorCode(cause, 'ERR_NO_USABLE_PEER') &&
      cause.failures.length > 0 &&
      cause.failures.every(({ error }) => isUnsupported(error) && !isUnservedError(error))
    throw isTooOld ? new UnsupportedError('no service node lists hashes', { cause }) : cause
  }
}
