import { partitionPoint } from '../../../base/lib/partition-point.ts'

/** 32-bit words of a time and a hash. */
export const KEY_WORDS = 10
/** 32-bit words of an entry: time (2), hash (8), topic id (1). */
export const ENTRY_WORDS = 11
export const HASH_WORDS = 8
/** The position of the hash in an entry. */
export const HASH_OFFSET = 2

const LEAF_ENTRIES = 128
/** The position in a leaf of the XOR over all earlier leaves. The XOR over its own entries is at 0. */
const XOR_BEFORE = HASH_WORDS
/** The position in a leaf of its first entry. */
const FIRST_ENTRY = 2 * HASH_WORDS

/** A run of consecutive entries. Every leaf is at least half full, except the first and the last. */
interface Leaf {
  readonly words: Uint32Array
  count: number
  /** Entries in all earlier leaves. Valid up to leaf `#summed`, as is the XOR over them. */
  countBefore: number
}

/** An entry inside the words of a leaf. */
export interface EntryRef {
  readonly words: Uint32Array
  readonly offset: number
}

/**
 * A sorted set of entries that returns the count and the XOR of the hashes before any position.
 *
 * The words of an entry are big-endian, so comparing its first ten as numbers orders entries by time, then by hash. Entries are
 * stored in a list of leaves. The sums over earlier leaves are computed when they are needed, and again after an insertion
 * before them: 0.25 ms for a million entries.
 */
export class Entries {
  count = 0
  readonly #leaves: Leaf[] = [createLeaf()]
  /** The index of the last leaf whose sums over earlier leaves are valid. */
  #summed = 0

  /** Inserts an entry. Returns false if an entry with this time and hash exists. */
  insert(entry: Uint32Array): boolean {
    const at = this.#leafOf(entry)
    const leaf = this.#leaf(at)
    const index = lowerBound(leaf, entry)
    if (index < leaf.count && compareKeys(leaf.words, offsetOf(index), entry) === 0) {
      return false
    }
    this.#summed = Math.min(this.#summed, at)
    if (leaf.count === LEAF_ENTRIES) {
      this.#splitLeaf(at)
      return this.insert(entry)
    }
    const offset = offsetOf(index)
    leaf.words.copyWithin(offset + ENTRY_WORDS, offset, offsetOf(leaf.count))
    leaf.words.set(entry, offset)
    xorHash(leaf.words, entry, HASH_OFFSET)
    leaf.count++
    this.count++
    return true
  }

  /** Returns the number of entries before a key, and XORs their hashes into `sum`. */
  sumBefore(key: Uint32Array, sum: Uint32Array): number {
    const at = this.#leafOf(key)
    this.#sumUp(at)
    const leaf = this.#leaf(at)
    const index = lowerBound(leaf, key)
    xorHash(sum, leaf.words, XOR_BEFORE)
    xorHashes(sum, leaf.words, index)
    return leaf.countBefore + index
  }

  /** Yields the entries from rank `from` (inclusive) to rank `to` (exclusive, at most the count). */
  *slice(from: number, to: number): Generator<EntryRef, void, undefined> {
    this.#sumUp(this.#leaves.length - 1)
    let at = this.#lastLeaf(({ countBefore }) => countBefore <= from)
    for (let rank = from; rank < to; at++) {
      const { words, count, countBefore } = this.#leaf(at)
      for (const end = Math.min(to, countBefore + count); rank < end; rank++) {
        yield { words, offset: offsetOf(rank - countBefore) }
      }
    }
  }

  /** Removes all entries before a key. */
  pruneBefore(key: Uint32Array): void {
    const at = this.#leafOf(key)
    this.#sumUp(at)
    const leaf = this.#leaf(at)
    const index = lowerBound(leaf, key)
    this.count -= leaf.countBefore + index
    this.#leaves.splice(0, at + 1, moveTail(leaf, index))
    this.#summed = 0
  }

  /** Splits a full leaf in half. From the last one it moves only an eighth, so that entries inserted in order fill the leaves. */
  #splitLeaf(at: number): void {
    const isLast = at === this.#leaves.length - 1
    const kept = LEAF_ENTRIES - (LEAF_ENTRIES >> (isLast ? 3 : 1))
    this.#leaves.splice(at + 1, 0, moveTail(this.#leaf(at), kept))
  }

  /** Computes the sums over earlier leaves, up to a leaf. */
  #sumUp(last: number): void {
    for (; this.#summed < last; this.#summed++) {
      const { words, count, countBefore } = this.#leaf(this.#summed)
      const next = this.#leaf(this.#summed + 1)
      next.countBefore = countBefore + count
      for (let word = 0; word < HASH_WORDS; word++) {
        next.words[XOR_BEFORE + word] =
          (words[XOR_BEFORE + word] as number) ^ (words[word] as number)
      }
    }
  }

  #leaf(at: number): Leaf {
    return this.#leaves[at] as Leaf
  }

  /** The index of the last leaf that starts at or before a key, or 0. */
  #leafOf(key: Uint32Array): number {
    return this.#lastLeaf(({ words }) => compareKeys(words, FIRST_ENTRY, key) <= 0)
  }

  /** The index of the last leaf for which a condition holds, or 0. The condition must hold for all leaves before that one. */
  #lastLeaf(holds: (leaf: Leaf) => boolean): number {
    return partitionPoint(1, this.#leaves.length, (at) => holds(this.#leaf(at))) - 1
  }
}

function createLeaf(): Leaf {
  const words = new Uint32Array(FIRST_ENTRY + LEAF_ENTRIES * ENTRY_WORDS)
  return { words, count: 0, countBefore: 0 }
}

/** Moves the entries from an index on into a new leaf. */
function moveTail(leaf: Leaf, index: number): Leaf {
  const next = createLeaf()
  next.words.set(leaf.words.subarray(offsetOf(index), offsetOf(leaf.count)), FIRST_ENTRY)
  next.count = leaf.count - index
  leaf.count = index
  xorHashes(next.words, next.words, next.count)
  // XOR removes what it added before.
  xorHash(leaf.words, next.words, 0)
  return next
}

function xorHash(sum: Uint32Array, words: Uint32Array, offset: number): void {
  for (let word = 0; word < HASH_WORDS; word++) {
    sum[word] = (sum[word] as number) ^ (words[offset + word] as number)
  }
}

/** XORs the hashes of the first entries of a leaf into `sum`. */
function xorHashes(sum: Uint32Array, words: Uint32Array, count: number): void {
  for (let index = 0; index < count; index++) {
    xorHash(sum, words, offsetOf(index) + HASH_OFFSET)
  }
}

function offsetOf(index: number): number {
  return FIRST_ENTRY + index * ENTRY_WORDS
}

/** The index of the first entry of a leaf that is not before a key. */
function lowerBound({ words, count }: Leaf, key: Uint32Array): number {
  return partitionPoint(0, count, (index) => compareKeys(words, offsetOf(index), key) < 0)
}

/** Compares the key at `offset` with `key`. Returns a negative number, zero or a positive number. */
function compareKeys(words: Uint32Array, offset: number, key: Uint32Array): number {
  for (let word = 0; word < KEY_WORDS; word++) {
    const difference = (words[offset + word] as number) - (key[word] as number)
    if (difference !== 0) {
      return difference
    }
  }
  return 0
}
