/** How much one IPv4 address or IPv6 /64 network may push. It may use all at once, and regains it evenly over the period. */
export interface Budget {
  /** Number of messages. @default no limit */
  readonly messages?: number | undefined
  /** Total size of the encoded messages. At least `maxMessageBytes`. @default no limit */
  readonly bytes?: number | undefined
  /** @default 3600000 */
  readonly periodMs?: number | undefined
}

/** {@link Budget} with every default filled in. */
export type BudgetLimits = { readonly [Name in keyof Budget]-?: number }
