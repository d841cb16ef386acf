// Tells whether a call of `subscribe` repeats an earlier one. An app that subscribes anew usually makes a new decoder and a new
// closure. In doubt the answer is no, because a message that comes twice is better than a lost one.

/** The id of the ReliableChannel that a decoder was given to. All channels subscribe with the same code. */
export const channelIds = /* @__PURE__ */ new WeakMap<object, string>()

/** True if two functions were made by the same code. Only the name tells bound methods apart. */
export function isSameCode(
  one: (value: never) => unknown,
  other: (value: never) => unknown
): boolean {
  return one.name === other.name && String(one) === String(other)
}

/** True if two decoders have the same class and the same fields, such as keys. A function of their own may hide a key. */
export function isSameDecoder(one: object, other: object): boolean {
  const others: unknown[] = Object.values(other)
  try {
    return (
      one.constructor === other.constructor &&
      channelIds.get(one) === channelIds.get(other) &&
      Object.values(one).every((value) => typeof value !== 'function' || others.includes(value)) &&
      JSON.stringify(one) === JSON.stringify(other)
    )
  } catch {
    return false // A field cannot be written as JSON.
  }
}
