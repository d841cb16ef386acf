// protobufjs doesn't validate. It cuts an integer to the size of its field, writes 0 for a word, and
// skips a field that it doesn't know. So we decode what it has written, and compare.

import { isBytes, tagOf } from '../lib/checks.ts'

type Fields = Record<string, unknown>
type Long = Readonly<{ low: number; high: number; unsigned: boolean }>

const INTEGER = /^-?\d+$/
const BASE64 = /^([\w+/-]{4})*([\w+/-]{2,3}=*)?\s*$/

/**
 * Compares the sender's data with the decoded message.
 *
 * @param named - `decoded` with the names of enum values, and of the member that each `oneof` has
 * @throws for the first value that readers would not get
 */
export function assertKept(given: unknown, decoded: unknown, named: unknown, path: string): void {
  if (given === decoded || given === undefined || given === null) {
    return
  }
  if (decoded === undefined) {
    throw new TypeError(`${path} is not a field of the message type, or a valid key of its map`)
  }
  const [from, to, names] = [given, decoded, named] as [Fields, Fields, Fields | undefined]
  const kind = tagOf(given).slice(8, -1)
  if (Array.isArray(decoded) && kind.endsWith('Array') && from.length === to.length) {
    decoded.forEach((item, index) =>
      assertKept(from[index], item, names?.[index], `${path}[${index}]`)
    )
  } else if (kind === 'Object' && tagOf(decoded) === '[object Object]' && !isLong(decoded)) {
    assertOneMember(from, to, names ?? {}, path)
    // The content of an `Any` was compared when it was encoded.
    const keys = Object.keys(to)
    Object.keys('@type' in from && 'type_url' in to ? {} : from).forEach((key, index) => {
      // In a map, a key of 64 bits is decoded as a hash of eight characters.
      const hash = key in to || 'toJSON' in to ? '' : (keys[index] ?? '')
      const at = hash.length === 8 && INTEGER.test(key) && !INTEGER.test(hash) ? hash : key
      assertKept(from[key], to[at], names?.[at], `${path}.${key}`)
    })
  } else if (!isSame(given, decoded, named)) {
    throw new TypeError(
      `protobufjs would change the ${kind} in ${path}; pass a value that fits the field's type`
    )
  }
}

/** Readers keep only the last member of a `oneof`. Generated code shows which fields those are only by deleting them when one is named. */
function assertOneMember(given: Fields, decoded: Fields, named: Fields, path: string): void {
  for (const [oneof, last] of Object.entries(named)) {
    if (typeof last === 'string' && last in decoded && !Object.hasOwn(decoded, oneof)) {
      const filled = Object.keys(given).filter(
        (key) => given[key] && (given[key] as Fields).length !== 0
      )
      const probe: Fields = Object.fromEntries(filled.map((key) => [key, true]))
      Reflect.set(decoded, oneof, last, probe)
      const lost = filled.find((key) => !Object.hasOwn(probe, key))
      if (lost !== undefined) {
        throw new TypeError(
          `${path}.${lost} and ${last} are in the same oneof; set only one of them`
        )
      }
    }
  }
}

function isSame(given: unknown, decoded: unknown, named: unknown): boolean {
  if (isLong(decoded)) {
    const number = Number.isInteger(given) ? BigInt(given as number) : given
    const halves =
      'low' in Object(given) &&
      toDigits({ unsigned: decoded.unsigned, ...(given as object) } as Long)
    return (halves || String(number)) === toDigits(decoded)
  }
  switch (typeof decoded) {
    case 'string':
      return typeof given !== 'object'
    case 'boolean':
      return String(given) === String(decoded) || String(given) === String(Number(decoded))
    case 'number': {
      const number = String(given).trim() === '' ? Number.NaN : Number(given)
      const rounded = Number.isFinite(decoded) && Math.fround(number) === decoded // as in a `float`
      return Object.is(given, decoded) || given === named || number === decoded || rounded
    }
    default:
      // Bytes may be given as base64 or as numbers, and an empty list as `false`.
      return isBytes(decoded)
        ? isBytes(given) ||
            (typeof given === 'string' && BASE64.test(given)) ||
            (Array.isArray(given) && given.join() === decoded.join())
        : Array.isArray(decoded) && !given
  }
}

/** A message or a map may have keys of these names too. */
function isLong(value: unknown): value is Long {
  const { low, unsigned, toJSON } = Object(value) as Fields
  return typeof low === 'number' && typeof unsigned === 'boolean' && toJSON === undefined
}

/** Works without the package `long`, which older bundles lack. */
function toDigits({ low, high, unsigned }: Long): string {
  const bits = (BigInt(high | 0) << 32n) | BigInt(low >>> 0)
  return String(unsigned ? BigInt.asUintN(64, bits) : BigInt.asIntN(64, bits))
}
