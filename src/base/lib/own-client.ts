// Feeds, outboxes and the other parts don't call a client's public methods. They call its internal interface, which takes options that
// apps can't pass, and checks no arguments.

import { InvalidArgumentError } from '../../errors.ts'
import { assertAwaited, NO_WRAPPERS, tagOf } from './checks.ts'

/** Returns a client's internal interface. It is a function, because Valtio and other libraries would wrap an object in a proxy. */
export type Internals<T> = (holder: object, parameter: string) => T

type Methods = readonly (readonly [name: string, method: unknown])[]

/** Call it right after a class is defined, before an app can patch its prototype. */
export function listMethods({ prototype }: { prototype: object }): Methods {
  return Object.entries(Object.getOwnPropertyDescriptors(prototype)).flatMap(([name, { value }]) =>
    value && name !== 'constructor' ? [[name, value]] : []
  )
}

/** Creates the `internals` member of a client. It refuses a replaced method, which may encrypt or filter, and would never run. */
export function exposeInternals<T>(methods: Methods, own: T): Internals<T> {
  return (holder, parameter) => {
    const [replaced] = methods.find(([name, method]) => Reflect.get(holder, name) !== method) ?? []
    if (replaced !== undefined) {
      throw new InvalidArgumentError(parameter, `has a replaced ${replaced}(). ${NO_WRAPPERS}`)
    }
    return own
  }
}

/**
 * Returns the internal interface of a client that an app has passed.
 *
 * @throws an {@link InvalidArgumentError} for anything else
 */
export function internalsOf<T>(
  parameter: string,
  client: { readonly internals: Internals<T> },
  className: 'FilterClient' | 'LightPushClient' | 'StoreClient'
): T {
  const tag = tagOf(client)
  if (tag !== `[object ${className}]` || client.internals === undefined) {
    assertAwaited(parameter, client)
    const hint = tag === '[object Object]' ? `. ${NO_WRAPPERS}` : ''
    const problem = `must be a ${className}; pass new ${className}(node)${hint}`
    throw new InvalidArgumentError(parameter, problem)
  }
  return client.internals(client, parameter)
}
