// Simple implementations with arrays, sets and sums, to compare the index and sessions with.
import { toHex } from 'waku-light/message'
import type { SyncId } from '../../../src/base/wire/sync-payload.ts'

/** The parts of a message that sync uses. */
export interface Entry extends SyncId {
  readonly pubsubTopic: string
  readonly contentTopic: string
}

export const PUBSUB_TOPIC = '/waku/2/rs/16/0'
export const CONTENT_TOPIC = '/sync-test/1/a/proto'

/** Returns a key that sorts by timestamp, then by hash. */
export function toKey({ timestamp, hash }: SyncId): string {
  return `${timestamp.toString().padStart(20, '0')} ${toHex(hash)}`
}

/** Returns sorted keys without duplicates. */
export function toKeys(ids: Iterable<SyncId>): string[] {
  return [...new Set([...ids].map(toKey))].sort()
}

/** Returns the keys that are only in the first set. */
export function difference(a: Iterable<SyncId>, b: Iterable<SyncId>): string[] {
  const others = new Set(toKeys(b))
  return toKeys(a).filter((key) => !others.has(key))
}

/** Adds up the hashes as 256-bit numbers. */
export function fingerprint(ids: Iterable<SyncId>): string {
  let sum = 0n
  for (const { hash } of ids) {
    sum ^= BigInt(`0x${toHex(hash)}`)
  }
  return sum.toString(16).padStart(64, '0')
}

/** Derives a random-looking hash from a number. */
export function toHash(seed: number): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(32)
  const view = new DataView(bytes.buffer)
  let state = seed ^ 0x9e3779b9
  for (let word = 0; word < 8; word++) {
    state = Math.imul(state ^ (state >>> 16), 0x85ebca6b) + word + 1
    state = Math.imul(state ^ (state >>> 13), 0xc2b2ae35) ^ seed
    view.setUint32(4 * word, state ^ (state >>> 16))
  }
  return bytes
}

/** Creates an entry whose hash is derived from a number. */
export function toEntry(timestamp: bigint, seed: number, contentTopic = CONTENT_TOPIC): Entry {
  return { timestamp, hash: toHash(seed), pubsubTopic: PUBSUB_TOPIC, contentTopic }
}
