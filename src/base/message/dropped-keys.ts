// Readers never see the keys that a schema drops, so nobody would notice that they are public. Standard
// Schema can't list them. And a key that its output lacks may still be needed, since it may be renamed.

import { InvalidArgumentError, type SchemaIssue } from '../../errors.ts'
import { whenReady, withCatch } from '../lib/async/when-ready.ts'
import { groupBy } from '../lib/group-by.ts'
import type { SchemaResult, StandardSchema } from './schema.ts'
import { listLeaves, OPAQUE, watchReads } from './schema-probes.ts'

type Fields = Record<string, unknown>

/** A key of the data. The items of a list share a `path`. */
interface Field {
  readonly owner: Fields
  readonly key: string
  readonly path: string
}

/** Yields a value to validate, and gets the result, or undefined if the schema throws. */
type Trials<T> = Generator<unknown, T, SchemaResult<unknown> | undefined>

/** Without a limit, a dictionary that is turned into a list could take quadratic time. */
const MAX_TRIALS = 200

/** A schema that uses a key either refuses this value, or gives another output. */
const ODD_VALUE = [{ '': null }]

/** Removes the keys that make no difference to the schema's output. Returns a promise only if the schema does. */
export function withoutDroppedKeys(
  schema: StandardSchema,
  encoded: string,
  output: unknown
): string | Promise<string> {
  let data: unknown = JSON.parse(encoded)
  let missing = listMissing(data, output)
  if (missing.length === 0) {
    return encoded
  }
  let left = MAX_TRIALS

  /** Runs the schema on a copy of the data in which these fields have another value. */
  function* tryWith(
    fields: readonly Field[],
    value: unknown,
    replacer?: (key: string, value: unknown) => unknown
  ): Trials<SchemaResult<unknown> | undefined> {
    const values = fields.map(({ owner, key }) => owner[key])
    fields.forEach(({ owner, key }) => (owner[key] = value))
    const copy: unknown = JSON.parse(JSON.stringify(data, replacer))
    fields.forEach(({ owner, key }, index) => (owner[key] = values[index]))
    left--
    return yield copy
  }

  function* keepsOutput(fields: readonly Field[], value: unknown): Trials<boolean> {
    const before = listLeaves(output)
    const leaves = toLeaves(yield* tryWith(fields, value))
    if (leaves?.length !== before.length) {
      return false
    }
    const changed = [...before.keys()].filter((index) => !Object.is(leaves[index], before[index]))
    // A default such as a random id or the time differs in every run.
    const after = changed.length > 0 ? toLeaves(yield* tryWith([], undefined)) : before
    return changed.every((index) => after !== undefined && after[index] !== before[index])
  }

  /** Removes the groups that are not needed, and returns the others. */
  function* removeAmong(groups: readonly Field[][]): Trials<Field[]> {
    const fields = groups.flat()
    // Removal alone proves nothing, since the value may equal the key's default.
    const mayTry = left > 0 && fields.length > 0
    if (
      mayTry &&
      (yield* keepsOutput(fields, ODD_VALUE)) &&
      (yield* keepsOutput(fields, undefined))
    ) {
      if (listLeaves(output).includes(OPAQUE)) {
        const problem = `has the key "${fields[0]?.key}", which the schema may not need; remove it, or give it a type in the schema`
        throw new InvalidArgumentError('data', problem)
      }
      fields.forEach(({ owner, key }) => delete owner[key])
      return []
    }
    const half = groups.length >> 1
    return mayTry && half > 0
      ? [
          ...(yield* removeAmong(groups.slice(0, half))),
          ...(yield* removeAmong(groups.slice(half)))
        ]
      : fields
  }

  function* removeAll(): Trials<string> {
    const watched = watchReads(data)
    if (!watched.removeUnread(yield watched.value)) {
      data = JSON.parse(encoded) // The schema may have frozen it.
      missing = listMissing(data, output)
    }
    // A union, a `preprocess` or arktype also reads keys that it then drops.
    let fields = missing.filter(({ owner, key }) => Object.hasOwn(owner, key))
    while (fields.length > 0) {
      const groups = groupBy(fields, ({ path }) => path)
      const samples = Array.from(groups.values(), ([first]) => first as Field)
      // Most renamed keys have a type, so one short run finds them all.
      const { issues = [] } = (yield* tryWith(samples, ODD_VALUE, shortenList)) ?? {}
      const refused = new Set(issues.map(({ path = [] }) => toPath(path)))
      const doubtful = [...groups].flatMap(([path, group]) => (refused.has(path) ? [] : [group]))
      const needed = fields
        .filter(({ path }) => refused.has(path))
        .concat(yield* removeAmong(doubtful))
      fields = []
      for (const { owner, key, path } of needed) {
        listMissing(owner[key], undefined, path, fields)
      }
    }
    return JSON.stringify(data)
  }

  const trials = removeAll()
  const next = (result?: SchemaResult<unknown>): string | Promise<string> => {
    const { done, value } = trials.next(result)
    const validate = (): unknown => schema['~standard'].validate(value)
    return done ? value : (whenReady(withCatch(validate, () => undefined) as never, next) as string)
  }
  return next()
}

/** Lists the outermost keys of the input that the output lacks, or in which it has another value. */
function listMissing(input: unknown, output: unknown, path = '', fields: Field[] = []): Field[] {
  if (typeof input === 'object' && input !== null) {
    const [owner, others] = [input, Object(output)] as [Fields, Fields]
    const isList = Array.isArray(input)
    for (const key of Object.keys(input)) {
      const isNested = typeof owner[key] === 'object' && owner[key] !== null
      if (!isList && (isNested ? !Object.hasOwn(others, key) : owner[key] !== others[key])) {
        fields.push({ owner, key, path: `${path}.${key}` })
      } else if (isNested) {
        listMissing(owner[key], others[key], isList ? path : `${path}.${key}`, fields)
      }
    }
  }
  return fields
}

function shortenList(_key: string, value: unknown): unknown {
  return Array.isArray(value) ? value.slice(0, 20) : value
}

function toLeaves(result: SchemaResult<unknown> | undefined): unknown[] | undefined {
  return result && !result.issues ? listLeaves(result.value) : undefined
}

function toPath(steps: NonNullable<SchemaIssue['path']>): string {
  const keys = Array.from(steps, (step) => (typeof step === 'object' ? step.key : step))
  return keys.map((key) => (typeof key === 'string' ? `.${key}` : '')).join('')
}
