// The `encode` of protobufjs silently writes a `bigint` or the name of an enum value as 0. Its
// `fromObject` converts those, but spoils or refuses other values that `encode` gets right. So we
// only ask it about one value at a time. Generated code has no other way to tell a field's type.

import { assertKept } from './protobufjs-changes.ts'

type Fields = Record<string, unknown>

/** Returns what `fromObject` makes of a value in one place of the data. */
type Convert = (value: unknown) => unknown

/** The part of a protobufjs type that we use. */
interface ProtobufjsType {
  fromObject(data: unknown): unknown
  encode(data: unknown): { finish(): Uint8Array }
  decode(bytes: Uint8Array): unknown
  toObject(message: unknown, options: object): unknown
  lookup(name: string): ProtobufjsType
}

/** `fromObject` has thrown. */
const REFUSED = /* @__PURE__ */ Symbol()

/** True for a type that protobufjs has generated or built at run time. */
export function isProtobufjsType(type: object): type is ProtobufjsType {
  const isType = typeof type === 'function' || 'fieldsArray' in type
  return isType && 'fromObject' in type && 'toObject' in type
}

/**
 * Encodes a message, after replacing the values that the type's `encode` would lose. Does not change `data`.
 *
 * @throws for a value that its field cannot hold
 */
export function encodeWhole(type: ProtobufjsType, data: unknown, path = 'data'): Uint8Array {
  const bytes = type.encode(repair(data, (value) => type.fromObject(value), path)).finish()
  const decoded = type.decode(bytes)
  const named = type.toObject(decoded, { enums: String, defaults: true, oneofs: true })
  assertKept(data, decoded, named, path)
  return bytes
}

function repair(given: unknown, convert: Convert, path: string): unknown {
  if (isObject(given)) {
    return repairObject(given, convert, path)
  }
  const isName = typeof given === 'string' && /^[a-z_]\w*$/i.test(given)
  if (!isName && !/number|boolean|bigint/.test(typeof given)) {
    // protobufjs writes half an emoji as invalid UTF-8, which version 8 refuses to read.
    return typeof given === 'string' ? given.replace(/\p{Surrogate}/gu, '\ufffd') : given
  }
  const converted = attempt(convert, given)
  const isFloat = typeof given === 'bigint' && converted === Number(given)
  if (typeof converted === 'string' || (isName && typeof converted === 'number') || isFloat) {
    return converted
  }
  if (typeof given !== 'bigint' || given === 0n) {
    return given
  }
  // The halves work without the package `long`, which older bundles lack. A field of 32 bits still throws.
  const [low, high] = [given, given >> 32n].map((half) => Number(BigInt.asIntN(32, half)))
  return Object.create({ low, high, valueOf: () => given })
}

function repairObject(given: Fields, convert: Convert, path: string): unknown {
  const kind = Object.prototype.toString.call(given).slice(8, -1)
  const empty = attempt(convert, kind.endsWith('Array') ? [] : {})
  if (Array.isArray(empty) && /^(Big\w+)?Array$/.test(kind)) {
    const convertItem: Convert = (value) => (convert([value]) as unknown[])[0]
    const items = Array.from(given as unknown as unknown[])
    return items.map((item, index) => repair(item, convertItem, `${path}[${index}]`))
  }
  return isObject(empty) && !kind.endsWith('Array') ? repairFields(given, convert, path) : given
}

/** Copies a message or a map only if one of its fields changes. */
function repairFields(given: Fields, convert: Convert, path: string): Fields {
  const { '@type': name, ...own } = given
  const any =
    name !== undefined && !('type_url' in own) && (attempt(convert, { '@type': name }) as Fields)
  if (any && typeof any.type_url === 'string' && any.type_url !== '') {
    const type = (any.$type as ProtobufjsType).lookup(any.type_url.replace(/.*\//, ''))
    return { type_url: any.type_url, value: encodeWhole(type, own, path) }
  }
  const at =
    (key: string): Convert =>
    (value) =>
      (convert({ [key]: value }) as Fields)[key]
  const takes = (key: string): boolean => attempt(at(key), 1) !== undefined
  const getters = listGetters(given).filter((key) => takes(key) && !takes('')) // A map takes any key.
  const changes = [...Object.keys(given), ...getters]
    .map((key) => [key, repair(given[key], at(key), `${path}.${key}`)] as const)
    .filter(([key, value]) => !Object.is(value, given[key]) || getters.includes(key))
  if (changes.length === 0) {
    return given
  }
  const copy = { ...given, ...Object.fromEntries(changes) }
  return Object.setPrototypeOf(copy, Object.getPrototypeOf(given) as object | null) as Fields
}

/** `encode` ignores the getters of a class, which `fromObject` reads. */
function listGetters(value: object): string[] {
  const parent = Object.getPrototypeOf(value) as object | null
  if (
    parent === null ||
    Object.getPrototypeOf(parent) === null ||
    isProtobufjsType(parent.constructor)
  ) {
    return []
  }
  const members = Object.entries(Object.getOwnPropertyDescriptors(parent))
  return [
    ...members.flatMap(([key, member]) => ('get' in member ? key : [])),
    ...listGetters(parent)
  ]
}

/** Returns undefined if the schema has no such field. */
function attempt(convert: Convert, value: unknown): unknown {
  try {
    return convert(value)
  } catch {
    return REFUSED
  }
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null
}
