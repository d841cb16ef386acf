import type { Logger } from '@libp2p/interface'

/** Creates a logger for libp2p's modules that discards everything. */
export function createSilentLogger(): Logger {
  const discard = (): void => undefined
  const logger: Logger = Object.assign(discard, {
    error: discard,
    trace: discard,
    enabled: false,
    newScope: () => logger
  })
  return logger
}
