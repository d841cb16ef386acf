// What received bytes cost in memory, which can be far more than their number.

/** What each array costs besides its content. It matters if a peer sends byte by byte. */
export const CHUNK_BYTES = 512

/** A `Uint8ArrayList`, of which libp2p's packages use several versions. */
export interface ChunkList extends Iterable<Uint8Array> {
  readonly byteLength: number
  readonly bufs: readonly Uint8Array[]
  consume(bytes: number): void
}

/** What libp2p passes from one layer to the next. */
export type Chunks = Uint8Array | ChunkList

/** Returns the memory that a list takes. */
export function weigh({ byteLength, bufs }: ChunkList): number {
  return byteLength + bufs.length * CHUNK_BYTES
}

/** Like {@link weigh}, for the list of a decoder. Its first chunk is what is left of a larger one, and keeps all of that alive. */
export function weighRest(list: ChunkList): number {
  const [first] = list.bufs
  return weigh(list) + (first === undefined ? 0 : first.buffer.byteLength - first.byteLength)
}

/** Returns the bytes as one array that keeps little other memory alive. */
export function compact(data: Chunks): Uint8Array {
  const chunks = data instanceof Uint8Array ? [data] : data.bufs
  const [first] = chunks
  if (chunks.length === 1 && first && first.buffer.byteLength <= first.byteLength + CHUNK_BYTES) {
    return first
  }
  const copy = new Uint8Array(data.byteLength)
  let offset = 0
  for (const chunk of chunks) {
    copy.set(chunk, offset)
    offset += chunk.length
  }
  return copy
}
