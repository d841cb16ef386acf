import { definedOnly } from '../../../base/lib/checks.ts'
import type { TimeRange } from '../../../base/lib/ranges.ts'
import { fromMilliseconds, MAX_ARRIVAL, toDate } from '../../../base/lib/time.ts'
import type { DecodedContent } from '../../../base/message/codec.ts'
import type { Identity } from '../../../base/message/identity.ts'
import { isFinished, type OutboxEntry, toShownState } from '../../outbox/entry.ts'

/**
 * The delivery status of one of your own messages. A message that you sent from another device is
 * always `published` or `stored`.
 *
 * - `sending`: the message is saved locally. It is sent as soon as there is a connection, and
 *   retried until a service node accepts it, and again if it seems lost.
 * - `published`: a service node has accepted and relayed the message, and nothing suggests that it
 *   won't be stored.
 * - `stored`: a store node has the message, so everyone can read it later.
 * - `unknown`: the message may have been sent, but no store node has confirmed it.
 * - `failed`: the message was not sent.
 */
export type MessageStatus = 'sending' | 'published' | 'stored' | 'unknown' | 'failed'

/** A message in a channel. This object is immutable: each change creates a new one. */
export interface ChannelMessage<T> {
  /** The id of the message, which is the same for all participants. */
  readonly id: string
  /** Your data, as decoded by the codec. */
  readonly data: T
  /**
   * When the message was sent, according to its author's clock. For an encrypted message, this is
   * when the author wrote it, even if it was published later. If the author's clock is wrong, the
   * arrival time is used instead.
   */
  readonly sentAt: Date
  /**
   * Identifies the message in a service node's history: pass it to the node's `remove` command, or
   * to a feed as `around`. Only set once the message has been published. Unlike `id`, it changes if
   * the message has to be sent again.
   */
  readonly anchor?: string | undefined
  /** True if the message was written in this browser, or signed by the channel's `ownSigner`. */
  readonly isOwn: boolean
  /**
   * True if the message arrived late and was inserted before messages that the user may already
   * have read. Never set for your own messages.
   */
  readonly isLate?: boolean | undefined
  /**
   * The author's public key, if the codec verifies signatures.
   *
   * A custom codec's `decode` can return a `signer` of any length. The channel compares signers
   * byte for byte, and treats a message with an empty signer as unsigned. The compressed and
   * uncompressed forms of a secp256k1 or P-256 key count as the same signer. With any other
   * signature scheme, always return keys in the same form.
   */
  readonly signer?: Uint8Array | undefined
  /** The delivery status of the message. Only set for your own messages. */
  readonly status?: MessageStatus | undefined
  /**
   * Describes a delivery problem. The meaning depends on `status`:
   *
   * - `unknown` or `failed`: why the message has this status. If the node's operator has given a
   *   reason for refusing the message, it is that text.
   * - `published`: never set.
   * - `stored`: a warning that the message may not reach users of other service nodes, because the
   *   node that accepted it wasn't connected to them.
   * - `sending`: what is delaying the message, such as a service node's response, an earlier
   *   message, or a missing connection or rate limit proof.
   */
  readonly reason?: string | undefined
  /**
   * The time at which sending will resume. Only set while the message is waiting because the quota
   * of rate limit proofs is exhausted.
   */
  readonly waitingUntil?: Date | undefined
  /**
   * The messages that refer to this one, such as reactions and edits, oldest first. Requires the
   * channel's `about` option, and is only set on messages that come from the channel's `messages`
   * or `get`.
   *
   * As with `messages`, this array may be missing messages from before the channel's
   * `status.completeSince` or within its `status.gaps`, but is otherwise complete.
   *
   * Your own related messages are included even if they couldn't be sent, so ignore edits whose
   * `status` is `failed`.
   */
  readonly related?: readonly ChannelMessage<T>[] | undefined
  /**
   * True if `related` may be incomplete. The flag is set in these cases:
   *
   * - The channel may have dropped related messages because there were too many.
   * - The message was returned by `get` and is not in `messages`.
   * - The message is a post (a message that doesn't target another one) from `initialPage`, and
   *   that page is not the newest one.
   * - The message was sent more than a second after it was written. It may just have been delayed,
   *   but it could also be a replay of a message that its author has deleted. The flag stays set
   *   until the channel has loaded the history between those two times. This case doesn't apply to
   *   messages that don't record when they were written, such as encrypted messages from other Waku
   *   libraries.
   *
   * Messages delivered to a consumer or a `for await` loop never have the flag. Even without the
   * flag, `related` can be missing messages that fall within `status.gaps` or before
   * `status.completeSince`.
   */
  readonly mayLackRelated?: boolean | undefined
  /**
   * True if the author has deleted the message, in which case `data` is the `placeholder` that you
   * passed to {@link deleteForEveryone}.
   */
  readonly isDeleted?: boolean | undefined
}

/** A message as it was received. The same message can have several copies with different timestamps. */
export interface Copy extends Identity {
  /** In nanoseconds. */
  readonly timestamp: bigint
  readonly anchor: string
  /** A store node has this copy. */
  readonly isStored: boolean
  readonly isLate?: boolean | undefined
}

/** The decoded content of a message. */
export interface Content<T> extends DecodedContent<T> {
  /** Its signer is the channel's `ownSigner`. */
  readonly isOwn?: boolean | undefined
  /** The id of the message that this one is about. */
  readonly about?: string | undefined
  /** This is the placeholder of a message that was erased. */
  readonly isDeleted?: boolean | undefined
  /** A new memo of the codec, to be saved in the receipt. */
  readonly memo?: Uint8Array | undefined
  /** Size of the payload. */
  readonly sizeBytes: number
}

/** What is known about a message. */
export interface Facts<T> {
  readonly id: string
  readonly replayId: string
  readonly alias?: string | undefined
  readonly isOwn: boolean
  /** All copies so far were late. */
  readonly isLate?: boolean | undefined
  readonly content: Content<T>
  /** The preferred copy; see {@link isBetter}. */
  readonly copy?: Copy | undefined
  readonly entry?: OutboxEntry | undefined
  /** The anchor of the entry's last attempt, if a node has accepted it. */
  readonly sentAnchor?: string | undefined
  /** Why the last attempt has failed. An entry drops that when the next one starts. */
  readonly holdUp?: string | undefined
  /** The outbox keeps the entry of such a message until it is stored, or has to forget it. */
  readonly isFromOutbox?: boolean | undefined
}

/** Later than every timestamp. */
export const END = 2n ** 63n
/** Store nodes accept timestamps from 20 s before to 20 s after their own time, so a stored copy is at most this much earlier than its original. */
export const MAX_BACKDATING = 40_000_000_000n
/**
 * Most messages are sent within this time after they were written, in nanoseconds. Nobody looks for an earlier copy of those, so at the
 * top of the list such a copy stands in for its original until `loadOlder` reaches that.
 */
export const USUAL_DELAY = 1_000_000_000n

/** Returns all ids by which others may know a message. */
export function idsOf({
  id,
  replayId,
  alias = id
}: Pick<Identity, 'id' | 'replayId' | 'alias'>): string[] {
  return [...new Set([id, replayId, alias])]
}

/** Returns the message of a single copy, outside of any list. */
export function fromCopy<T>(copy: Copy, content: Content<T>): ChannelMessage<T> {
  return toMessage({ ...copy, copy, content })
}

/**
 * Whether copy `a` is preferred to copy `b`. A stored copy wins, then the one that is closest to the time of writing, because anybody can
 * publish a copy with a later or an earlier timestamp.
 */
export function isBetter(a: Copy, b: Copy, content: Content<unknown>): boolean {
  if (a.isStored !== b.isStored) {
    return a.isStored
  }
  const difference = toDistance(a, content) - toDistance(b, content)
  return (difference || a.timestamp - b.timestamp) < 0n
}

/**
 * How far a copy is from the time of writing, in nanoseconds. One from before that time has a handicap. It does not always lose, because
 * an author whose clock was corrected sends such a copy, and a replay could then move it at any time. As it is, a replay can move
 * such a message later by at most twice the error of that clock, plus 40 s.
 */
export function toDistance(copy: Copy, { writtenAt = copy.writtenAt }: Content<unknown>): bigint {
  const delay = copy.timestamp - writtenAt
  return delay < 0n ? MAX_BACKDATING - delay : delay
}

/** Returns the time from the writing of a message to its copy, if that is long enough for the copy to be a replay. */
export function toDelay({ copy, entry, content }: Facts<unknown>): TimeRange | undefined {
  const from = content.writtenAt ?? copy?.writtenAt
  const isOwnCopy = entry?.sent[0]?.timestamp === copy?.timestamp
  return copy && from && !isOwnCopy && copy.timestamp - from > USUAL_DELAY
    ? { from, to: copy.timestamp }
    : undefined
}

/** Anybody can publish a payload again with a new timestamp, but only its author can set the time of writing. */
function toTime({ copy, entry, content: { writtenAt = END } }: Facts<unknown>): bigint | undefined {
  const timestamp = copy?.timestamp ?? entry?.sent.at(-1)?.timestamp
  return timestamp !== undefined && writtenAt < timestamp ? writtenAt : timestamp
}

/** Returns {@link END} for a message that has to stay in the list: the archive lacks it, or it is still being sent. */
export function toPagedTime({ copy, entry }: Facts<unknown>): bigint {
  return copy === undefined || (entry !== undefined && !isFinished(entry)) ? END : copy.timestamp
}

export function toOrder(facts: Facts<unknown>): bigint {
  const { entry } = facts
  return (
    toTime(facts) ??
    (entry === undefined || entry.finishedAtMs !== undefined
      ? fromMilliseconds(entry?.enqueuedAtMs ?? 0)
      : END + BigInt(entry.seq))
  )
}

/** Compares by {@link toOrder}, and then by id; for `sort()`. */
export function compareItems<Item extends { id: string; order: bigint }>(a: Item, b: Item): number {
  return (a.order === b.order ? a.id < b.id : a.order < b.order) ? -1 : 1
}

export function toMessage<T>(facts: Facts<T>): ChannelMessage<T> {
  const { id, content, copy, entry } = facts
  const isOwn = content.isOwn || facts.isOwn
  const time = toTime(facts) ?? fromMilliseconds(entry?.enqueuedAtMs ?? 0)
  const isLate = facts.isLate === true || (copy?.timestamp ?? time) - time > MAX_ARRIVAL
  const status = isOwn ? toStatus(facts) : undefined
  const isFine = status === 'published' || (status === 'stored' && entry?.reason !== 'not-relayed')
  const known = entry
    ? (entry.detail ?? entry.reason)
    : facts.isFromOutbox
      ? 'unconfirmed'
      : undefined
  const reason = status === 'sending' ? facts.holdUp : known
  return definedOnly({
    id,
    data: content.data,
    sentAt: toDate(time),
    anchor: copy?.anchor ?? facts.sentAnchor,
    isOwn,
    isLate: (isLate && !isOwn) || undefined,
    isDeleted: content.isDeleted,
    signer: content.signer,
    status,
    reason: isFine ? undefined : reason,
    waitingUntil: entry?.waitingUntilMs === undefined ? undefined : new Date(entry.waitingUntilMs)
  })
}

function toStatus({ entry, copy, isFromOutbox }: Facts<unknown>): MessageStatus {
  const isPending = entry !== undefined && !isFinished(entry)
  // The node that has a copy may be cut off from the others, so the outbox has the last word while it is still checking.
  if (entry?.state === 'stored' || (copy?.isStored && !isPending)) {
    return 'stored'
  }
  if (entry === undefined) {
    return isFromOutbox ? 'unknown' : 'published'
  }
  const state = toShownState(entry)
  if (copy === undefined || entry.state === 'published') {
    return state === 'queued' ? 'sending' : state
  }
  return isPending ? 'published' : 'unknown' // It was relayed, although no node has said so.
}
