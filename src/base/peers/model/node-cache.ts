import { wallNow } from '../../lib/async/clock.ts'
import { withDeadline } from '../../lib/async/deadline.ts'
import type { Service } from './peer.ts'

/** A key-value store for strings, such as `localStorage`. */
export interface NodeStorage {
  /** Returns the value for a key, or null if there is none. */
  getItem(key: string): string | null | Promise<string | null>
  /** Stores a value under a key. */
  setItem(key: string, value: string): void | Promise<void>
}

/** A node that answered. */
export interface CachedNode {
  readonly peerId: string
  readonly multiaddrs: readonly string[]
  /** The services that it offered. Earlier releases did not store them. */
  readonly services?: readonly Service[] | undefined
  /** When it last answered, in milliseconds since the Unix epoch. */
  readonly answeredAtMs: number
}

const LOAD_TIMEOUT_MS = 1_000
const MAX_NODES = 8
const MAX_AGE_MS = 7 * 24 * 3_600_000

/** Remembers nodes that answered, for the next start. */
export class NodeCache {
  readonly #storage: NodeStorage | undefined
  readonly #key: string
  #nodes: readonly CachedNode[] = []

  /** @param storage - `localStorage` by default, if there is a page */
  constructor(key: string, storage: NodeStorage | undefined = pageStorage()) {
    this.#key = key
    this.#storage = storage
  }

  /**
   * Returns the nodes, the latest one first. Never rejects.
   *
   * @param earlierKey - where to look if nothing is stored under the key
   */
  async load(earlierKey = this.#key): Promise<readonly CachedNode[]> {
    try {
      const text = await withDeadline(
        'getItem',
        {},
        LOAD_TIMEOUT_MS,
        async () => (await this.#storage?.getItem(this.#key)) ?? this.#storage?.getItem(earlierKey)
      )
      const stored: unknown = JSON.parse(text ?? '[]')
      this.#nodes = Array.isArray(stored) ? stored.slice(0, MAX_NODES).filter(isFresh) : []
    } catch {
      // not allowed here, or written by something else
    }
    return this.#nodes
  }

  /** Adds a node that has just answered. Errors of the storage are ignored. */
  add(peerId: string, multiaddrs: readonly string[], services?: readonly Service[]): void {
    const others = this.#nodes.filter((node) => node.peerId !== peerId)
    this.#nodes = [{ peerId, multiaddrs, services, answeredAtMs: wallNow() }, ...others].slice(
      0,
      MAX_NODES
    )
    const save = async (): Promise<void> =>
      await this.#storage?.setItem(this.#key, JSON.stringify(this.#nodes))
    save().catch(() => undefined)
  }
}

function isFresh(node: Partial<CachedNode> | null): node is CachedNode {
  return (
    typeof node?.peerId === 'string' &&
    Array.isArray(node.multiaddrs) &&
    Array.isArray(node.services ?? []) &&
    Math.abs(wallNow() - Number(node.answeredAtMs)) < MAX_AGE_MS
  )
}

/** Returns `localStorage`. Workers have none, and a page may not be allowed to use it. */
function pageStorage(): NodeStorage | undefined {
  try {
    return globalThis.document === undefined ? undefined : globalThis.localStorage
  } catch {
    return undefined
  }
}
