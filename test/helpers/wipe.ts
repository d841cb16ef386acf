/** Calls a function, and at once wipes its arguments, as a caller does that reuses them. */
export function callAndWipe<Args extends unknown[], Result>(
  call: (...args: Args) => Result,
  ...args: Args
): Result {
  const result = call(...args)
  args.forEach(wipe)
  return result
}

/** Empties bytes, dates, arrays and plain objects, at any depth. Leaves instances of classes alone. */
function wipe(value: unknown): void {
  if (value instanceof Uint8Array) {
    value.fill(0)
  } else if (value instanceof Date) {
    value.setTime(0)
  } else if (Array.isArray(value)) {
    value.splice(0).forEach(wipe)
  } else if (value?.constructor === Object) {
    for (const [name, field] of Object.entries(value)) {
      wipe(field)
      Reflect.deleteProperty(value, name)
    }
  }
}
