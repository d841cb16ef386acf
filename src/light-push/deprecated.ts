import { definedOnly } from '../lib/checks.ts'
import type { ProgressEvent } from '../options.ts'
import { upgradePeers } from '../peers/deprecated.ts'
import type { LightPushClientInit, LightPushComponents, PresenceStore } from './options.ts'
import type { LightPushProtocol } from './protocols.ts'
import type { PreparedMessage, PushOutcome } from './result.ts'

/** @deprecated Use {@link LightPushProtocol}. */
export type LightPushGeneration = LightPushProtocol
/** @deprecated Use {@link PushOutcome}. */
export type PushVerdict = PushOutcome
/** @deprecated Use {@link PreparedMessage}. */
export type SealedMessage = PreparedMessage

/** `light-push:sealed` is the earlier name of `light-push:prepared`, and follows it. */
export type DeprecatedPushProgress = ProgressEvent<'light-push:sealed', PreparedMessage>

export function toDeprecatedProgress(detail: PreparedMessage): DeprecatedPushProgress {
  return { type: 'light-push:sealed', detail }
}

/** Earlier options of {@link LightPushClient}. */
export interface DeprecatedPushOptions {
  /** @deprecated Use `protocols`. */
  readonly generations?: readonly LightPushProtocol[] | undefined
  /** @deprecated Pass it with the components: `{ ...node, store }`. */
  readonly store?: PresenceStore | undefined
  /** @deprecated Set the `timestamp` of a message, or use the `clock` of an outbox. */
  readonly now?: (() => number) | undefined
  /** @deprecated Was meant for tests. */
  readonly random?: (() => number) | undefined
  /** @deprecated Was meant for tests; use fake timers. */
  readonly sleep?: ((ms: number, signal: AbortSignal) => Promise<void>) | undefined
}

/** Translates the arguments of {@link LightPushClient} to today's. */
export function upgradeArguments(
  components: LightPushComponents,
  { generations, store, now, random, sleep, ...options }: LightPushClientInit
): [LightPushComponents, LightPushClientInit] {
  return [
    components?.servicePeers
      ? { servicePeers: upgradePeers(components.servicePeers), store: components.store ?? store }
      : components,
    {
      ...options,
      protocols: options.protocols ?? generations,
      platform: definedOnly({ now, random, sleep, ...options.platform })
    }
  ]
}
