/** Wraps a thrown value or an abort reason, unless it is an error. `instanceof` would be false for the errors of another realm. */
export function toError(reason: unknown): Error {
  return 'message' in Object(reason)
    ? (reason as Error)
    : new Error(String(reason), { cause: reason })
}
