/** Finds the flag that was probably meant: a synonym, another spelling, or one that differs in two neighbouring letters at most. */
export function findSimilar(
  given: string,
  names: readonly string[],
  synonyms: Readonly<Record<string, string>>
): string | undefined {
  if (Object.hasOwn(synonyms, given)) {
    return synonyms[given]
  }
  const letters = (name: string): string => name.toLowerCase().replace(/[^a-z]/g, '')
  const distance = (name: string): number => countDifferent(letters(given), letters(name))
  return names.filter((name) => distance(name) <= 2).sort((a, b) => distance(a) - distance(b))[0]
}

/** The length of what remains of the longer text without the common start and end. */
function countDifferent(a: string, b: string): number {
  const shorter = Math.min(a.length, b.length)
  let common = 0
  while (common < shorter && a[common] === b[common]) {
    common++
  }
  for (let end = 1; common < shorter && a.at(-end) === b.at(-end); end++) {
    common++
  }
  return Math.max(a.length, b.length) - common
}
