import { partitionPoint } from '../../../base/lib/partition-point.ts'

const BLOCK_ITEMS = 512

/** Items in order of time, then of id. Kept in blocks, because history is inserted at the front, where an array would move all items. */
export class SortedItems<Item extends { readonly id: string }> {
  size = 0
  /** None is empty. */
  readonly #blocks: Item[][] = []
  readonly #timeOf: (item: Item) => bigint

  constructor(timeOf: (item: Item) => bigint) {
    this.#timeOf = timeOf
  }

  get first(): Item | undefined {
    return this.#blocks[0]?.[0]
  }

  toArray(): Item[] {
    return ([] as Item[]).concat(...this.#blocks)
  }

  lastBefore(time: bigint): Item | undefined {
    const { at, block, index } = this.#find(time, '')
    return block[index - 1] ?? this.#blocks[at - 1]?.at(-1)
  }

  countBefore(time: bigint): number {
    const { at, index } = this.#find(time, '')
    return this.#blocks.slice(0, at).reduce((sum, { length }) => sum + length, index)
  }

  add(item: Item): void {
    const { at, block, index } = this.#find(this.#timeOf(item), item.id)
    block.splice(index, 0, item)
    this.#blocks[at] = block
    if (block.length > 2 * BLOCK_ITEMS) {
      this.#blocks.splice(at + 1, 0, block.splice(BLOCK_ITEMS))
    }
    this.size++
  }

  /** Removes an item that was added. */
  delete(item: Item): void {
    const { at, block, index } = this.#find(this.#timeOf(item), item.id)
    block.splice(index, 1)
    if (block.length === 0) {
      this.#blocks.splice(at, 1)
    }
    this.size--
  }

  #find(time: bigint, id: string): { at: number; block: Item[]; index: number } {
    const blocks = this.#blocks
    const isBefore = (item: Item): boolean =>
      this.#timeOf(item) === time ? item.id < id : this.#timeOf(item) < time
    const at = partitionPoint(0, blocks.length - 1, (one) => isBefore(blocks[one]?.at(-1) as Item))
    const block = blocks[at] ?? []
    return {
      at,
      block,
      index: partitionPoint(0, block.length, (one) => isBefore(block[one] as Item))
    }
  }
}
