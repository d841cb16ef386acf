import type { ProgressEvent } from '../options.ts'
import type { LightPushProtocol } from './protocols.ts'
import type { PreparedMessage } from './result.ts'

/** @deprecated Use the event `light-push:prepared`, which comes just before this one. */
export type DeprecatedPushProgress = ProgressEvent<'light-push:sealed', PreparedMessage>

/** Earlier options of {@link LightPushClient}. */
export interface DeprecatedPushOptions {
  /** @deprecated Use `protocols`. */
  readonly generations?: readonly LightPushProtocol[] | undefined
  /** @deprecated Set the `timestamp` of a message, or use the `clock` of an outbox. */
  readonly now?: (() => number) | undefined
  /** @deprecated Was meant for tests. */
  readonly random?: (() => number) | undefined
  /** @deprecated Was meant for tests; use fake timers. */
  readonly sleep?: ((ms: number, signal: AbortSignal) => Promise<void>) | undefined
}
