import { assertHash, assertSyncTime, HASH_BYTES } from '../../../base/wire/sync-bytes.ts'
import type { RangeBounds, SyncId } from '../../../base/wire/sync-payload.ts'
import {
  ENTRY_WORDS,
  Entries,
  type EntryRef,
  HASH_OFFSET,
  HASH_WORDS,
  KEY_WORDS
} from './entries.ts'

/** The topics of a message. */
export interface SyncTopics {
  readonly pubsubTopic: string
  readonly contentTopic: string
}

/** Selects messages by topic. An empty list matches all topics. */
export interface SyncFilter {
  readonly pubsubTopics: readonly string[]
  readonly contentTopics: readonly string[]
}

/** Summarises the messages in a sync range by their count and fingerprint. */
export interface SyncSummary {
  readonly count: number
  /** The XOR of all message hashes in the range (32 bytes). */
  readonly fingerprint: Uint8Array<ArrayBuffer>
}

const LOWEST_HASH = /* @__PURE__ */ new Uint8Array(HASH_BYTES)

/**
 * A sorted index of message timestamps, hashes and topics for Waku Sync.
 *
 * `insert` and `summarize` take logarithmic time. However, after out-of-order insertions or
 * pruning, the next `summarize` call also has to recompute cached totals, which takes about one
 * step per hundred entries.
 *
 * Each entry uses 53 bytes of memory if entries are inserted in order, and at most 95 bytes
 * otherwise.
 */
export class SyncIndex {
  readonly #topics = new TopicTable()
  readonly #entries = new Entries()
  /** Reused by every call that looks up a key. */
  readonly #entry = new Uint32Array(ENTRY_WORDS)
  readonly #key = new DataView(new ArrayBuffer(4 * KEY_WORDS))

  /** The number of entries. */
  get size(): number {
    return this.#entries.count
  }

  /**
   * Adds a message to the index. Do not add ephemeral messages, because peers never store them.
   *
   * @returns false if the message is already in the index
   * @throws an {@link InvalidArgumentError} if the timestamp is negative or does not fit in 63
   * bits, or if the hash is not 32 bytes long
   */
  insert(id: SyncId, topics: SyncTopics): boolean {
    const entry = this.#toKey(id.timestamp, id.hash)
    const topicId = this.#topics.acquire(topics)
    entry[KEY_WORDS] = topicId
    const isNew = this.#entries.insert(entry)
    if (!isNew) {
      this.#topics.release(topicId)
    }
    return isNew
  }

  /**
   * Removes all messages that are older than the given timestamp.
   *
   * @returns the number of removed messages
   */
  prune(before: bigint): number {
    const count = this.rank(before)
    for (const { words, offset } of this.#entries.slice(0, count)) {
      this.#topics.release(words[offset + KEY_WORDS] as number)
    }
    this.#entries.pruneBefore(this.#toKey(before))
    return count
  }

  /** Returns the number of messages that are older than the given timestamp. */
  rank(timestamp: bigint): number {
    return this.#sumBefore(timestamp)
  }

  /**
   * Returns the timestamp of the message at the given position in sort order, from 0 to `size - 1`.
   */
  timeAt(rank: number): bigint {
    const [entry] = this.#entries.slice(rank, rank + 1)
    return toTime(entry as EntryRef)
  }

  /** Counts the messages in a range and computes the range's fingerprint. */
  summarize({ lower, upper, upperHash }: RangeBounds): SyncSummary {
    const sum = new Uint32Array(HASH_WORDS)
    const before = this.#sumBefore(lower, undefined, sum)
    const count = this.#sumBefore(upper, upperHash, sum) - before
    return { count, fingerprint: toBytes(sum, 0) }
  }

  /**
   * Yields the ids of the messages in a range, in order. Do not insert or prune while iterating.
   */
  *entries({ lower, upper, upperHash }: RangeBounds): Generator<SyncId, void, undefined> {
    const to = this.#sumBefore(upper, upperHash)
    for (const entry of this.#entries.slice(this.rank(lower), to)) {
      yield { timestamp: toTime(entry), hash: toBytes(entry.words, entry.offset + HASH_OFFSET) }
    }
  }

  /**
   * Returns an index of the messages that match a filter. If every message matches, this index
   * itself is returned, and `lower` and `upper` are ignored. Otherwise, the result is a new index
   * that holds only the matching messages between `lower` and `upper`.
   */
  select(filter: SyncFilter, { lower, upper }: RangeBounds): SyncIndex {
    const allowed = this.#topics.select(filter)
    if (allowed === undefined) {
      return this
    }
    const selected = new SyncIndex()
    for (const { words, offset } of this.#entries.slice(this.rank(lower), this.rank(upper))) {
      if (allowed.has(words[offset + KEY_WORDS] as number)) {
        selected.#entries.insert(words.subarray(offset, offset + ENTRY_WORDS))
      }
    }
    return selected
  }

  /** Returns the number of entries before a time and hash, and XORs their hashes into `sum`. */
  #sumBefore(timestamp: bigint, hash?: Uint8Array, sum = new Uint32Array(HASH_WORDS)): number {
    return this.#entries.sumBefore(this.#toKey(timestamp, hash), sum)
  }

  /** Converts a time and hash to words. Always returns the same array. */
  #toKey(timestamp: bigint, hash: Uint8Array = LOWEST_HASH): Uint32Array {
    assertSyncTime(timestamp)
    assertHash(hash)
    this.#key.setBigUint64(0, timestamp)
    new Uint8Array(this.#key.buffer).set(hash, 4 * HASH_OFFSET)
    for (let word = 0; word < KEY_WORDS; word++) {
      this.#entry[word] = this.#key.getUint32(4 * word)
    }
    return this.#entry
  }
}

function toTime({ words, offset }: EntryRef): bigint {
  return (BigInt(words[offset] as number) << 32n) | BigInt(words[offset + 1] as number)
}

function toBytes(words: Uint32Array, offset: number): Uint8Array<ArrayBuffer> {
  const view = new DataView(new ArrayBuffer(HASH_BYTES))
  for (let word = 0; word < HASH_WORDS; word++) {
    view.setUint32(4 * word, words[offset + word] as number)
  }
  return new Uint8Array(view.buffer)
}

/** Returns a function that tells whether a list allows a topic. */
export function topicMatcher(topics: readonly string[]): (topic: string) => boolean {
  const set = new Set(topics)
  return (topic) => set.size === 0 || set.has(topic)
}

/** Returns a function that tells whether a filter allows a message. */
export function filterMatcher(filter: SyncFilter): (topics: SyncTopics) => boolean {
  const allowsPubsub = topicMatcher(filter.pubsubTopics)
  const allowsContent = topicMatcher(filter.contentTopics)
  return ({ pubsubTopic, contentTopic }) => allowsPubsub(pubsubTopic) && allowsContent(contentTopic)
}

interface TopicPair extends SyncTopics {
  readonly id: number
  readonly key: string
  /** The number of entries with these topics. */
  count: number
}

/** Gives each pair of topics a number while at least one entry uses it. */
class TopicTable {
  /** Every pair twice: by its key and by its number. */
  readonly #pairs = new Map<string | number, TopicPair>()
  /** Numbers are not reused. An entry has room for four billion. */
  #nextId = 0

  acquire({ pubsubTopic, contentTopic }: SyncTopics): number {
    const key = `${pubsubTopic}\n${contentTopic}`
    let pair = this.#pairs.get(key)
    if (pair === undefined) {
      pair = { pubsubTopic, contentTopic, id: this.#nextId++, key, count: 0 }
      this.#pairs.set(key, pair).set(pair.id, pair)
    }
    pair.count++
    return pair.id
  }

  release(id: number): void {
    const pair = this.#pairs.get(id)
    if (pair !== undefined && --pair.count === 0) {
      this.#pairs.delete(pair.key)
      this.#pairs.delete(id)
    }
  }

  /** Returns the numbers that a filter allows, or undefined if it allows all that are in use. */
  select(filter: SyncFilter): ReadonlySet<number> | undefined {
    const pairs = [...this.#pairs.values()]
    const allowed = pairs.filter(filterMatcher(filter))
    return allowed.length === pairs.length ? undefined : new Set(allowed.map(({ id }) => id))
  }
}
