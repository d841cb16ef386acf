import { isWakuLightError } from 'waku-light/errors'
import { toHex } from 'waku-light/message'
import * as wire from 'waku-light/wire'
import { CORPUS } from './corpus.ts'
import { mutate } from './mutate.ts'
import type { Random } from './random.ts'

/** Limit for repeated fields, as clients set it. */
const MAX_COUNT = 100

type Decode = (bytes: Uint8Array) => unknown

/** Every decoder in `src/base/wire`. The first argument is the bytes, the second an optional limit. */
export const DECODERS: readonly (readonly [string, Decode])[] = Object.entries(wire)
  .filter(([name]) => name.startsWith('decode'))
  .flatMap(([name, decode]) => {
    if (name === 'decodeSyncPayload') {
      const limits = { ...wire.SYNC_PAYLOAD_LIMITS, maxRanges: 50, maxItems: 500, maxTopics: 20 }
      return ([undefined, 'topics', 'shards'] as const).map((layout): readonly [string, Decode] => [
        `${name} ${layout ?? 'of any layout'}`,
        (bytes) => wire.decodeSyncPayload(bytes, limits, layout)
      ])
    }
    const bounded = decode as (bytes: Uint8Array, maxCount: number) => unknown
    return [[name, (bytes: Uint8Array) => bounded(bytes, MAX_COUNT)] as const]
  })

/**
 * Passes a mutated frame to a decoder. It must return a value no larger than the frame or throw an
 * error of this package, and must not change the bytes.
 */
export function fuzzDecoder(random: Random): void {
  const [name, decode] = random.pick(DECODERS)
  const bytes = random.chance(0.02)
    ? random.pick(CORPUS)
    : mutate(random, random.pick(CORPUS), random.pick(CORPUS))
  const before = toHex(bytes)
  try {
    const size = estimateSize(decode(bytes))
    if (size > 8 * bytes.length + 1024) {
      throw new Error(`${bytes.length} bytes decoded to ${size} bytes`)
    }
  } catch (error) {
    if (!isWakuLightError(error)) {
      throw new Error(`${name} of ${before}`, { cause: error })
    }
  }
  if (toHex(bytes) !== before) {
    throw new Error(`${name} changed its argument ${before}`)
  }
}

/** Estimates the size of a value in bytes. */
function estimateSize(value: unknown): number {
  if (typeof value === 'string') {
    return value.length
  }
  if (value instanceof Uint8Array) {
    return value.length
  }
  if (typeof value !== 'object' || value === null) {
    return 8
  }
  return Object.values(value).reduce((sum: number, part) => sum + estimateSize(part), 0)
}
