/** @deprecated No longer needed, because the outbox uses `navigator.locks`. */
export interface OutboxLocks {
  /** Runs the callback while holding the named lock. */
  request(
    name: string,
    options: { signal: AbortSignal },
    callback: () => Promise<void>
  ): Promise<unknown>
}

/** Deprecated options for {@link createOutbox}. */
export interface DeprecatedOutboxOptions {
  /** @deprecated Use `clock`. */
  readonly now?: (() => number) | undefined
  /** @deprecated This option was only intended for tests. */
  readonly random?: (() => number) | undefined
  /** @deprecated This option was only intended for tests. Use fake timers instead. */
  readonly sleep?: ((ms: number, signal: AbortSignal) => Promise<void>) | undefined
  /** @deprecated No longer needed, because the outbox uses `navigator.locks`. */
  readonly locks?: OutboxLocks | null | undefined
}
