// A request for a page asks for some spare messages. Those at the far end show that history goes on. Others lie at the anchor: nodes are
// asked by time, so their answer starts with the anchor's own message and those that share its timestamp.

import type { Place } from '../model/place.ts'

/** For each end of a page, while nothing is known about its neighbours. */
export const SPARE_MESSAGES = 5
export const MAX_SPARE_MESSAGES = 10

/** At a node with a strict order, one message shows that history goes on. The other makes up for an entry that is rejected. */
const STRICT_SPARE_MESSAGES = 2

/** The largest page that takes one request, at a node that sends 100 messages at most. */
export const ONE_REQUEST_SIZE = 90

/**
 * Returns how many spare messages to ask for. A wrong guess only costs another request.
 *
 * @param place - undefined for the newest page
 * @param times - the timestamps of consecutive messages from a node with a strict order, if there are any
 */
export function countSpare(
  place: Place | undefined,
  forward: boolean,
  times: readonly bigint[]
): number {
  if (place === undefined) {
    return SPARE_MESSAGES
  }
  const { timestamp } = place
  const distances = times.map((time) => (forward ? timestamp - time : time - timestamp))
  // Some nodes include the end of a time range, which is one nanosecond past the place.
  const repeated = distances.filter((distance) => distance === 0n || distance === 1n).length
  const isKnown = distances.includes(0n) && distances.some((distance) => distance > 1n)
  return Math.min(isKnown ? repeated + STRICT_SPARE_MESSAGES : Infinity, MAX_SPARE_MESSAGES)
}
