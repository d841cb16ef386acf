import { toHex } from '../../base/lib/bytes.ts'
import { causeOf, isUnsupported } from '../../base/lib/verdict.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { FirstNodeError } from '../../base/peers/first-node-error.ts'
import type { ReadPolicy } from '../../base/peers/read-policy.ts'
import { isUnservedError } from '../../base/peers/shards.ts'
import { hasErrorCode, UnsupportedError } from '../../errors.ts'
import type { Criteria } from '../model/criteria.ts'

export type ListHashes = (
  criteria: Criteria,
  policy?: ReadPolicy
) => AsyncIterable<Pick<StoredMessage, 'messageHash'>>

/** Counts the matches by their hashes, and stops at `limit`. No other node can continue a list of hashes, so it starts again once. */
export async function countMatches(
  list: ListHashes,
  criteria: Criteria,
  limit: number,
  mayRepeat = true
): Promise<number> {
  const { timeEnd } = criteria
  const counted = new Set<string>()
  const atEnd = new Set<string>()
  let count = 0
  // Some nodes include the end of a time range, and a hash does not show its time. So ask which messages lie exactly there. That
  // comes last, because one may arrive during the count.
  const subtractEnd = async (): Promise<number> => {
    for await (const { messageHash } of counted.size > 0
      ? list({ ...criteria, timeStart: timeEnd }, { needs: 'working' })
      : []) {
      const key = toHex(messageHash)
      atEnd.add(key)
      count -= Number(counted.delete(key))
    }
    counted.clear()
    return count
  }
  try {
    for await (const { messageHash } of list(criteria)) {
      if (timeEnd !== undefined) {
        const key = toHex(messageHash)
        if (atEnd.has(key)) {
          continue
        }
        counted.add(key)
      }
      if (++count === limit && (await subtractEnd()) === limit) {
        break
      }
    }
    return await subtractEnd()
  } catch (error) {
    if (error instanceof FirstNodeError) {
      throw error
    }
    if (mayRepeat && count + atEnd.size > 0 && hasErrorCode(error, 'ERR_INCOMPLETE_HISTORY')) {
      return await countMatches(list, criteria, limit, false)
    }
    const cause = causeOf(error)
    const isTooOld =
      hasErrorCode(cause, 'ERR_NO_USABLE_PEER') &&
      cause.failures.length > 0 &&
      cause.failures.every(({ error }) => isUnsupported(error) && !isUnservedError(error))
    throw isTooOld
      ? new UnsupportedError('no service node supports listing message hashes', { cause })
      : cause
  }
}
