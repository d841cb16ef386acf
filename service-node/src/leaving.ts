/** A peer that leaves ends its streams at most this long before its connection. */
const LEAVING_MS = 1000

/** Calls a function once a peer that is about to leave has left. Only then can a stream that ended early be called a fault. */
export function afterLeavingTime(report: () => void): void {
  setTimeout(report, LEAVING_MS).unref()
}
