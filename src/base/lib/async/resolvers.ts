/**
 * The result of `Promise.withResolvers()`. Use it wherever the type ends up in a `.d.ts` file: the built-in `PromiseWithResolvers` is
 * missing in projects whose target is below ES2024.
 */
export interface Resolvers<T> {
  readonly promise: Promise<T>
  readonly resolve: (value: T | PromiseLike<T>) => void
  readonly reject: (reason?: unknown) => void
}
