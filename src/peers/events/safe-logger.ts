import { reportAsync } from '../../lib/listeners.ts'
import type { Logger } from '../../options.ts'
import { hidePaths } from './results.ts'

/** Wraps an optional logger, so that calling it never throws, and it sees no path of a URL. */
export function toLogger(logger: Logger | undefined): Logger {
  const method =
    (level: keyof Logger): Logger['info'] =>
    (message, data = {}) => {
      const entries = Object.entries(data).map(
        ([name, value]) => [name, typeof value === 'string' ? hidePaths(value) : value] as const
      )
      reportAsync(() => logger?.[level]?.(message, Object.fromEntries(entries)))
    }
  return {
    debug: method('debug'),
    info: method('info'),
    warn: method('warn'),
    error: method('error')
  }
}
