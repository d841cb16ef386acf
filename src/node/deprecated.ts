import type { LightNodeOptions } from './light-node.ts'

/** Translates the earlier names. */
export function upgradeNodeOptions({ sendAhead, ...options }: LightNodeOptions): LightNodeOptions {
  return { ...options, optimisticNegotiation: options.optimisticNegotiation ?? sendAhead }
}
