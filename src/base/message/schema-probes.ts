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

/** Stands for an empty list or object. */
const EMPTY = /* @__PURE__ */ Symbol()

/** Lists the keys and values of an output. */
export function listLeaves(output: unknown): unknown[] {
  const leaves: unknown[] = []
  const add = (value: unknown): void => {
    const { length } = leaves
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
    if (leaves.length === length) {
      leaves.push(EMPTY)
    }
  }
  try {
    add(output)
  } catch {
    return [OPAQUE] // It is circular, or a getter has thrown.
  }
  return leaves
}

/**
 * True if each value of the data occurs at least as often in the output. If the output has more of a value, a default may stand in
 * for it, so its key has to be in the output too, or among the `tested` ones.
 */
export function hasAllValues(output: unknown, data: unknown, tested: ReadonlySet<string>): boolean {
  const leaves = groupBy(listLeaves(output), (leaf) => leaf)
  const untested = new Set<unknown>()
  const has = (value: unknown, isKnown = true): boolean => {
    const isObject = typeof value === 'object' && value !== null
    const keys = isObject ? Object.keys(value) : []
    if (keys.length === 0) {
      const leaf = isObject ? EMPTY : value
      return (isKnown || untested.add(leaf)) && leaves.get(leaf)?.pop() !== undefined
    }
    const knows = (key: string): boolean =>
      Array.isArray(value) ? isKnown : tested.has(key) || leaves.has(key)
    return keys.every((key) => has(Reflect.get(value as object, key), knows(key)))
  }
  return has(data) && [...untested].every((value) => leaves.get(value)?.length === 0)
}

/** Lists the fields, getters and methods of an instance, including inherited ones. */
function listMembers(owner: object): string[] {
  const names = Object.getOwnPropertyNames(owner).filter((name) => name !== 'constructor')
  return isPlain(owner) ? names : names.concat(listMembers(Object.getPrototypeOf(owner) as object))
}
