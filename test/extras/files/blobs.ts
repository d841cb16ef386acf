import { expect } from 'chai'

export const contentTopic = '/files-test/1/lobby/json'

/** Creates a file in which no part is like another. */
export function createBlob(size: number): Blob {
  const words = Uint32Array.from({ length: Math.ceil(size / 4) }, (_, index) =>
    Math.imul(index + 1, 0x9e3779b1)
  )
  return new Blob([new Uint8Array(words.buffer, 0, size)])
}

export async function expectSame(actual: Blob, expected: Blob): Promise<void> {
  const digest = async (blob: Blob): Promise<string> =>
    new Uint8Array(await crypto.subtle.digest('SHA-256', await blob.arrayBuffer())).join()
  expect(actual.size).to.equal(expected.size)
  expect(await digest(actual)).to.equal(await digest(expected))
}

/** Returns what a promise rejects with. */
export async function failureOf(promise: Promise<unknown>): Promise<Error> {
  return await promise.then(
    () => expect.fail('it should have rejected'),
    (error: Error) => error
  )
}
