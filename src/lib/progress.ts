// Progress travels against the direction of an abort: from the signal of a request up to the signals of the calls that wait for it.
// Default time limits start again when it passes them.

// A property, because a WeakMap with a dozen short-lived keys for each request costs a fifth of the throughput.
const LISTENER: unique symbol = /* @__PURE__ */ Symbol()

type WatchedSignal = AbortSignal & { [LISTENER]?: () => void }

/** Tells everybody who waits for the work under a signal that it is moving. */
export function markProgress(signal: WatchedSignal | undefined): void {
  signal?.[LISTENER]?.()
}

/** Sets what happens when the work under a signal moves. Only the owner of the signal may call this. */
export function watchProgress(signal: WatchedSignal, listener: () => void): void {
  signal[LISTENER] = listener
}
