import { earlier, later, subtractRanges } from '../../../base/lib/ranges.ts'
import type { Receipt } from '../../archive/channel-archive.ts'
import { mapRanges } from '../../archive/input.ts'
import type { SavedCoverage } from '../../resume/scope.ts'
import type { ChannelContext } from '../context.ts'
import { allowRefetch, loadScope, type Position } from '../session/needs.ts'

/**
 * Saves that a new consumer is owed all messages since a time: in the coverage that retention does not cut, with a gap for what it
 * has removed already.
 */
export async function oweSince(
  { stores: { archive }, tabs, topic, signal }: ChannelContext<unknown>,
  from: bigint
): Promise<void> {
  const { name, saved } = await loadScope(archive, topic)
  if (saved === undefined) {
    return
  }
  const isPruned = from < saved.since
  if (isPruned) {
    await allowRefetch(archive, topic.contentTopic, { from, to: saved.since })
  }
  const owe = (coverage: SavedCoverage | undefined): SavedCoverage | undefined => {
    if (coverage === undefined) {
      return undefined
    }
    const seen = coverage.seen ?? coverage
    const pruned = from < coverage.since ? [{ from, to: coverage.since }] : []
    const left = mapRanges(seen, (ranges) => subtractRanges(ranges, pruned))
    return { ...coverage, seen: { ...left, since: earlier(seen.since, from) } }
  }
  await archive.putMany([], { coverage: { [name]: owe }, signal })
  if (isPruned) {
    tabs.call({ name: 'sync', topic }, signal).catch(() => {}) // Otherwise the next comparison finds the gap.
  }
}

/**
 * Whether a consumer is owed an arrival although it has passed an earlier copy, because that was removed before its first call. A later
 * replay of an old message does not count.
 */
export function isOwedAgain(position: Position, arrival: Receipt, copy: Receipt): boolean {
  const { removedUntil, startedAtMs = -Infinity, fetchSince = 0n, skipBefore } = position
  const wasGone = copy.seq <= removedUntil && (copy.prunedAtMs ?? Infinity) <= startedAtMs
  const from = later(arrival.arrivedAtMs <= startedAtMs ? 0n : fetchSince, skipBefore)
  return wasGone && copy.timestamp >= from
}
