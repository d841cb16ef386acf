// Explains a refusal that JSON has caused. A check sees the data after JSON, so its own error is about a value that the sender never passed.

/** A value that JSON does not keep. */
export interface JsonChange {
  readonly path: readonly string[]
  readonly before: unknown
  readonly after: unknown
}

type Fields = Record<string, unknown> | null | undefined

/** Lists the values that `encoded` has not kept. Lists none if the caller has changed the data since. */
export function listChanges(data: unknown, encoded: string): JsonChange[] {
  try {
    return JSON.stringify(data) === encoded ? compare(data, JSON.parse(encoded), []) : []
  } catch {
    return [] // The error of the check matters more.
  }
}

function compare(before: unknown, after: unknown, path: readonly string[]): JsonChange[] {
  const [from, to] = [before as Fields, after as Fields]
  const change = [{ path, before, after }]
  if (typeof after !== 'object' || !after || hasToJson(before) || hasTag(before)) {
    return before === after && after !== undefined ? [] : change
  }
  // An instance of a class loses its prototype. That of a plain object has no parent, in any realm.
  const isPlain =
    Array.isArray(before) ||
    !Object.getPrototypeOf(Object.getPrototypeOf(before) ?? Object.prototype)
  return Object.keys({ ...from, ...to })
    .flatMap((key) => compare(from?.[key], to?.[key], [...path, key]))
    .concat(isPlain ? [] : change)
}

/** Returns the end of an error message. Names each kind of change once, since a list may hold thousands of dates. */
export function describeChanges(changes: readonly JsonChange[]): string {
  const texts = new Map<string, string>()
  for (const { path, before, after } of changes) {
    const [name, cure] = describeValue(before)
    if (!texts.has(name)) {
      texts.set(
        name,
        `; JSON turns ${typeof before === 'object' ? 'the ' : ''}${name}${formatPath(path)} into ${describeResult(after)}, so ${cure}`
      )
    }
  }
  return [...texts.values()].join('')
}

/** Returns ` at "a.b"`, or nothing for the whole value. */
export function formatPath(path: readonly string[]): string {
  return path.length > 0 ? ` at "${path.join('.')}"` : ''
}

function describeValue(value: unknown): [name: string, cure: string] {
  if (typeof value === 'number') {
    return [String(value), 'send a finite number']
  }
  if (typeof value !== 'object') {
    return [typeof value, 'send null or omit it']
  }
  const name = value?.constructor?.name ?? 'Object'
  if (name === 'Date') {
    return [name, 'send a number or make the schema accept a string (in zod, use z.coerce.date())']
  }
  return [
    hasToJson(value) ? `${name} with toJSON()` : name,
    hasTag(value)
      ? 'send an array or a string'
      : 'send plain data or make the schema accept the converted value'
  ]
}

function describeResult(value: unknown): string {
  if (value === undefined) {
    return 'a missing field'
  }
  if (typeof value !== 'object') {
    return `a ${typeof value}`
  }
  return Array.isArray(value) ? 'an array' : value ? 'a plain object' : 'null'
}

function hasToJson(value: unknown): boolean {
  return typeof (value as Fields)?.['toJSON'] === 'function'
}

function hasTag(value: unknown): boolean {
  return Symbol.toStringTag in Object(value)
}
