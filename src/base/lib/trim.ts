/** Removes the oldest entries of a set or map until it has at most `maxSize`. */
export function trim(entries: Set<unknown> | Map<unknown, unknown>, maxSize: number): void {
  while (entries.size > maxSize) {
    entries.delete(entries.keys().next().value)
  }
}
