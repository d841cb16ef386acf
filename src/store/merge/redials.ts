// Limits how long a page goes on dialing while all nodes refuse connections.

import { every, monotonicNow } from '../../base/lib/async/clock.ts'
import { type Deadline, until } from '../../base/lib/async/deadline.ts'
import { CHECK_MS } from './lag.ts'
import type { Source } from './source.ts'

/** In milliseconds. The last dial can come two seconds later. */
const REDIAL_MS = 8_000

/** Tells whether another dial may follow one that was refused at some time. */
export type MayRedial = (refusedAtMs: number) => boolean

export function limitRedials(timeoutMs = Infinity): MayRedial {
  const startMs = monotonicNow()
  return (refusedAtMs) => refusedAtMs < startMs + REDIAL_MS && monotonicNow() < startMs + timeoutMs
}

/** Ends a source once no further dial may follow. Its walk would make several more. */
export async function failAtLastRefusal(
  source: Source,
  mayRedial: MayRedial,
  waiting: Deadline
): Promise<void> {
  const { peer } = source
  const isLast = (): boolean => peer.dialRefusal !== undefined && !mayRedial(peer.dialRefusal.atMs)
  await until({ onChange: (check) => every(CHECK_MS, check) }, isLast, waiting)
  source.error ??= peer.dialRefusal?.error
}
