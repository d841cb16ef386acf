import { decodeWakuMessage } from 'waku-light/wire'
import { nextTurn } from '../next-turn.ts'

/** The hash, timestamp and topics of a message. */
export interface MessageKey {
  /** Unix time in nanoseconds. */
  readonly timestamp: bigint
  /** Message hash, 32 bytes. */
  readonly hash: Uint8Array
  readonly pubsubTopic: string
  readonly contentTopic: string
}

export interface KeyRow extends MessageKey {
  readonly message: Uint8Array | null
}

type ReadKeys = (
  ...values: [bigint, Uint8Array, bigint]
) => readonly KeyRow[] | Promise<readonly KeyRow[]>

/** Number of keys to read before yielding to the event loop. */
const BATCH_KEYS = 1_000

/**
 * Creates the statement that reads a batch of keys. Its parameters are the position to continue from (timestamp and hash), and the end
 * of the time range.
 *
 * @param isTopicOdd - a condition for the rows whose content topic must be read from the message
 */
export function toKeysSql(isTopicOdd: string): string {
  return `
    SELECT timestamp, hash, pubsub_topic AS "pubsubTopic", content_topic AS "contentTopic", CASE WHEN ${isTopicOdd} THEN message END AS message
    FROM messages WHERE (timestamp, hash) > (?, ?) AND timestamp < ? ORDER BY timestamp, hash LIMIT ${BATCH_KEYS}`
}

/** Iterates over the keys of the archive in the order (timestamp, hash). */
export class KeyReader {
  readonly #read: ReadKeys

  /** @param read - runs the statement of {@link toKeysSql} */
  constructor(read: ReadKeys) {
    this.#read = read
  }

  /** See {@link Archive.keys}. */
  async *walk(
    timeStart: bigint,
    timeEnd: bigint,
    signal?: AbortSignal
  ): AsyncGenerator<MessageKey> {
    // An empty hash sorts before all others.
    let after: Pick<MessageKey, 'timestamp' | 'hash'> = {
      timestamp: timeStart,
      hash: new Uint8Array()
    }
    for (;;) {
      signal?.throwIfAborted()
      const keys = await this.#read(after.timestamp, after.hash, timeEnd)
      for (const { message, ...key } of keys) {
        yield message ? { ...key, contentTopic: decodeWakuMessage(message).contentTopic } : key
      }
      const last = keys.at(-1)
      if (last === undefined || keys.length < BATCH_KEYS) {
        return
      }
      after = last
      await nextTurn()
    }
  }
}
