import type { MessageDecoder } from '../../base/decoding/message-decoder.ts'
import { definedOnly } from '../../base/lib/checks.ts'
import { toAnchor } from '../../base/message/anchor.ts'
import type { DecodedMessage, Skipped } from '../../base/message/decoded-message.ts'
import type { StoredMessage } from '../../base/message/message.ts'
import { compareMessages, type SortKey } from '../../base/message/order.ts'
import { type PlainRejectedEntry, toPlainRejected } from '../model/decoded-query-page.ts'
import type { WithMissing } from '../model/page.ts'
import { placeAt } from '../model/place.ts'
import {
  type HistoryPage,
  type HistoryPageInit,
  readHistoryPage,
  toBeginning
} from './history-page.ts'
import { ONE_REQUEST_SIZE } from './spare-messages.ts'

/** A page stops filling in a direction when it has skipped this much there. Otherwise a wrong key would download all history. */
const MAX_SKIPPED = 1_000
const MAX_SKIPPED_BYTES = 5_000_000

/**
 * A page of decoded messages, which {@link StoreClient.page} returns if you pass a codec. If your
 * data is JSON, the page survives a JSON round trip unchanged.
 */
export interface DecodedPage<T = unknown>
  extends Skipped,
    Pick<HistoryPage, 'completeness' | 'missingPeerIds' | 'mayHaveExpired'> {
  /**
   * The decoded messages, oldest first. The page has fewer than `size` messages if it reaches the
   * end of history, or if the client gives up after skipping 1,000 messages (or 5 MB of messages)
   * that failed to decode.
   */
  readonly messages: readonly DecodedMessage<T>[]
  /**
   * The cursor for the previous page: pass it as `before`. Absent when there are no older messages,
   * decodable or not.
   */
  readonly older?: string | undefined
  /** The cursor for the next page: pass it as `after`. Absent when there are no newer messages. */
  readonly newer?: string | undefined
  /**
   * The cursor just before the page's first message, even if that message was skipped because it
   * failed to decode.
   *
   * On the oldest page (where `older` is absent), the cursor points to the start of the query's
   * time range instead. If you pass that page to `follow`, it therefore also delivers messages that
   * arrive late and sort before the page's first message.
   */
  readonly start: string
  /**
   * The cursor just after the page's last message, even if that message was skipped because it
   * failed to decode.
   */
  readonly end: string
  /**
   * The entries that the client rejected because they were malformed, altered or duplicated, or
   * didn't match the criteria. Like {@link HistoryPage.rejected}, but with the hashes as hex
   * strings.
   */
  readonly rejected: readonly PlainRejectedEntry[]
}

/** One of the two directions in which a page grows. */
interface Side {
  readonly forward: boolean
  /** Downloaded but not decoded yet, oldest first. */
  unread: StoredMessage[]
  /** Whether the node has messages beyond those. */
  hasMore: boolean
  skipped: number
  skippedBytes: number
}

/** Reads a page and decodes it. In place of messages that do not decode, it takes those of the neighbouring pages. */
export async function readDecodedPage(
  init: HistoryPageInit,
  decoder: MessageDecoder
): Promise<WithMissing<DecodedPage>> {
  const { size, target } = init
  const first = await readHistoryPage(init)
  const pages = [first]
  const messages: DecodedMessage[] = []
  /** The messages that were delivered or skipped, oldest first. */
  const passed: SortKey[] = []
  const isAhead = (message: SortKey): boolean =>
    target !== undefined && compareMessages(message, target.place) >= 0
  const createSide = (forward: boolean): Side => ({
    forward,
    unread: first.messages.filter((message) => isAhead(message) === forward),
    hasMore: (forward ? first.newer : first.older) !== undefined,
    skipped: 0,
    skippedBytes: 0
  })

  const download = async (side: Side, missing: number): Promise<void> => {
    const { forward, skipped } = side
    const edge = passed.at(forward ? -1 : 0) as SortKey
    const page = await readHistoryPage({
      ...init,
      readsAhead: false, // Making up for junk does not show that the reader will go further back.
      target: { name: forward ? 'after' : 'before', place: placeAt(edge, Number(forward)) },
      // Where there was junk, more is likely.
      size: Math.max(missing, Math.min(missing + 4 * skipped, ONE_REQUEST_SIZE))
    })
    pages.push({ ...page, messages: [] })
    side.unread = [...page.messages]
    side.hasMore = (forward ? page.newer : page.older) !== undefined
  }

  const fill = async (side: Side, count: number): Promise<void> => {
    const add = side.forward ? 'push' : 'unshift'
    while (
      messages.length < count &&
      side.skipped < MAX_SKIPPED &&
      side.skippedBytes < MAX_SKIPPED_BYTES
    ) {
      if (side.unread.length === 0 && side.hasMore) {
        await download(side, count - messages.length)
      }
      const message = side.forward ? side.unread.shift() : side.unread.pop()
      if (message === undefined) {
        return
      }
      passed[add](message)
      const decoded = await decoder.decode(message)
      if (decoded === undefined) {
        side.skipped++
        side.skippedBytes += message.payload.length
      } else {
        messages[add](decoded)
      }
    }
  }

  const [older, newer] = [createSide(false), createSide(true)]
  if (target?.name === 'around') {
    await fill(newer, Math.ceil(size / 2))
    await fill(older, size)
  }
  await fill(target === undefined || target.name === 'before' ? older : newer, size)

  const hasOlder = older.hasMore || older.unread.length > 0
  const [oldest, newest] = [passed[0], passed.at(-1)]
  if (oldest && older.unread.length > 0) {
    init.scroll.putBack(oldest, older.unread)
  }
  const start = hasOlder ? (oldest ? toAnchor(oldest) : first.start) : toBeginning(init.criteria)
  const end = newest ? toAnchor(placeAt(newest, 1)) : first.end
  return definedOnly({
    messages,
    older: hasOlder ? start : undefined,
    newer: newer.hasMore || newer.unread.length > 0 ? end : undefined,
    start,
    end,
    completeness: (pages.find((page) => page.completeness !== 'complete') ?? first).completeness,
    missing: pages.flatMap(({ missing = [] }) => missing),
    mayHaveExpired: first.mayHaveExpired,
    rejected: pages.flatMap((page) => page.rejected).map(toPlainRejected),
    ...decoder.skipped
  })
}
