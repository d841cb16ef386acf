/** The key under which a channel attaches a {@link MemoSlot} to a message. That way it also passes through an app's wrapper of a codec. */
export const MEMO: unique symbol = /* @__PURE__ */ Symbol.for('waku-light/memo')

/** Lets a codec save a few bytes with a stored message, which make the next decoding cheaper. */
export interface MemoSlot {
  /** What the storage has. It may come from a codec with other keys, or from anybody who can write to the disk. */
  readonly saved: Uint8Array | undefined
  /** The codec sets this to replace it. */
  fresh?: Uint8Array
}

export interface WithMemo {
  readonly [MEMO]?: MemoSlot | undefined
}
