import { deserialize } from 'node:v8'
import type { Coverage, TimeRange } from 'waku-light/archive'
import type { Mark } from '../archive/archive.ts'

/** The first release trusted its clock, so messages of the last minute may still have been under way. */
const PROPAGATION = 60_000_000_000n

/** Returns undefined for a mark that a newer Node.js has written. Resume then fetches more than necessary, but loses nothing. */
export function decodeMark(mark: Mark): unknown {
  try {
    return mark && (deserialize(mark) as unknown)
  } catch {
    return undefined
  }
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
