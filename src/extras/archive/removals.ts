import { wallNow } from '../../base/lib/async/clock.ts'
import { identify, replayId } from '../../base/message/identity.ts'
import type { ArchivedMessage } from './archive.ts'
import type { ChannelArchive, MarkUpdates, Receipt } from './channel-archive.ts'

const REMOVED = 'waku-light/channel/removed/'
/** A tab that is further behind reads all removals of the topic. */
const MAX_RECENT = 64

/** Saved for each content topic that has removals. */
interface RemovalLog {
  /** How many ids were removed so far. */
  readonly count: number
  /** The last of them. */
  readonly recent: readonly string[]
}

/** Names the mark that keeps a message out of the archive for good. Without an id, names the {@link RemovalLog} of the topic. */
export function toRemovalKey(contentTopic: string, id = ''): string {
  return REMOVED + JSON.stringify([contentTopic]) + id
}

/** The marks that can keep a message out. Its public id may differ from that of its receipt, and is all that an app knows. */
export function toRemovalKeys(message: ArchivedMessage): string[] {
  const ids = new Set([replayId(message), identify(message, new Uint8Array()).id])
  return [...ids].map((id) => toRemovalKey(message.contentTopic, id))
}

/** Turns a receipt into that of a message that the user has removed. */
export function toRemoved(receipt: Receipt): Receipt {
  return { prunedAtMs: wallNow(), ...receipt, isDecoded: true, isDropped: true, isRemoved: true }
}

/**
 * Removes all copies of a message, and keeps further ones out.
 *
 * @param ids - all ids of the message
 * @param marks - changed in the same transaction
 */
export async function removeForGood(
  archive: ChannelArchive,
  contentTopic: string,
  ids: readonly string[],
  marks?: MarkUpdates
): Promise<void> {
  const find = async (): Promise<Receipt[]> =>
    (await archive.findReceipts(contentTopic, ids)).filter(({ isRemoved }) => !isRemoved)
  await archive.updateReceipts(await find(), toRemoved, undefined, {
    ...marks,
    ...Object.fromEntries(ids.map((id) => [toRemovalKey(contentTopic, id), () => true])),
    [toRemovalKey(contentTopic)]: (log): RemovalLog => {
      const { count = 0, recent = [] } = (log ?? {}) as Partial<RemovalLog>
      return { count: count + ids.length, recent: [...recent, ...ids].slice(-MAX_RECENT) }
    }
  })
  const late = await find() // A copy may have arrived just before the marks.
  if (late.length > 0) {
    await archive.updateReceipts(late, toRemoved)
  }
}

/** Returns how many ids a topic has lost so far, and at least those after the first `known` ones. */
export async function readRemovals(
  archive: ChannelArchive,
  contentTopic: string,
  known: number
): Promise<RemovalLog> {
  const key = toRemovalKey(contentTopic)
  const { count = 0, recent = [] } = ((await archive.getMark(key)) ?? {}) as Partial<RemovalLog>
  const keys = count - known > recent.length && (await archive.getMarks(key)).keys()
  return { count, recent: keys ? [...keys].map((one) => one.slice(key.length)) : recent }
}
