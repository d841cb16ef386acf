import { deserialize, serialize } from 'node:v8'
import type { Coverage, TimeRange } from 'waku-light/archive'
import type { Mark } from '../archive/archive.ts'

/** The first release trusted its clock, so messages of the last minute may still have been under way. */
const PROPAGATION = 60_000_000_000n

/** Serialises the progress of resume, so that an older Node.js reads it too. */
export function encodeMark(progress: object): Uint8Array {
  return toVersion15(serialize(progress))
}

/** Returns undefined for a mark in an unknown format. Resume then fetches more than necessary, but loses nothing. */
export function decodeMark(mark: Mark): unknown {
  try {
    return mark && (deserialize(toVersion15(mark)) as unknown)
  } catch {
    return undefined
  }
}

/** The second byte is the version of V8's format. 16 differs from 15 only for buffers of 4 GB or more. */
function toVersion15(bytes: Uint8Array): Uint8Array {
  return bytes[1] === 16 ? bytes.with(1, 15) : bytes
}

/** The key under which the first release kept its progress. */
export function toFirstReleaseKey(pubsubTopics: readonly string[]): string {
  const scope = JSON.stringify([pubsubTopics.length === 1 ? pubsubTopics[0] : null])
  return JSON.stringify([`waku-light/resume/1/${scope}`, ...[...new Set(pubsubTopics)].sort()])
}

/** Converts a mark of the first release. It does not say where its history begins, so all of it is compared again by hash. */
export function fromFirstReleaseMark(mark: Mark, now: bigint): Coverage | undefined {
  const { coveredUntil, gaps = [] } = (decodeMark(mark) ?? {}) as {
    readonly coveredUntil?: bigint
    readonly gaps?: readonly TimeRange[]
  }
  if (coveredUntil === undefined || coveredUntil > now) {
    return undefined
  }
  const from = gaps.reduce((last, { to }) => (to > last ? to : last), 0n)
  const to = coveredUntil - PROPAGATION
  return { since: 0n, compared: from < to ? [{ from, to }] : [], settled: [] }
}
