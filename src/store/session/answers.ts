import type { PageQuery, RawPage, StoreProtocol } from '../model/protocol-version.ts'

/** Two of the largest pages. */
const MAX_BYTES = 32_000_000

/** What a node has sent for a query. */
export interface KeptAnswer {
  readonly page: RawPage
  /** The limit that was sent, which may be lower than the query's. */
  readonly limit: number
  readonly bytes: number
  readonly peerId: string
  readonly version: StoreProtocol
}

/**
 * Keeps the answers of nodes while one page is being fetched. That page may need more requests than a node allows at once, and would
 * never be ready if each refusal undid the earlier ones.
 */
export class KeptAnswers {
  readonly #byNode = new Map<string, Map<string, KeptAnswer>>()
  #bytes = 0

  get size(): number {
    return [...this.#byNode.values()].reduce((sum, { size }) => sum + size, 0)
  }

  get(node: string, query: PageQuery): KeptAnswer | undefined {
    return this.#byNode.get(node)?.get(toKey(query))
  }

  add(node: string, query: PageQuery, answer: KeptAnswer): void {
    this.#bytes += answer.bytes
    if (this.#bytes <= MAX_BYTES) {
      const answers = this.#byNode.get(node) ?? new Map<string, KeptAnswer>()
      this.#byNode.set(node, answers.set(toKey(query), answer))
    }
  }

  forget(node: string): void {
    this.#byNode.delete(node)
  }
}

function toKey(query: PageQuery): string {
  return JSON.stringify(query, (_, value: unknown) =>
    typeof value === 'bigint' ? `${value}` : value
  )
}
