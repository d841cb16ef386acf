import { definedOnly } from '../lib/checks.ts'
import { upgradePeers } from '../peers/deprecated.ts'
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

/** Translates the arguments of {@link LightPushClient} to today's. */
export function upgradeArguments(
  components: LightPushComponents,
  { generations, store, now, random, sleep, ...options }: LightPushClientInit
): [LightPushComponents, LightPushClientInit] {
  return [
    components?.servicePeers?.request !== undefined
      ? { servicePeers: upgradePeers(components.servicePeers), store: components.store ?? store }
      : components,
    {
      ...options,
      protocols: options.protocols ?? generations,
      platform: definedOnly({ now, random, sleep, ...options.platform })
    }
  ]
}
