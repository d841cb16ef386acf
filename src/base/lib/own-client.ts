// Feeds, outboxes and the other parts don't call a client's public methods. They call its internal interface, which takes options that
// apps can't pass, and checks no arguments.

import { InvalidArgumentError } from '../../errors.ts'
import { assertAwaited, NO_WRAPPERS } from './checks.ts'

/**
 * Returns a client's internal interface, unless a method of `holder` has been replaced. It is a function, because Valtio and other
 * libraries would wrap an object in a proxy.
 */
export type Internals<T> = (holder: object) => T | undefined

/** Creates the `internals` member of a client. */
export function exposeInternals<T>({ prototype }: { prototype: object }, own: T): Internals<T> {
  return (holder) =>
    Object.entries(Object.getOwnPropertyDescriptors(prototype)).every(
      ([name, { value }]) => name === 'constructor' || !value || Reflect.get(holder, name) === value
    )
      ? own
      : undefined
}

/**
 * Returns the internal interface of a client that an app has passed.
 *
 * @throws an {@link InvalidArgumentError} for anything else. The library would bypass the code of a wrapper, which may encrypt or filter
 */
export function internalsOf<T>(
  parameter: string,
  client: { readonly internals: Internals<T> },
  className: 'FilterClient' | 'LightPushClient' | 'StoreClient'
): T {
  const own = client?.internals?.(client)
  if (own === undefined) {
    assertAwaited(parameter, client)
    throw new InvalidArgumentError(
      parameter,
      `must be a ${className}; pass new ${className}(node). ${NO_WRAPPERS}`
    )
  }
  return own
}
