/** For each client, the signal that its node aborts when it closes. A member would get in the way of apps' subclasses and mocks. */
export const CLOSING_SIGNALS = /* @__PURE__ */ new WeakMap<object, AbortSignal | undefined>()
