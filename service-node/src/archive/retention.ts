import { InvalidArgumentError } from 'waku-light/errors'
import type { ArchiveInit } from './archive.ts'

/** The smallest timestamp that a database can hold. */
const MIN_TIME = -(2n ** 63n)

/** An empty SQLite database with its log takes about half of this. */
const MIN_BYTES = 2 ** 18

/** Returns the timestamp before which messages are deleted. */
export function findRetentionStart({
  now,
  retention
}: Pick<ArchiveInit, 'now' | 'retention'>): bigint {
  const start = now() - BigInt(Math.round(Math.min(retention.maxAgeMs * 1_000_000, 2 ** 64)))
  return start > MIN_TIME ? start : MIN_TIME
}

/** Returns the timestamp before which no message would be left, even if none had been removed. */
export function findKeptSince(init: ArchiveInit, oldestIfFull: bigint | undefined): bigint {
  const start = findRetentionStart(init)
  return oldestIfFull !== undefined && oldestIfFull > start ? oldestIfFull : start
}

/** Whether so little of `maxBytes` is left that it may be the gap of deleted messages. */
export function isNearLimit(
  { retention, maxMessageBytes = 0 }: ArchiveInit,
  room: number
): boolean {
  return room < Math.max((retention.maxBytes ?? 0) / 50, maxMessageBytes * 1.2)
}

/**
 * @throws an {@link InvalidArgumentError} if one message could displace all others. Such a limit is
 * usually meant as megabytes, or as "none"
 */
export function assertHoldsMessages({ retention, maxMessageBytes = 0 }: ArchiveInit): void {
  const { maxBytes = Infinity } = retention
  const minBytes = Math.max(2 * maxMessageBytes, MIN_BYTES)
  if (!(maxBytes >= minBytes)) {
    throw new InvalidArgumentError(
      'retention.maxBytes',
      `must be at least ${minBytes} bytes; a limit of ${maxBytes} would delete every message in the database. ` +
        "To keep everything, set it to 'unlimited' (command line) or Infinity (API)"
    )
  }
}
