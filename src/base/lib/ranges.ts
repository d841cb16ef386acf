/** A time range in nanoseconds, from `from` (inclusive) to `to` (exclusive). */
export interface TimeRange {
  readonly from: bigint
  readonly to: bigint
}

/** Adds a range to sorted, separate ranges, and merges those that touch. Ignores an empty one. */
export function addRange(ranges: readonly TimeRange[], added: TimeRange): readonly TimeRange[] {
  let { from, to } = added
  if (from >= to) {
    return ranges
  }
  const separate: TimeRange[] = []
  for (const range of ranges) {
    if (range.to < from || range.from > to) {
      separate.push(range)
    } else {
      from = range.from < from ? range.from : from
      to = range.to > to ? range.to : to
    }
  }
  return [...separate, { from, to }].sort((a, b) => (a.from < b.from ? -1 : 1))
}

/** Removes everything before a time. */
export function cutRanges(ranges: readonly TimeRange[], start: bigint): readonly TimeRange[] {
  return ranges
    .filter(({ to }) => to > start)
    .map(({ from, to }) => ({ from: from < start ? start : from, to }))
}

/** Returns the parts of `ranges` that `removed` does not cover. */
export function subtractRanges(
  ranges: readonly TimeRange[],
  removed: readonly TimeRange[]
): readonly TimeRange[] {
  return removed.reduce(
    (left, { from, to }) =>
      left.flatMap((range) =>
        [
          { from: range.from, to: range.to < from ? range.to : from },
          { from: range.from > to ? range.from : to, to: range.to }
        ].filter((part) => part.from < part.to)
      ),
    ranges
  )
}

/** Returns the parts of `ranges` that `others` cover too. */
export function intersectRanges(
  ranges: readonly TimeRange[],
  others: readonly TimeRange[]
): readonly TimeRange[] {
  return subtractRanges(ranges, subtractRanges(ranges, others))
}

/** Returns the smallest range that contains all of the given ones. There must be at least one. */
export function spanRanges(ranges: readonly TimeRange[]): TimeRange {
  return {
    from: ranges.map(({ from }) => from).reduce(earlier),
    to: ranges.map(({ to }) => to).reduce(later)
  }
}

/** True if a range contains a time. */
export function isWithin({ from, to }: TimeRange, time: bigint): boolean {
  return from <= time && time < to
}

/** The earlier of two times. */
export function earlier(a: bigint, b: bigint): bigint {
  return a < b ? a : b
}

/** The later of two times. */
export function later(a: bigint, b: bigint): bigint {
  return a > b ? a : b
}
