import { InvalidArgumentError, type SchemaIssue } from '../../errors.ts'
import { whenReady, withCatch } from '../lib/async/when-ready.ts'
import { describeChanges, formatPath, listChanges } from './json-changes.ts'

/**
 * A schema from zod, valibot, arktype or any other library that implements version 1 of Standard
 * Schema.
 *
 * @see https://standardschema.dev
 */
export interface StandardSchema<Input = unknown, Output = Input> {
  readonly '~standard': {
    readonly version: 1
    readonly vendor: string
    /** Validates a value, and returns either the schema's output or a list of issues. */
    readonly validate: (value: unknown) => SchemaResult<Output> | Promise<SchemaResult<Output>>
    readonly types?: { readonly input: Input; readonly output: Output } | undefined
  }
}

/** @inline */
export type SchemaResult<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] }

/** A schema may be a function too, as those of arktype are. */
export function isSchema(value: unknown): value is StandardSchema {
  return typeof (value as Partial<StandardSchema>)?.['~standard']?.validate === 'function'
}

/**
 * Returns the output of a schema. That is a promise only if the schema is asynchronous.
 *
 * @param explain - returns what to add to the message about an issue at this path
 * @throws an {@link InvalidArgumentError} that names the first issue, and has all of them
 */
export function parseWith(
  schema: StandardSchema,
  value: unknown,
  explain?: (path: readonly string[]) => string | Promise<string>
): { data: unknown } | Promise<{ data: unknown }> {
  return whenReady(schema['~standard'].validate(value), (result) => {
    if (!result.issues) {
      return { data: result.value }
    }
    const { message = 'the schema gave no reason', path } = result.issues[0] ?? {}
    const keys = toKeys(path)
    return whenReady(explain?.(keys) ?? '', (cause) => {
      const problem = `is not valid${formatPath(keys)}: ${message}${cause}`
      throw Object.assign(new InvalidArgumentError('data', problem), { issues: [...result.issues] })
    }) as never
  })
}

/** Says what JSON has changed, if that is the cause of an issue: the schema finds no fault there in the data as the sender passed it. */
export function explainIssue(
  schema: StandardSchema,
  data: unknown,
  encoded: string,
  path: readonly string[]
): string | Promise<string> {
  const isRelated = (other: readonly string[]): boolean =>
    other.slice(0, path.length).every((key, index) => key === path[index])
  const changes = listChanges(data, encoded)
  const related = changes.filter((change) => isRelated(change.path))
  // Most schemas refuse NaN too, but "received null" would be a riddle.
  const isNumber = typeof related[0]?.before === 'number' && related[0].path.length === path.length
  if (isNumber || changes.length === 0) {
    return describeChanges(related)
  }
  const describe = ({ issues }: SchemaResult<unknown>): string =>
    issues?.some((issue) => isRelated(toKeys(issue.path)))
      ? ''
      : // A rule that compares fields may report its issue at another one.
        describeChanges(issues || related.length > 0 ? related : changes)
  return withCatch(
    () => whenReady(schema['~standard'].validate(data), describe),
    () => ''
  )
}

function toKeys(path: SchemaIssue['path']): string[] {
  return Array.from(path ?? [], (step) => String(typeof step === 'object' ? step.key : step))
}
