import type { ProgressEvent } from '../options.ts'
import type { LightPushProtocol } from './protocols.ts'
import type { PreparedMessage } from './result.ts'

/**
 * @deprecated Use the `light-push:prepared` event instead, which is emitted just before this one.
 */
export type DeprecatedPushProgress = ProgressEvent<'light-push:sealed', PreparedMessage>

/** Deprecated options for {@link LightPushClient}. */
export interface DeprecatedPushOptions {
  /** @deprecated Use `protocols`. */
  readonly generations?: readonly LightPushProtocol[] | undefined
  /** @deprecated Set the message's `timestamp` instead, or use an outbox's `clock` option. */
  readonly now?: (() => number) | undefined
  /** @deprecated This option was only meant for tests. */
  readonly random?: (() => number) | undefined
  /** @deprecated This option was only meant for tests. Use fake timers instead. */
  readonly sleep?: ((ms: number, signal: AbortSignal) => Promise<void>) | undefined
}
