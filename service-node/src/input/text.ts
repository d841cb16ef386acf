export const IS_EMPTY =
  'is empty. If the value comes from a variable, check that it is set; otherwise omit the option'

const warnings = new Set<string>()

/** Warns about input that works, but is probably a slip. */
export function warnOnce(text: string): void {
  if (!warnings.has(text)) {
    warnings.add(text)
    // eslint-disable-next-line no-console -- the default logger is silent, and the operator has to see this
    console.warn(`waku-light-service-node: ${hideSecrets(text)}`)
  }
}

/** Removes what copying or an environment file adds to a value: invisible characters, and white space or quotes around it. */
export function unwrap(text: string): string {
  const visible = text.replace(/\p{Cf}/gu, '').trim()
  return /^["'`‘“„«].*["'`’”“»]$/s.test(visible) ? visible.slice(1, -1).trim() : visible
}

/** A lone `#`, and the rest of its line. systemd and Docker leave such a comment in the value of an environment file. */
const COMMENT = /(?<=^|[\s,;])#(?:[ \t].*)?$/gm

/**
 * Splits values at commas, semicolons and white space, and drops the quotes and brackets of a pasted array. An empty value stays.
 *
 * @param keepsComments - for a list that tolerates any word, so that a running node may depend on those after a `#`
 */
export function toList(values: string | readonly string[], keepsComments = false): string[] {
  return [values].flat().flatMap((value) => {
    const text = unwrap(String(value))
    const uncommented = text.replace(COMMENT, '')
    if (uncommented !== text) {
      const effect = keepsComments ? 'are treated as list entries' : 'are ignored'
      warnOnce(
        `in '${text}', the # and the words after it ${effect}. Put comments on a separate line`
      )
    }
    const list = unwrap(keepsComments ? text : uncommented).replace(/^\[(.*)\]$/s, '$1')
    const items = list.split(/[\s,;"'‘’“”]+/).filter((item) => item !== '')
    return items.length > 0 ? items : ''
  })
}

/** Decodes a file in UTF-8 or, as Windows PowerShell writes it, in UTF-16. */
export function decodeText(bytes: Uint8Array): string {
  const [first, second] = bytes
  const isLittleEndian = first === 0xff || second === 0
  const isBigEndian = first === 0xfe || first === 0
  return new TextDecoder(isLittleEndian ? 'utf-16le' : isBigEndian ? 'utf-16be' : 'utf-8').decode(
    bytes
  )
}

/** Hides passwords in a text that quotes what somebody has typed. */
export function hideSecrets(text: string): string {
  return text.replace(/(:\/\/[^\s:/]*:).*@/g, '$1…@').replace(/(password\s*=\s*)\S+/gi, '$1…')
}

/** Finds the name that was probably meant: a synonym, another spelling, or one that differs in two neighbouring letters at most. */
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
