import { monotonicNow } from '../../base/lib/async/clock.ts'
import type { FollowNews } from './follow-news.ts'
import type { FollowRequests } from './follow-requests.ts'
import type { FollowWindow } from './follow-window.ts'

/** Anyone can send messages that no store keeps. After a search in vain, the other nodes are left alone for this long. */
const IN_VAIN_MS = 10_000

/** The search for a node that has one of some messages. */
interface Search {
  readonly hashes: readonly string[]
  /** The nodes that have yet to be read. */
  readonly peerIds: string[]
  /** The one that is being read. */
  current?: string | undefined
}

/**
 * Chooses the node that one call of `follow` reads. After an outage, logos-delivery answers queries for about 100 s before it relays
 * again. So if the node in use lacks messages that a filter has pushed, the other nodes of the filter are read, and one that has them is kept
 * for a while.
 */
export class FollowChoice {
  readonly #requests: FollowRequests
  readonly #news: FollowNews
  readonly #window: FollowWindow
  #search: Search | undefined
  #searchAtMs = -Infinity

  constructor(requests: FollowRequests, news: FollowNews, window: FollowWindow) {
    this.#requests = requests
    this.#news = news
    this.#window = window
  }

  /** Call this after each reading. Returns true if the window has to be read at another node now. */
  moveOn(): boolean {
    const search = (this.#search ??= this.#beginSearch())
    if (search === undefined) {
      return false
    }
    // If the node could not be read, the next search is for these messages too.
    if (search.current !== undefined && search.current === this.#requests.firstPeerId) {
      this.#news.forgetMissed(search.hashes)
    }
    if (search.hashes.some((hash) => this.#window.has(hash))) {
      this.#search = undefined
      return false
    }
    search.current = search.peerIds.shift()
    this.#requests.prefer(search.current)
    if (search.current === undefined) {
      this.#search = undefined
      this.#searchAtMs = monotonicNow() + IN_VAIN_MS
    }
    return search.current !== undefined
  }

  #beginSearch(): Search | undefined {
    const hashes = monotonicNow() >= this.#searchAtMs ? this.#news.findMissed() : []
    const peerIds = hashes.length > 0 ? this.#requests.findOthers(this.#news.peerIds) : []
    return peerIds.length > 0 ? { hashes, peerIds } : undefined
  }
}
