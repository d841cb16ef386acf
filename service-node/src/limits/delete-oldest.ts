/** Deletes the first entries of a map. Callers delete many at once, because a map is slow to find its first entry after deletions. */
export function deleteOldest(map: Map<string, unknown>, isTooLarge: () => boolean): void {
  for (const key of map.keys()) {
    if (!isTooLarge()) {
      return
    }
    map.delete(key)
  }
}
