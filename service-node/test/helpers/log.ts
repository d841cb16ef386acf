import type { Logger } from 'waku-light-service-node'

/** A logger that keeps each entry as a line: level, message and reason. */
export function recordLog(): { logger: Logger; lines: string[] } {
  const lines: string[] = []
  const at = (level: string) => (data: object, message: string) => {
    lines.push(`${level} ${message}: ${'reason' in data ? String(data.reason) : ''}`)
  }
  return {
    lines,
    logger: { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
  }
}
