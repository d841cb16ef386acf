/** The limits of logos-delivery as it is deployed. `Infinity` lifts a limit. */
export const DEFAULT_LIMITS = {
  /** The rate of light push, which limiter.ts applies. More pushes are answered with 429. */
  pushesPerSecond: 5,
  /** The same for store requests. */
  queriesPerSecond: Infinity,
  /** One more peer from the same IP address evicts the oldest. */
  peersPerAddress: 5,
  connections: 150,
  /** A message whose timestamp is further from the node's clock is relayed, but not stored. */
  maxDriftMs: 20_000,
  /** The store returns no older messages. */
  retentionMs: 2 * 86_400_000,
  /** Sync skips older messages. */
  syncRangeMs: 3_600_000
}

export type Limits = Readonly<typeof DEFAULT_LIMITS>

/** Lifts every limit. */
export const NO_LIMITS = Object.fromEntries(
  Object.keys(DEFAULT_LIMITS).map((name) => [name, Infinity])
) as Limits
