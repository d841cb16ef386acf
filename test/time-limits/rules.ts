import { findEarlyTimeouts, findEndlessCalls, findNeedlessFailures } from './call-rules.ts'
import { findNeedlessCloses, findUnnoticedDeaths, findWrongRedials } from './link-rules.ts'
import { findHeldUpMessages, findWrongCounts, findWrongOrders } from './push-rules.ts'
import type { Records, Violation } from './records.ts'

/** Calls, subscriptions, outboxes and channels work again after the faults, whatever happened to the clock. */
function findLastingDamage({ broken, startMs, endMs }: Records): Violation[] {
  return broken.map((name) => ({
    rule: '5 no recovery',
    text: `${name} does not work after the faults`,
    fromMs: startMs,
    toMs: endMs
  }))
}

/** `close()` ends every call. */
function findUnendedCalls({ unended, endMs }: Records): Violation[] {
  return unended.map((call) => ({
    rule: '7 close',
    text: `${call} goes on after close()`,
    fromMs: endMs,
    toMs: endMs
  }))
}

const RULES = [
  findUnendedCalls,
  findEarlyTimeouts,
  findNeedlessFailures,
  findEndlessCalls,
  findUnnoticedDeaths,
  findNeedlessCloses,
  findWrongRedials,
  findLastingDamage,
  findWrongCounts,
  findWrongOrders,
  findHeldUpMessages
]

/** Returns the first violation of each rule that a run has broken. */
export function findViolations(records: Records): Violation[] {
  const all = RULES.flatMap((find) => [...find(records)])
  return all.filter(({ rule }, index) => all.findIndex((one) => one.rule === rule) === index)
}
