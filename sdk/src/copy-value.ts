/** Copies bytes, a date, or an array of such values, which the app may change later. Returns anything else unchanged. */
export function copyValue<T>(value: T): T {
  if (Array.isArray(value)) {
    return value.map(copyValue) as T
  }
  if (ArrayBuffer.isView(value)) {
    return new Uint8Array(value as unknown as Uint8Array) as T
  }
  return value instanceof Date ? (new Date(value) as T) : value
}
