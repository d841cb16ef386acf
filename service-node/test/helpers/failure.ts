/** Returns the error with which a promise rejects. */
export function failureOf(promise: Promise<unknown>): Promise<Error> {
  return promise.then(
    () => Promise.reject(new Error('expected a failure')),
    (error: Error) => error
  )
}
