import { InvalidArgumentError } from '../../errors.ts'

/** Marks criteria that the library has made. Their times and topics come from messages, so an odd one is no mistake of the app. */
export const DERIVED = /* @__PURE__ */ Symbol('derived')

export const NO_WRAPPERS = "Wrappers and mocks don't work; see waku-light/docs/more/testing.md"

/**
 * Checks an integer.
 *
 * @throws an {@link InvalidArgumentError} unless it is an integer from `min` to `max`
 */
export function assertInteger(parameter: string, value: number, min: number, max = Infinity): void {
  if (!Number.isInteger(value) || value < min || value > max) {
    const range = max === Infinity ? `of at least ${min}` : `from ${min} to ${max}`
    throw new InvalidArgumentError(parameter, `must be an integer ${range}${noteString(value)}`)
  }
}

/** Returns the end of an error about a number. Numbers from forms, URLs and the environment are strings, and look right when printed. */
export function noteString(value: unknown): string {
  return typeof value === 'string' ? ', not a string' : ''
}

/**
 * Rejects misspelt options. Without an error, `contentTopic` instead of `contentTopics` would match every message.
 *
 * @param prefix - precedes the name of the key in the error
 * @param cures - for each common mistake, either a sentence or the option in which the same value does the same job
 * @throws an {@link InvalidArgumentError} naming the first key that is not known
 */
export function assertKnownKeys(
  values: object,
  known: readonly string[],
  prefix = '',
  cures: Readonly<Record<string, string>> = {}
): void {
  const key = Object.keys(values).find((one) => !known.includes(one))
  if (key === undefined) {
    return
  }
  const cure = Object.hasOwn(cures, key) ? String(cures[key]) : ''
  const advice = known.includes(cure)
    ? `use ${cure} instead`
    : cure.includes(' ')
      ? cure
      : `valid options are ${known.join(', ') || 'none'}`
  throw new InvalidArgumentError(prefix + key, `is not a known option; ${advice}`)
}

/** True for `{ contentTopics: rooms?.map(toTopic) }` while `rooms` is loading. */
export function hasUndefinedTopics(criteria: { readonly contentTopics?: unknown }): boolean {
  return 'contentTopics' in Object(criteria) && criteria.contentTopics === undefined
}

/** @throws an {@link InvalidArgumentError} if an app's `contentTopics` is undefined, which would match other apps' messages */
export function assertTopicsDefined(criteria: object, prefix = ''): void {
  if (hasUndefinedTopics(criteria) && !(DERIVED in criteria)) {
    const problem = 'is undefined; wait until you have the topics, or omit the key to match all'
    throw new InvalidArgumentError(`${prefix}contentTopics`, problem)
  }
}

/**
 * Checks a switch. The text "false", as it comes from an environment variable or a form, would turn it on.
 *
 * @throws an {@link InvalidArgumentError} unless it is a boolean or undefined
 */
export function assertBoolean(parameter: string, value: unknown): void {
  if (value !== undefined && typeof value !== 'boolean') {
    throw new InvalidArgumentError(parameter, `must be true or false${noteString(value)}`)
  }
}

/**
 * Checks several options that must be positive numbers.
 *
 * @param names - keys of `values`
 * @throws an {@link InvalidArgumentError} naming the first that is not a positive number
 */
export function assertPositive(values: object, names: readonly string[]): void {
  for (const name of names) {
    const value = (values as Record<string, unknown>)[name]
    if (typeof value !== 'number' || !(value > 0)) {
      throw new InvalidArgumentError(name, `must be a positive number${noteString(value)}`)
    }
  }
}

/**
 * Checks a string.
 *
 * @throws an {@link InvalidArgumentError} unless it is a non-empty string
 */
export function assertText(parameter: string, value: unknown): asserts value is string {
  if (typeof value !== 'string' || value === '') {
    throw new InvalidArgumentError(parameter, 'must be a non-empty string')
  }
}

/**
 * Checks a component by one of the methods that it must have.
 *
 * @param given - the light node that the caller has passed, if the component is a property of it
 * @throws an {@link InvalidArgumentError} if the method is missing
 */
export function assertMethod(
  parameter: string,
  value: unknown,
  method: string,
  given = value
): void {
  if (typeof (value as Record<string, unknown> | null | undefined)?.[method] === 'function') {
    return
  }
  assertAwaited(parameter, given, given === value ? parameter : 'the light node')
  throw new InvalidArgumentError(
    parameter,
    typeof value === 'function' && parameter.endsWith('codec')
      ? 'must be an object, not a function; call the function, as in json()'
      : `has no ${method}() method`
  )
}

/** @throws an {@link InvalidArgumentError} if the value is a promise */
export function assertAwaited(parameter: string, value: unknown, subject = parameter): void {
  if (tagOf(value) === '[object Promise]') {
    const problem = 'is not ready: you passed a promise. Did you forget await?'
    throw Object.assign(new InvalidArgumentError(subject, problem), { parameter })
  }
}

/**
 * Checks a light node, or an object with the result of `createServicePeers`.
 *
 * @throws an {@link InvalidArgumentError} unless it has our own service peers
 */
export function assertNode(
  node: { readonly servicePeers?: unknown },
  parameter = 'components.servicePeers'
): void {
  assertAwaited(parameter, node?.servicePeers ?? node, 'the light node')
  if (tagOf(node?.servicePeers) !== '[object ServicePeers]') {
    throw new InvalidArgumentError(
      parameter,
      node?.servicePeers === undefined
        ? 'is missing; pass the result of await createLightNode({ serviceNodes: [address] })'
        : `must come from a light node or from createServicePeers. ${NO_WRAPPERS}`
    )
  }
}

/**
 * Checks an object.
 *
 * @param example - shows the expected fields in the error
 * @throws an {@link InvalidArgumentError} unless it is an object, and not a bare signal
 */
export function assertObject(parameter: string, value: unknown, example = ''): void {
  if (typeof value !== 'object' || value === null) {
    throw new InvalidArgumentError(
      parameter,
      `must be an object${example && `, such as ${example}`}`
    )
  }
  if (tagOf(value) === '[object AbortSignal]') {
    throw new InvalidArgumentError(parameter, 'cannot be a signal; pass { signal }')
  }
}

/** True for a `Uint8Array`, also one from an iframe or jsdom, for which `instanceof` is false. */
export function isBytes(value: unknown): value is Uint8Array {
  return tagOf(value) === '[object Uint8Array]'
}

/** True for a `Date`, also one from an iframe or jsdom. */
export function isDate(value: unknown): value is Date {
  return tagOf(value) === '[object Date]'
}

/** Returns a text such as `[object Date]`, which is the same in every realm. */
export function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value)
}

/** Copies an object without its undefined properties, so that they do not replace defaults. */
export function definedOnly<T extends object>(values: T): T {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)) as T
}
