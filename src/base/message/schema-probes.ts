// Ways to see what a schema does with its input.

import { groupBy } from '../lib/group-by.ts'
import { isPlain } from './json-changes.ts'
import type { SchemaResult } from './schema.ts'

/** Data that records which of its keys a schema reads. */
export interface Watched {
  readonly value: unknown
  /** Deletes the other keys from the data. Returns false instead if the schema has failed, or has tried to change the data. */
  removeUnread(result: SchemaResult<unknown> | undefined): boolean
  /** True if the schema has asked this object only for keys whose names it knows. */
  readsByName(owner: object): boolean
}

export function watchReads(data: unknown): Watched {
  /** Null for an object whose keys were listed. */
  const reads = new Map<object, Set<PropertyKey> | null>()
  let isChanged = false
  const read = (owner: object, key: PropertyKey): object => {
    const keys = Array.isArray(owner) ? null : reads.get(owner)
    if (keys === undefined) {
      reads.set(owner, new Set<PropertyKey>().add(key))
    }
    keys?.add(key)
    return owner
  }
  const handler: ProxyHandler<object> = {
    get: (owner, key) => watch(Reflect.get(read(owner, key), key)),
    has: (owner, key) => key in read(owner, key),
    ownKeys: (owner) => reads.set(owner, null) && Reflect.ownKeys(owner),
    getOwnPropertyDescriptor(owner, key) {
      const member = Reflect.getOwnPropertyDescriptor(read(owner, key), key)
      return member && { ...member, value: watch(member.value) }
    },
    defineProperty: () => (isChanged = true),
    deleteProperty: () => (isChanged = true)
  }
  const watch = (value: unknown): unknown =>
    typeof value === 'object' && value !== null ? new Proxy(value, handler) : value
  return {
    value: watch(data),
    readsByName: (owner) => reads.get(owner) instanceof Set,
    removeUnread(result) {
      if (result === undefined || result.issues || isChanged) {
        return false
      }
      listLeaves(result.value) // Reads what the schema has passed on as it is.
      for (const [owner, keys] of reads) {
        const unread = keys ? Object.keys(owner).filter((key) => !keys.has(key)) : []
        unread.forEach((key) => Reflect.deleteProperty(owner, key))
      }
      return true
    }
  }
}

/** Stands for a part of an output whose content can't be seen: a function, or a method, which may use a private field. */
export const OPAQUE = /* @__PURE__ */ Symbol()

/** Lists the keys and values of an output. */
export function listLeaves(output: unknown): unknown[] {
  const leaves: unknown[] = []
  const add = (value: unknown): void => {
    if (typeof value !== 'object' || value === null) {
      leaves.push(typeof value === 'function' ? OPAQUE : value)
    } else if (Symbol.iterator in value) {
      for (const item of value as Iterable<unknown>) {
        add(item)
      }
    } else if (isPlain(value)) {
      for (const key of Object.keys(value)) {
        leaves.push(key)
        add(Reflect.get(value, key))
      }
    } else if ('toJSON' in value) {
      add((value as Date).toJSON())
    } else {
      add(listMembers(value).map((name): unknown => Reflect.get(value, name)))
    }
  }
  try {
    add(output)
  } catch {
    return [OPAQUE] // It is circular, or a getter has thrown.
  }
  return leaves
}

/** True if each value of the data occurs at least as often in the output. */
export function hasAllValues(output: unknown, data: unknown): boolean {
  const leaves = groupBy(listLeaves(output), (leaf) => leaf)
  const has = (value: unknown): boolean =>
    typeof value === 'object' && value !== null
      ? Object.values(value).every(has)
      : leaves.get(value)?.pop() !== undefined
  return has(data)
}

/** Lists the fields, getters and methods of an instance, including inherited ones. */
function listMembers(owner: object): string[] {
  const names = Object.getOwnPropertyNames(owner).filter((name) => name !== 'constructor')
  return isPlain(owner) ? names : names.concat(listMembers(Object.getPrototypeOf(owner) as object))
}
