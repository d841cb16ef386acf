/**
 * Types that all clients share.
 *
 * @packageDocumentation
 */

/**
 * A progress event emitted during a call. Later versions may add new event types, so ignore any
 * `type` that you don't recognise.
 */
export interface ProgressEvent<Type extends string = string, Detail = unknown> {
  readonly type: Type
  readonly detail: Detail
}

/** The options that every asynchronous method accepts. */
export interface CallOptions<Progress extends ProgressEvent = ProgressEvent> {
  /** Aborts the call, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined
  /**
   * The timeout in milliseconds, after which the call ends with a {@link TimeoutError}. Pass
   * `Infinity` to disable it. Each method documents its own default.
   */
  readonly timeoutMs?: number | undefined
  /** Receives progress events during the call. Errors thrown by this callback are ignored. */
  readonly onProgress?: ((event: Progress) => void) | undefined
}

/**
 * A logger, such as `console`. Log messages never contain payloads, keys, content topics or
 * credentials.
 *
 * To use pino, which takes the data before the message, see the adapter in docs/troubleshooting.md.
 */
export interface Logger {
  /** Logs details for debugging. */
  debug(message: string, data?: Readonly<Record<string, unknown>>): void
  /** Logs a normal event. */
  info(message: string, data?: Readonly<Record<string, unknown>>): void
  /** Logs a possible problem. */
  warn(message: string, data?: Readonly<Record<string, unknown>>): void
  /** Logs an error. */
  error(message: string, data?: Readonly<Record<string, unknown>>): void
}
