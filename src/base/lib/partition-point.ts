/** Finds by binary search the first index from `low` for which a condition no longer holds. Returns `high` if there is none before it. */
export function partitionPoint(low: number, high: number, holds: (at: number) => boolean): number {
  let [from, to] = [low, high]
  while (from < to) {
    const middle = (from + to) >> 1
    if (holds(middle)) {
      from = middle + 1
    } else {
      to = middle
    }
  }
  return from
}
