import { toHex } from '../lib/bytes.ts'
import type { StoredMessage } from '../message/message.ts'
import type { Criteria } from './criteria.ts'

/** Counts the matches by their hashes, and stops at `limit`. */
export async function countMatches(
  list: (criteria: Criteria) => AsyncIterable<Pick<StoredMessage, 'messageHash'>>,
  criteria: Criteria,
  limit: number
): Promise<number> {
  // Reference nodes include the end of a time range, and a hash does not show its time. Ask which messages lie exactly there.
  const atEnd = new Set<string>()
  if (criteria.timeEnd !== undefined) {
    for await (const { messageHash } of list({ ...criteria, timeStart: criteria.timeEnd })) {
      atEnd.add(toHex(messageHash))
    }
  }
  let count = 0
  for await (const { messageHash } of list(criteria)) {
    if (!atEnd.has(toHex(messageHash)) && ++count === limit) {
      break
    }
  }
  return count
}
