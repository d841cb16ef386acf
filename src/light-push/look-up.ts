import { hasErrorCode } from '../errors.ts'
import type { PresenceStore } from './options.ts'
import type { PreparedMessage } from './result.ts'

/** Allowed clock skew of store nodes that search by time, in nanoseconds. */
const CLOCK_TOLERANCE = 30_000_000_000n

/** Options of {@link findInStore}. */
export interface LookUpOptions {
  /** Peer ids of the nodes that the message was pushed to. */
  readonly pushedTo: readonly string[]
  /** Time limit for a look-up, in milliseconds. */
  readonly timeoutMs: number
  readonly signal: AbortSignal
}

/**
 * Looks for copies of a message at a store node outside `pushedTo`, because a node might not store messages that were pushed to it.
 * If there is no such node, presence still counts, but absence proves nothing.
 *
 * @param copies - the same message, sent with different timestamps
 * @returns the last copy that a store node has, `false` if there is none, or undefined if that is not known
 * @throws what the look-up throws
 */
export async function findInStore<T extends PreparedMessage>(
  store: PresenceStore,
  contentTopic: string,
  copies: readonly T[],
  { pushedTo, ...options }: LookUpOptions
): Promise<T | false | undefined> {
  const times = copies.map(({ timestamp }) => timestamp).sort((a, b) => (a < b ? -1 : 1))
  const [first = 0n] = times
  const within = {
    contentTopics: [contentTopic],
    pubsubTopic: copies.at(-1)?.pubsubTopic,
    timeStart: first - CLOCK_TOLERANCE,
    timeEnd: (times.at(-1) ?? first) + CLOCK_TOLERANCE
  }
  const find = async (exceptPeerIds: readonly string[]): Promise<T | false | undefined> => {
    const hashes = copies.map(({ messageHash }) => messageHash)
    const has = await store.has(hashes, { within, exceptPeerIds, ...options })
    return copies.findLast((_, index) => has[index]) ?? (has.includes(false) ? false : undefined)
  }
  try {
    return await find(pushedTo)
  } catch (error) {
    options.signal.throwIfAborted()
    if (pushedTo.length === 0 || hasErrorCode(error, 'ERR_CLOSED')) {
      throw error
    }
    return (await find([])) || undefined
  }
}
