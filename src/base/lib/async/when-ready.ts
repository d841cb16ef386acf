/** True for a promise, also one from another realm or library. */
export function isPromise<T>(value: T | PromiseLike<T>): value is PromiseLike<T> {
  return typeof (value as Partial<PromiseLike<T>>)?.then === 'function'
}

/** Like `then`, but runs at once if the value is no promise. An `await` would give the caller time to change its data. */
export function whenReady<T, Result>(
  value: T | PromiseLike<T>,
  use: (value: T) => Result
): Result | Promise<Result> {
  return isPromise(value) ? Promise.resolve(value).then(use) : use(value)
}

/** Like `try` and `catch`, for a task that may return a promise. Returns a promise only if the task does. */
export function withCatch<T, Fallback>(
  task: () => T,
  recover: (error: unknown) => Fallback
): T | Fallback {
  try {
    const result = task()
    return isPromise(result) ? (Promise.resolve(result).catch(recover) as T) : result
  } catch (error) {
    return recover(error)
  }
}
