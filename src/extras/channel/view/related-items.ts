import type { Content } from './channel-message.ts'

/** A related message counts as at least this large, so that one limit in bytes also limits their number. */
export const MIN_RELATED_BYTES = 512

/** The messages that are about other messages, by the id of their target. Remembers for which targets some were dropped. */
export class RelatedItems<Item extends { readonly content: Content<unknown> }> {
  /** The sum of {@link toRelatedBytes}. */
  sizeBytes = 0
  /** None is empty. */
  readonly #groups = new Map<string | undefined, Set<Item>>()
  /** Only has the first digits of each id, so that it stays small in a flood. It then errs towards "may lack". */
  readonly #lacking = new Set<number>()

  /** Returns the items of some targets, by default of all. */
  list(targets: Iterable<string | undefined> = this.#groups.keys()): Item[] {
    return [...targets].flatMap((target) => [...(this.#groups.get(target) ?? [])])
  }

  countOf(target: string): number {
    return this.#groups.get(target)?.size ?? 0
  }

  add(item: Item): void {
    const { about } = item.content
    this.#groups.set(about, (this.#groups.get(about) ?? new Set<Item>()).add(item))
    this.sizeBytes += toRelatedBytes(item.content)
  }

  /** Removes an item that was added. */
  delete(item: Item): void {
    const { about } = item.content
    const group = this.#groups.get(about)
    if (group?.delete(item) && group.size === 0) {
      this.#groups.delete(about)
    }
    this.sizeBytes -= toRelatedBytes(item.content)
  }

  noteLoss(target: string): void {
    this.#lacking.add(toPrefix(target))
  }

  mayLack(target: string): boolean {
    return this.#lacking.has(toPrefix(target))
  }
}

/** How much a related message counts towards the limits of a list. */
export function toRelatedBytes({ sizeBytes }: Content<unknown>): number {
  return Math.max(sizeBytes, MIN_RELATED_BYTES)
}

function toPrefix(id: string): number {
  return parseInt(id.slice(0, 4), 16)
}
