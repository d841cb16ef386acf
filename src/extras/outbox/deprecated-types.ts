/** @deprecated The outbox uses `navigator.locks`. */
export interface OutboxLocks {
  /** Runs the callback while holding the named lock. */
  request(
    name: string,
    options: { signal: AbortSignal },
    callback: () => Promise<void>
  ): Promise<unknown>
}

/** Earlier options of {@link createOutbox}. */
export interface DeprecatedOutboxOptions {
  /** @deprecated Use `clock`. */
  readonly now?: (() => number) | undefined
  /** @deprecated Was meant for tests. */
  readonly random?: (() => number) | undefined
  /** @deprecated Was meant for tests; use fake timers. */
  readonly sleep?: ((ms: number, signal: AbortSignal) => Promise<void>) | undefined
  /** @deprecated The outbox uses `navigator.locks`. */
  readonly locks?: OutboxLocks | null | undefined
}
