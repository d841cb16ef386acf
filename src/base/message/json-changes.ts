// Finds and explains what JSON changes. A check sees the data after JSON, so its own error is about a value that the sender never passed.

import { InvalidArgumentError } from '../../errors.ts'
import { isDate, tagOf } from '../lib/checks.ts'

/** A value that JSON does not keep. */
export interface JsonChange {
  readonly path: readonly string[]
  readonly before: unknown
  readonly after: unknown
}

type Fields = Record<string, unknown> | null | undefined

/** The result of {@link toJson}. */
export interface Json {
  readonly encoded: string
  /** The values that readers can't restore, such as a `Set` or `NaN`. */
  readonly losses: readonly JsonChange[]
  /** True if a value is lost, or a `toJSON` method has replaced one. */
  readonly isChanged: boolean
}

/** @throws an {@link InvalidArgumentError} if JSON has no form for the data */
export function toJson(data: unknown): Json {
  const losses: JsonChange[] = []
  const parents = new Map<unknown, readonly [unknown, string]>()
  const toPath = (owner: unknown, key: string): string[] => {
    const parent = parents.get(owner)
    return parent ? [...toPath(...parent), key] : []
  }
  let isReplaced = false
  function inspect(this: Record<string, unknown>, key: string, value: unknown): unknown {
    const before = this[key]
    isReplaced ||= before !== value
    if (value === null ? isDate(before) : isLost(value)) {
      const after = typeof value === 'object' ? value : null
      losses.push({ path: toPath(this, key), before, after })
    }
    if (typeof value === 'object') {
      parents.set(value, [this, key])
    }
    return value
  }
  let reason: string = typeof data
  try {
    const encoded: string | undefined = JSON.stringify(data, inspect)
    if (encoded !== undefined) {
      return { encoded, losses, isChanged: isReplaced || losses.length > 0 }
    }
  } catch (error) {
    reason = String(error)
  }
  throw new InvalidArgumentError('data', `cannot be serialised as JSON: ${reason}`)
}

/** Maps, sets, bytes, files, errors and promises turn into plain objects, most of them empty. */
function isLost(value: unknown): boolean {
  return typeof value === 'number'
    ? !Number.isFinite(value)
    : typeof value === 'object' && !/ (Object|Array|String|Number|Boolean)]/.test(tagOf(value))
}

/** @throws an {@link InvalidArgumentError} if one of the losses is in the JSON to be sent */
export function assertNoLoss(losses: readonly JsonChange[], encoded: string): void {
  const sent: unknown = losses.length > 0 && JSON.parse(encoded)
  const find = (owner: unknown, key: string): unknown => (owner as Fields)?.[key]
  const text = describeChanges(losses.filter(({ path }) => path.reduce(find, sent) !== undefined))
  if (text !== '') {
    throw new InvalidArgumentError('data', `is not valid${text}`)
  }
}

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
  return Object.keys({ ...from, ...to })
    .flatMap((key) => compare(from?.[key], to?.[key], [...path, key]))
    .concat(Array.isArray(before) || isPlain(before) ? [] : change)
}

/** False for an instance of a class. The prototype of a plain object has no parent, in any realm. */
export function isPlain(value: unknown): boolean {
  return !Object.getPrototypeOf(Object.getPrototypeOf(value) ?? Object.prototype)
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
