import { InvalidArgumentError } from '../errors.ts'
import { whenReady } from '../lib/when-ready.ts'

/**
 * A schema of zod, valibot, arktype or any other library that implements version 1 of Standard Schema.
 *
 * @see https://standardschema.dev
 */
export interface StandardSchema<Input = unknown, Output = Input> {
  readonly '~standard': {
    readonly version: 1
    readonly vendor: string
    /** Returns the output for a value, or what is wrong with it. */
    readonly validate: (value: unknown) => SchemaResult<Output> | Promise<SchemaResult<Output>>
    readonly types?: { readonly input: Input; readonly output: Output } | undefined
  }
}

/** @inline */
type SchemaResult<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | {
      readonly issues: readonly {
        readonly message: string
        readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
      }[]
    }

/** A schema may be a function too, as those of arktype are. */
export function isSchema(value: unknown): value is StandardSchema {
  return typeof (value as Partial<StandardSchema>)?.['~standard']?.validate === 'function'
}

/**
 * Returns the output of a schema. That is a promise only if the schema is asynchronous.
 *
 * @throws {@link InvalidArgumentError} with the first issue
 */
export function parseWith(
  schema: StandardSchema,
  value: unknown
): { data: unknown } | Promise<{ data: unknown }> {
  return whenReady(schema['~standard'].validate(value), (result) => {
    if (!result.issues) {
      return { data: result.value }
    }
    const { message = 'the schema gives no reason', path } = result.issues[0] ?? {}
    const keys = Array.from(path ?? [], (step) =>
      String(typeof step === 'object' ? step.key : step)
    )
    const where = keys.length > 0 ? ` at ${keys.join('.')}` : ''
    throw new InvalidArgumentError('data', `is not valid${where}: ${message}`)
  })
}
