import { isBytes, isDate } from '../../base/lib/checks.ts'
import { unwrap } from '../../base/lib/input.ts'
import { type TimeInput, toNanoseconds, toTimestamp } from '../../base/lib/time.ts'
import { parseAnchor } from '../../base/message/anchor.ts'
import type { DecodedMessage } from '../../base/message/decoded-message.ts'
import { MESSAGE_HASH_BYTES } from '../../base/message/message.ts'
import type { SortKey } from '../../base/message/order.ts'
import { InvalidArgumentError } from '../../errors.ts'
import { parseToken } from './position.ts'

/** A point in history to read a page from: another page's cursor, a time or a message. */
export type PageTarget = string | TimeInput | SortKey | Pick<DecodedMessage, 'anchor'>

/**
 * A place between messages. Its hash has the side as a 33rd byte, so `compareMessages` orders places and messages together. A place with
 * side 0 has no such byte, and equals its message.
 */
export interface Place extends SortKey {
  readonly timestamp: bigint
}

/** The place before a message (side 0), or after it (side 1). */
export function placeAt({ timestamp = 0n, messageHash }: SortKey, side: number): Place {
  return { timestamp, messageHash: side ? Uint8Array.of(...messageHash, side) : messageHash }
}

/** The place before all messages of a time. */
export function placeAtTime(timestamp: bigint): Place {
  return { timestamp, messageHash: new Uint8Array(MESSAGE_HASH_BYTES) }
}

/**
 * Finds the place that an option stands for.
 *
 * @param side - applies if the target is a message
 * @throws an {@link InvalidArgumentError} for a damaged anchor, or a value of another type
 */
export function toPlace(target: PageTarget, side: number, parameter: string): Place {
  if (typeof target === 'bigint' || isDate(target)) {
    return placeAtTime(toNanoseconds(target, parameter))
  }
  if (typeof target === 'string') {
    const text = unwrap(target)
    const anchor = parseAnchor(text)
    if (anchor !== undefined) {
      return placeAt(anchor, anchor.isMessage ? side : anchor.side)
    }
    if (parseToken(text)) {
      const problem =
        'is a query position, which only query() and queryPages() accept; pass a cursor such as page.older'
      throw new InvalidArgumentError(parameter, problem)
    }
  } else {
    const { timestamp = 0n, messageHash, anchor } = Object(target) as SortKey & { anchor?: unknown }
    if (isBytes(messageHash) && messageHash.length === MESSAGE_HASH_BYTES) {
      return placeAt({ timestamp: toTimestamp(timestamp, parameter), messageHash }, side)
    }
    if (typeof anchor === 'string') {
      return toPlace(anchor, side, parameter)
    }
  }
  throw new InvalidArgumentError(
    parameter,
    'is not a valid cursor, Date or message; pass message.anchor, page.older, page.newer or new Date(time)'
  )
}
