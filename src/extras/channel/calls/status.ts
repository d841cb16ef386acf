import { addRange, subtractRanges, type TimeRange } from '../../../base/lib/ranges.ts'
import { toDate } from '../../../base/lib/time.ts'
import type { ChannelContext } from '../context.ts'
import { toNotStoredError } from '../session/forgotten.ts'
import type { ChannelStatus } from '../types.ts'
import { END } from '../view/channel-message.ts'
import type { Feed } from '../view/feed.ts'
import type { View } from '../view/view.ts'

/**
 * Describes an open channel.
 *
 * @param ownError - a problem of this channel, as opposed to one of its storage or connection
 */
export function toStatus<T>(
  { tabs: { state }, stores, key, topic, decoder, settings }: ChannelContext<T>,
  { list, since, hidden }: View<T>,
  { checked, unread, forgotten, holes }: Feed<T>,
  ownError: Error | undefined,
  pageGaps: readonly TimeRange[] = []
): ChannelStatus {
  const { status = 'offline', error } = state.topics[key] ?? {}
  const { completeSince, checkedUntil, gaps = [] } = checked ?? {}
  const decodeError = list.othersCount === 0 ? decoder.error : undefined
  const missing =
    list.size > (settings.about ? 0 : 1)
      ? holes.after(list.firstTime, since).concat(hidden?.findGap(list) ?? [])
      : []
  const loss = forgotten?.isLost ? toNotStoredError([], undefined, forgotten) : undefined
  const isChosen = topic.pubsubTopic !== undefined // The shards of the nodes do not move this topic.
  const networkError = isChosen ? undefined : state.networkError
  return {
    connection: status,
    completeSince:
      completeSince === undefined
        ? undefined
        : toDate(roundUp(completeSince > since ? completeSince : since)),
    checkedUntil: checkedUntil === undefined ? undefined : toDate(checkedUntil),
    gaps: [...missing, ...pageGaps]
      .reduce(addRange, gaps)
      .map(({ from, to }) => ({ from: toDate(from), to: toDate(to) })),
    clockSkewMs: state.clockSkewMs,
    unread: unread.count,
    undecodable: decoder.undecodable.size,
    error: stores.error ?? loss ?? state.error ?? ownError ?? error ?? networkError ?? decodeError
  }
}

/** Returns the times of which the list may lack messages, apart from the newest. */
export function toUnloaded<T>({ since }: View<T>, { checked, compared }: Feed<T>): TimeRange[] {
  const unfetched =
    checked?.completeSince === undefined
      ? subtractRanges([{ from: 0n, to: compared.at(-1)?.to ?? END }], compared)
      : [{ from: 0n, to: checked.completeSince }, ...checked.gaps]
  return [{ from: 0n, to: since }, ...unfetched]
}

/** Whether two statuses have the same content. */
export function isSameStatus(a: ChannelStatus, b: ChannelStatus): boolean {
  const toText = (status: ChannelStatus): string =>
    JSON.stringify({ ...status, error: status.error?.message })
  return toText(a) === toText(b)
}

/** A date has only milliseconds, and must not claim a message from earlier in the same one. */
function roundUp(time: bigint): bigint {
  return time + 999_999n
}
