/** The input may come from an app's users, so the number of different warnings is limited. */
const MAX_WARNINGS = 100

const warnings = /* @__PURE__ */ new Set<string>()

/** Warns about odd but legal input, or an event at run time. A mistake throws instead. Prints each text once. It must not contain a secret. */
export function warnOnce(text: string): void {
  if (warnings.size < MAX_WARNINGS && !warnings.has(text)) {
    warnings.add(text)
    // eslint-disable-next-line no-console -- most apps have no logger, and the developer has to see this
    console.warn(`waku-light: ${text}`)
  }
}

/** Lets a test see a warning that an earlier test has caused. */
export function forgetWarnings(): void {
  warnings.clear()
}

/** Removes what copying adds to a value: invisible characters, and white space or a pair of quotes around it. */
export function unwrap(text: string): string {
  return text
    .replace(/[\u00ad\u200b-\u200f\u202a-\u202e\u2060]/g, '')
    .trim()
    .replace(/^["'`‘“„«](.*)["'`’”“»]$/s, '$1')
    .trim()
}
