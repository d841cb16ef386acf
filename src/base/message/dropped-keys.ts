// Readers never see the keys that a schema drops, so nobody would notice that they are public. Standard
// Schema can't list them. And a key that its output lacks may still be needed, since it may be renamed.

import { InvalidArgumentError, type SchemaIssue } from '../../errors.ts'
import { whenReady, withCatch } from '../lib/async/when-ready.ts'
import { groupBy } from '../lib/group-by.ts'
import type { SchemaResult, StandardSchema } from './schema.ts'
import { hasAllValues, listLeaves, OPAQUE, watchReads } from './schema-probes.ts'

type Fields = Record<string, unknown>

/** A key of the data. The items of a list share a `path`. */
interface Field {
  readonly owner: Fields
  readonly key: string
  readonly path: string
  readonly isInOutput: boolean
}

/** Yields a value to validate, and gets the result, or undefined if the schema throws. */
type Trials<T> = Generator<unknown, T, SchemaResult<unknown> | undefined>

/** Without a limit, a dictionary that is turned into a list could take quadratic time. */
const MAX_TRIALS = 200

/** Up to this many keys, it is as fast to try each by itself. */
const FEW_KEYS = 16

/** Starts each path, so that no text of a user looks like one. */
const ROOT = '\0'

/** A schema that uses a key either refuses this value, or gives another output. */
const toOddValue = ({ path }: Field): unknown => [{ '': path }]
/** Unlike an odd value, this one usually passes a union, and shows in the output. */
const toNearValue = ({ owner, key }: Field): unknown =>
  typeof owner[key] === 'object'
    ? owner[key]
    : typeof owner[key] === 'boolean'
      ? !owner[key]
      : (owner[key] as number) + 1
const isLeft = ({ owner, key }: Field): boolean => Object.hasOwn(owner, key)

/** Removes the keys that make no difference to the schema's output. Returns a promise only if the schema does. */
export function withoutDroppedKeys(
  schema: StandardSchema,
  encoded: string,
  output: unknown
): string | Promise<string> {
  const trials = removeDroppedKeys(encoded, output)
  const next = (result?: SchemaResult<unknown>): string | Promise<string> => {
    const { done, value } = trials.next(result)
    const validate = (): unknown => schema['~standard'].validate(value)
    return done ? value : (whenReady(withCatch(validate, () => undefined) as never, next) as string)
  }
  return next()
}

function* removeDroppedKeys(encoded: string, output: unknown): Trials<string> {
  let data: unknown = JSON.parse(encoded)
  let missing = listMissing(data, output)
  if (missing.length === 0) {
    return encoded
  }
  // If no value is lost, and the start of a long message has no dropped key, then keys were only renamed.
  if (missing.length > 100) {
    const keys = new Set<string>()
    const start = JSON.stringify(
      data,
      (key, value: unknown) => keys.add(key) && shorten(key, value)
    )
    const mayBeRenamed = start.length < encoded.length / 2 && hasAllValues(output, data, keys)
    const result = mayBeRenamed ? yield JSON.parse(start) : undefined
    if (result && !result.issues && (yield* removeDroppedKeys(start, result.value)) === start) {
      return encoded
    }
  }
  const watched = watchReads(data)
  let left = MAX_TRIALS

  /** Runs the schema on a copy of the data in which these fields have another value. */
  function* tryWith(
    fields: readonly Field[],
    toValue: (field: Field) => unknown,
    replacer?: (key: string, value: unknown) => unknown
  ): Trials<SchemaResult<unknown> | undefined> {
    const values = fields.map(({ owner, key }) => owner[key])
    fields.forEach((field) => (field.owner[field.key] = toValue(field)))
    const copy: unknown = JSON.parse(JSON.stringify(data, replacer))
    fields.forEach(({ owner, key }, index) => (owner[key] = values[index]))
    return yield copy
  }

  function* keepsOutput(fields: readonly Field[], toValue: typeof toOddValue): Trials<boolean> {
    left--
    const before = listLeaves(output)
    const leaves = toLeaves(yield* tryWith(fields, toValue))
    if (leaves?.length !== before.length) {
      return false
    }
    const changed = [...before.keys()].filter((index) => !Object.is(leaves[index], before[index]))
    // A default such as a random id or the time differs in every run.
    const after = changed.length > 0 ? toLeaves(yield* tryWith([], toValue)) : before
    return changed.every((index) => after !== undefined && after[index] !== before[index])
  }

  /**
   * Returns the groups that it can't show to be needed, in two runs for each bit of their index. An effect belongs to one group if
   * it shows when all groups change, and for each bit only in the half that has this group.
   */
  function* findDoubtful(groups: Field[][], toValue: typeof toOddValue): Trials<Field[][]> {
    const before = listLeaves(output)
    function* tryHalf(bit: number, side: number): Trials<Set<unknown>> {
      const half = groups.filter((_, index) => (index & bit) === side)
      return listEffects(before, yield* tryWith(half.flat(), toValue))
    }
    let causes = Array.from(yield* tryHalf(0, 0), (effect) => ({ effect, index: 0 }))
    for (let bit = 1; bit < groups.length && causes.length > 0; bit *= 2) {
      const [low, high] = [yield* tryHalf(bit, 0), yield* tryHalf(bit, bit)]
      causes = causes.filter(({ effect }) => low.has(effect) !== high.has(effect))
      causes.forEach((cause) => (cause.index += high.has(cause.effect) ? bit : 0))
    }
    const needed = new Set(causes.map(({ index }) => index))
    return groups.filter((_, index) => !needed.has(index))
  }

  /** Removes the groups that are not needed, and returns the others. */
  function* removeAmong(groups: readonly Field[][]): Trials<Field[]> {
    const fields = groups.flat()
    if (fields.length === 0) {
      return []
    }
    if (left <= 0) {
      const problem = `has too many keys to tell whether the schema drops some, such as "${fields[0]?.key}"; send it with a schema that doesn't transform it, and keep this one for reading`
      throw new InvalidArgumentError('data', problem)
    }
    // Removal alone proves nothing, since the value may equal the key's default.
    if ((yield* keepsOutput(fields, toOddValue)) && (yield* keepsOutput(fields, () => undefined))) {
      if (listLeaves(output).includes(OPAQUE)) {
        // A method may use these keys. That is likely if the schema names them, or takes any object.
        const unnamed = fields.filter(({ owner }) => !watched.readsByName(owner))
        const owners = new Set(unnamed.map(({ owner }) => owner))
        const siblings = [...owners].flatMap((owner) => listMissing(owner, undefined))
        if (yield* keepsOutput(siblings, toOddValue)) {
          return fields
        }
        const problem = `has the key "${unnamed[0]?.key}", which the schema may not need; remove it, or show it in a field or a getter of the schema's output`
        throw new InvalidArgumentError('data', problem)
      }
      fields.forEach(({ owner, key }) => delete owner[key])
      return []
    }
    const half = groups.length >> 1
    return half > 0
      ? [
          ...(yield* removeAmong(groups.slice(0, half))),
          ...(yield* removeAmong(groups.slice(half)))
        ]
      : fields
  }

  if (!watched.removeUnread(yield watched.value)) {
    data = JSON.parse(encoded) // The schema may have frozen it.
    missing = listMissing(data, output)
  }
  // A union, a `preprocess` or arktype also reads keys that it then drops.
  // In a list of a union, one item may drop a key that the next one keeps.
  const rounds = [...groupBy(missing.filter(isLeft), ({ isInOutput }) => isInOutput).values()]
  for (const fields of rounds) {
    const paths = group(fields, 'path')
    const samples = paths.map(([first]) => first as Field)
    // A renamed key is either refused or passed on, so one short run finds most of them.
    const result = yield* tryWith(samples, toOddValue, shortenList)
    const used = new Set(result?.issues?.map(({ path = [] }) => toPath(path)) ?? toLeaves(result))
    let groups = paths.filter(([first]) => !used.has(first?.path))
    for (const toValue of [toOddValue, toNearValue, () => undefined]) {
      groups = groups.length > FEW_KEYS ? yield* findDoubtful(groups, toValue) : groups
    }
    let doubtful = groups.flat()
    // The entries of a dictionary have different paths, but the same keys.
    if (group(doubtful, 'key').length < groups.length) {
      doubtful = yield* removeAmong(group(doubtful, 'key'))
    }
    yield* removeAmong(group(doubtful, 'path'))
    const nested: Field[] = []
    for (const { owner, key, path } of fields.filter(isLeft)) {
      listMissing(owner[key], undefined, path, nested)
    }
    if (nested.length > 0) {
      rounds.push(nested)
    }
  }
  return JSON.stringify(data)
}

/** Lists the outermost keys of the input that the output lacks, or in which it has another value. */
function listMissing(input: unknown, output: unknown, path = ROOT, fields: Field[] = []): Field[] {
  if (typeof input === 'object' && input !== null) {
    const [owner, others] = [input, Object(output)] as [Fields, Fields]
    const isList = Array.isArray(input)
    for (const key of Object.keys(input)) {
      const isNested = typeof owner[key] === 'object' && owner[key] !== null
      const isInOutput = Object.hasOwn(others, key)
      if (!isList && !(isInOutput && (isNested || isSame(owner[key], others[key])))) {
        fields.push({ owner, key, path: `${path}.${key}`, isInOutput })
      } else if (isNested) {
        listMissing(owner[key], others[key], isList ? path : `${path}.${key}`, fields)
      }
    }
  }
  return fields
}

/** True if the output is the input, or was only converted to a number, a `Date` or the like. */
function isSame(input: unknown, output: unknown): boolean {
  if (output instanceof Date) {
    return new Date(input as string).getTime() === output.getTime()
  }
  return (
    input === output ||
    withCatch(
      () => String(input) === String(output),
      () => false
    )
  )
}

function group(fields: readonly Field[], by: 'key' | 'path'): Field[][] {
  return [...groupBy(fields, (field) => field[by]).values()]
}

function shortenList(_key: string, value: unknown): unknown {
  return Array.isArray(value) ? value.slice(0, 20) : value
}

/** Also shortens a dictionary. */
function shorten(key: string, value: unknown): unknown {
  const keys = typeof value === 'object' && !Array.isArray(value) ? Object.keys(value ?? {}) : []
  return keys.length > 100
    ? Object.fromEntries(keys.slice(0, 20).map((name) => [name, (value as Fields)[name]]))
    : shortenList(key, value)
}

function toLeaves(result: SchemaResult<unknown> | undefined): unknown[] | undefined {
  return result && !result.issues ? listLeaves(result.value) : undefined
}

/** Lists the paths of a result's issues, or the indexes of the leaves that it has changed or lost. */
function listEffects(before: readonly unknown[], result?: SchemaResult<unknown>): Set<unknown> {
  const leaves = toLeaves(result)
  if (leaves === undefined) {
    return new Set(result?.issues?.map(({ path = [] }) => toPath(path)))
  }
  const kept = leaves.length === before.length ? undefined : new Set(leaves)
  const isKept = (index: number): boolean =>
    kept?.has(before[index]) ?? Object.is(leaves[index], before[index])
  return new Set([...before.keys()].filter((index) => !isKept(index)))
}

function toPath(steps: NonNullable<SchemaIssue['path']>): string {
  const keys = Array.from(steps, (step) => (typeof step === 'object' ? step.key : step))
  return ROOT + keys.map((key) => (typeof key === 'string' ? `.${key}` : '')).join('')
}
