/** Returns the Unix time in nanoseconds. */
export type Clock = () => bigint

/** The system clock, with millisecond precision. */
export function systemClock(): bigint {
  return BigInt(Date.now()) * 1_000_000n
}
