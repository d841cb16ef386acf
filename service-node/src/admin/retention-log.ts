import type { Retention } from '../archive/archive.ts'
import type { Logger } from '../logger.ts'

const FLAGS = {
  maxAgeMs: '--retention-hours',
  maxCount: '--retention-count',
  maxBytes: '--retention-bytes'
} as const

/** Logs the retention limits, and returns a function that logs the first deletion that each one causes. */
export function logRetention(
  retention: Retention,
  logger: Logger,
  faults: Logger
): (limit: keyof Retention) => void {
  const limits = Object.entries(retention).filter(([, value]) => value !== Infinity)
  logger.info(
    Object.fromEntries(limits),
    limits.length === 0
      ? 'no retention limit is set, so the node keeps all messages'
      : 'the node keeps messages within these retention limits'
  )
  const logged = new Set<keyof Retention>()
  return (limit) => {
    if (!logged.has(limit)) {
      logged.add(limit)
      faults.warn(
        { [limit]: retention[limit] },
        `started deleting the oldest messages to stay within ${FLAGS[limit]} (retention.${limit})`
      )
    }
  }
}
