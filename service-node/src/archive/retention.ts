import { InvalidArgumentError } from 'waku-light/errors'
import type { ArchiveInit, Retention } from './archive.ts'

/** The smallest timestamp that a database can hold. */
const MIN_TIME = -(2n ** 63n)

/** Returns the timestamp before which messages are deleted. */
export function findRetentionStart({ now, retention }: ArchiveInit): bigint {
  const start = now() - BigInt(Math.round(Math.min(retention.maxAgeMs * 1_000_000, 2 ** 64)))
  return start > MIN_TIME ? start : MIN_TIME
}

/**
 * Many programs take 0 for "no limit". Call this before anything is deleted from a database that has messages.
 *
 * @throws {@link InvalidArgumentError} if the retention would delete them all
 */
export function assertKeepsMessages({ maxAgeMs, maxCount }: Retention): void {
  if (maxAgeMs <= 0 || maxCount <= 0) {
    throw new InvalidArgumentError(
      maxAgeMs <= 0 ? 'retention.maxAgeMs' : 'retention.maxCount',
      'of 0 would delete every message in the database. To keep everything, use ' +
        '--retention-hours unlimited --retention-count unlimited (Infinity in a program)'
    )
  }
}
