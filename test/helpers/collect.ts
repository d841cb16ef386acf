import { type ErrorCode, hasErrorCode, isWakuLightError } from 'waku-light/errors'
import { toHex, type WakuMessage } from 'waku-light/message'

/** Collects all items. */
export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = []
  for await (const item of items) {
    all.push(item)
  }
  return all
}

/** Returns the error that a function throws or rejects with; fails if there is none. */
export async function failure(run: () => unknown): Promise<unknown> {
  try {
    await run()
  } catch (error) {
    return error
  }
  throw new Error('nothing was thrown')
}

/** Returns what a function throws, or undefined. */
export function thrown(run: () => unknown): unknown {
  try {
    run()
  } catch (error) {
    return error
  }
  return undefined
}

/** The error class for a code. */
type ErrorOf<Code extends ErrorCode> = typeof hasErrorCode<Code> extends (
  error: unknown,
  code: Code
) => error is infer E
  ? E
  : never

/** Returns the error if it has the expected code; fails otherwise. */
export async function failureOf<Code extends ErrorCode>(
  code: Code,
  run: () => unknown
): Promise<ErrorOf<Code>> {
  const error = await failure(run)
  if (!hasErrorCode(error, code)) {
    throw new Error(
      `${code} was expected, not ${isWakuLightError(error) ? error.code : String(error)}`,
      { cause: error }
    )
  }
  return error
}

/** Returns message hashes in hexadecimal. */
export function hashesOf(messages: readonly { readonly messageHash: Uint8Array }[]): string[] {
  return messages.map(({ messageHash }) => toHex(messageHash))
}

/** Creates a message with the given timestamp. */
export function messageAt(
  timestamp: bigint | undefined,
  text: string,
  contentTopic = '/app/22/a/proto'
): WakuMessage {
  return {
    payload: new TextEncoder().encode(text),
    contentTopic,
    ...(timestamp === undefined ? undefined : { timestamp })
  }
}

/** For closing a channel without a storage, in a test that may leave messages unsent. */
export function unlessUnsent(error: Error & { code?: string }): void {
  if (error.code !== 'ERR_NOT_STORED') throw error
}
