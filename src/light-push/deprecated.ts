import { monotonicNow } from '../base/lib/async/clock.ts'
import type { Deadline } from '../base/lib/async/deadline.ts'
import { definedOnly } from '../base/lib/checks.ts'
import type { Clock } from '../base/peers/limits/rate-limit.ts'
import type { DeprecatedPushProgress } from './deprecated-types.ts'
import type { LightPushClientInit, LightPushComponents } from './options.ts'
import type { LightPushProtocol } from './protocols.ts'
import type { PreparedMessage, PushOutcome } from './result.ts'

/** @deprecated Use {@link LightPushProtocol}. */
export type LightPushGeneration = LightPushProtocol
/** @deprecated Use {@link PushOutcome}. */
export type PushVerdict = PushOutcome
/** @deprecated Use {@link PreparedMessage}. */
export type SealedMessage = PreparedMessage

export function toDeprecatedProgress(detail: PreparedMessage): DeprecatedPushProgress {
  return { type: 'light-push:sealed', detail }
}

/** Returns how long a push has left. An app's tests may pass a `now` and a `sleep` that skip time, which the deadline does not see. */
export function toTimeLeft(deadline: Deadline, clock: Clock): () => number {
  let knownMs = deadline.dueAtMs
  let leadMs = clock.now() - monotonicNow()
  return () => {
    const { dueAtMs } = deadline
    leadMs = dueAtMs === knownMs ? leadMs : clock.now() - monotonicNow()
    knownMs = dueAtMs
    return dueAtMs + leadMs - clock.now()
  }
}

/** Translates the arguments of {@link LightPushClient} to today's. */
export function upgradeArguments(
  components: LightPushComponents,
  { generations, store, now, random, sleep, ...options }: LightPushClientInit
): [LightPushComponents, LightPushClientInit] {
  return [
    components?.servicePeers?.request !== undefined
      ? { servicePeers: components.servicePeers, store: components.store ?? store }
      : components,
    {
      ...options,
      protocols: options.protocols ?? generations,
      platform: definedOnly({ now, random, sleep, ...options.platform })
    }
  ]
}
