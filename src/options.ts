/**
 * Types that all clients share.
 *
 * @packageDocumentation
 */

/** An event during a call. Later versions may add new kinds, so ignore a `type` that you do not know. */
export interface ProgressEvent<Type extends string = string, Detail = unknown> {
  readonly type: Type
  readonly detail: Detail
}

/** Options of every asynchronous method. */
export interface CallOptions<Progress extends ProgressEvent = ProgressEvent> {
  /** Aborts the call, which then rejects with the signal's own reason. */
  readonly signal?: AbortSignal | undefined
  /** Ends the call with a {@link TimeoutError}, in milliseconds; `Infinity` for none. Each method documents its default. */
  readonly timeoutMs?: number | undefined
  /** Called with events during the call. Errors that it throws are ignored. */
  readonly onProgress?: ((event: Progress) => void) | undefined
}

/**
 * A logger, such as `console`. Log messages never contain payloads, keys, content topics or credentials.
 * pino expects the details first, so it needs the adapter in docs/troubleshooting.md.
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
