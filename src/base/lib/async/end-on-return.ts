/**
 * Makes a generator that `return()` and `throw()` end at once. A plain one queues them behind a waiting `next()`, which may never end.
 *
 * @param create - the generator must throw the reason of this signal when it is aborted
 */
export function endOnReturn<T>(
  create: (left: AbortSignal) => AsyncGenerator<T>
): AsyncGenerator<T> {
  const controller = new AbortController()
  const { signal } = controller
  const inner = create(signal)
  const outer = (async function* () {
    try {
      yield* inner
    } catch (error) {
      if (!signal.aborted || error !== signal.reason) {
        throw error
      }
    }
  })()
  const end = outer.return.bind(outer)
  outer.return = (value) => {
    controller.abort()
    return end(value)
  }
  outer.throw = async (error: unknown) => {
    await outer.return()
    throw error
  }
  return outer
}
