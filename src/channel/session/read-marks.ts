import type { ChannelArchive } from '../../archive/channel-archive.ts'
import { fromMilliseconds } from '../../lib/time.ts'
import { RESUME_DEFAULTS } from '../../resume/options.ts'
import { READ } from '../topics.ts'

/** How far the user has read. Arrivals are numbered for each content topic. */
export interface ReadMark {
  readonly arrival: number
  /** Earlier messages are history from before the first visit, and never unread. In nanoseconds. */
  readonly since: bigint
  /** Counts the calls of `markRead`. Two can end at the same arrival, if an earlier message was decoded in between. */
  readonly round?: number | undefined
  /** When the topic was first opened, in nanoseconds. Earlier releases did not save it. */
  readonly openedAt?: bigint | undefined
}

/** Returns the mark of a topic that is opened for the first time. */
export function createReadMark(arrival: number, nowMs: number): ReadMark {
  const openedAt = fromMilliseconds(nowMs)
  return { arrival, since: openedAt - fromMilliseconds(RESUME_DEFAULTS.windowMs), openedAt }
}

export function toOpenedAt({ openedAt, since }: ReadMark): bigint {
  return openedAt ?? since + fromMilliseconds(RESUME_DEFAULTS.windowMs)
}

/** Returns when a topic was first opened, or undefined if that has not happened since it was last deleted. */
export async function readOpenedAt(
  archive: ChannelArchive,
  key: string
): Promise<bigint | undefined> {
  const mark = (await archive.getMark(READ + key)) as ReadMark | undefined
  return mark && toOpenedAt(mark)
}
