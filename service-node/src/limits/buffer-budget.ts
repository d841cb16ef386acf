/** A connection, as the budget sees it. */
export interface BufferHolder {
  /** The client's IPv4 address or IPv6 /64 network. */
  readonly network: string
  /** Returns how many bytes its buffers take now. */
  measure(): number
  /** Closes the connection. */
  evict(): void
}

/** Limits the buffers of all connections together. Above the limit, the address that holds most loses its largest connection. */
export class BufferBudget {
  readonly #maxBytes: number
  /** The last measurement of each connection that held something. */
  readonly #held = new Map<BufferHolder, number>()
  #totalBytes = 0

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  /** Measures a connection whose buffers may have grown, and enforces the limit. */
  update(holder: BufferHolder): void {
    this.#record(holder, holder.measure())
    if (this.#totalBytes <= this.#maxBytes) {
      return
    }
    // Buffers shrink without notice, so nobody is evicted because of an old measurement.
    for (const each of this.#held.keys()) {
      this.#record(each, each.measure())
    }
    while (this.#totalBytes > this.#maxBytes) {
      const largest = this.#findLargest() ?? holder
      this.remove(largest)
      largest.evict()
    }
  }

  /** Forgets a connection that has closed. */
  remove(holder: BufferHolder): void {
    this.#record(holder, 0)
  }

  #record(holder: BufferHolder, bytes: number): void {
    this.#totalBytes += bytes - (this.#held.get(holder) ?? 0)
    if (bytes > 0) {
      this.#held.set(holder, bytes)
    } else {
      this.#held.delete(holder)
    }
  }

  #findLargest(): BufferHolder | undefined {
    const byNetwork = new Map<string, number>()
    for (const [{ network }, bytes] of this.#held) {
      byNetwork.set(network, (byNetwork.get(network) ?? 0) + bytes)
    }
    const network = keyOfLargest(byNetwork)
    return keyOfLargest([...this.#held].filter(([holder]) => holder.network === network))
  }
}

function keyOfLargest<Key>(sizes: Iterable<readonly [Key, number]>): Key | undefined {
  let largest: readonly [Key, number] | undefined
  for (const entry of sizes) {
    largest = entry[1] > (largest?.[1] ?? 0) ? entry : largest
  }
  return largest?.[0]
}
