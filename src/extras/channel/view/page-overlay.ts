import { delay } from '../../../base/lib/async/deadline.ts'
import { isWithin, later, type TimeRange } from '../../../base/lib/ranges.ts'
import type { ChannelContext } from '../context.ts'
import { type ChannelMessage, isBetter, toPagedTime } from './channel-message.ts'
import type { Feed } from './feed.ts'
import { byLoadingOrder, newestPosts, type Row, type Rows, toRow } from './initial-page.ts'
import { listRows } from './list-rows.ts'
import type { View } from './view.ts'

/** How long a row waits for a node that may have its message, after the other nodes have answered without it. */
const PATIENCE_MS = 300_000

type Messages<T> = readonly ChannelMessage<T>[]

/**
 * Shows the initial page together with the list of a channel. The page stays outside of that list, so nothing saves, counts or obeys it.
 *
 * A row leaves for good when the list has its message, when newer posts fill the list, or when the nodes turn out to lack it.
 */
export class PageOverlay<T> {
  readonly #context: ChannelContext<T>
  readonly #view: View<T>
  readonly #feed: Feed<T>
  #rows: Rows<T> = new Map()
  /** Whether some node has answered since the page was given. */
  #isSynced = false
  #gaps: TimeRange[] = []
  /** Keeps `messages` the same array while nothing changes. */
  #last: { own: Messages<T>; sizes: string; shown: Messages<T> } | undefined

  constructor(context: ChannelContext<T>, view: View<T>, feed: Feed<T>) {
    this.#context = context
    this.#view = view
    this.#feed = feed
  }

  get isEmpty(): boolean {
    return this.#rows.size === 0
  }

  /** The posts that are still shown from the page, newest first. */
  get posts(): Row<T>[] {
    return newestPosts(this.#rows)
  }

  /** The time between the posts of an earlier visit and the page, unless they overlap. */
  get gaps(): TimeRange[] {
    // The messages of the first answer replace the page before the follower reports its own gap.
    const { checkedAtMs, gaps = [] } = this.#feed.checked ?? {}
    if (this.#gaps.length === 0 || checkedAtMs !== undefined || gaps.length > 0) {
      this.#gaps = this.#findGaps()
    }
    return this.#gaps
  }

  #findGaps(): TimeRange[] {
    const first = this.posts.findLast(({ pageStart }) => pageStart !== undefined)
    if (first?.pageStart === undefined) {
      return []
    }
    const from = this.#view.list.posts
      .flatMap(({ copy }) => (copy?.isStored ? copy.timestamp + 1n : []))
      .filter((time) => time <= first.copy.timestamp)
      .reduce(later, 0n)
    return from > 0n && from < first.pageStart ? [{ from, to: first.pageStart }] : []
  }

  /** Counts the posts that the list has yet to load, before it gets to messages that the user does not see already. */
  countOlder(): number {
    const { list, page } = this.#view
    const missing = this.posts.filter(({ id, copy }) => copy.timestamp < page.end && !list.get(id))
    return Math.max(0, Math.min(missing.length, page.count - list.countBefore(page.end)))
  }

  /** Opens the feed. The page is shown when that has loaded the messages of this browser. */
  async open(): Promise<void> {
    const { settings, signal } = this.#context
    const { rows } = settings
    if (rows.size === 0) {
      return await this.#feed.open()
    }
    // This comes first, because the list gets every deletion that arrives later.
    await Promise.all(
      [...rows.values()].map(async (row) => {
        const placeholder = await this.#view.findPlaceholder?.(row)
        if (placeholder !== undefined) {
          rows.set(row.id, toRow({ ...row, content: placeholder }))
        }
      })
    )
    signal.throwIfAborted()
    await this.#feed.open()
    this.#rows = rows
    await this.#view.change(async () => {})
  }

  /** Drops the rows that the list has replaced, and returns the messages of both. */
  merge(): Messages<T> {
    const { list } = this.#view
    const own = list.messages
    this.#dropReplaced()
    const surplus = this.#findSurplus()
    surplus.forEach((id) => this.#rows.delete(id))
    const sizes = `${this.#rows.size} ${[...surplus].filter((id) => list.get(id)).length}`
    if (this.isEmpty) {
      this.#last = undefined
    } else if (this.#last?.own !== own || this.#last.sizes !== sizes) {
      const all = listRows(this.#rows, this.#context.settings, list)
      this.#last = { own, sizes, shown: all.filter(({ id }) => !surplus.has(id)) }
    }
    return this.#last?.shown ?? own
  }

  /** Returns a message as it is shown, while the page has a say in that. */
  get(id: string): ChannelMessage<T> | undefined {
    return this.#last?.shown
      .flatMap((post) => [post, ...(post.related ?? []).filter((one) => this.#rows.has(one.id))])
      .find((message) => message.id === id)
  }

  /** Returns all that is shown and has been published, as the page for another channel. */
  toRows(): Rows<T> {
    const { list } = this.#view
    const rows: Rows<T> = new Map()
    for (const { id, copy, content, isOwn } of [...list.posts, ...list.related.list()]) {
      if (copy !== undefined) {
        const mayLackRelated = list.show(id)?.mayLackRelated === true
        rows.set(id, toRow({ id, replayId: id, copy, content, isOwn, mayLackRelated }))
      }
    }
    return new Map([...rows, ...this.#rows])
  }

  /** Notes that the list has what the reachable nodes have now. An earlier answer could have been older than the page. */
  async noteSynced(haveAllAnswered: boolean): Promise<void> {
    if (this.isEmpty) {
      return
    }
    const end = (): Promise<void> => this.#view.change(async () => this.#rows.clear())
    await this.#feed.update()
    if (haveAllAnswered) {
      await end()
    } else if (!this.#isSynced) {
      await this.#view.change(async () => {
        this.#isSynced = true
      })
      delay(PATIENCE_MS, this.#context.signal)
        .then(end)
        .catch(() => {}) // The channel is closed.
    }
  }

  #dropReplaced(): void {
    const { list } = this.#view
    const { undecodable } = this.#context.decoder
    for (const [id, row] of this.#rows) {
      const { copy } = row
      const own = list.factsOf(id)
      // History is read backwards, so the list gets a replay before its original. The post would jump down, and up again.
      const hasWorseCopy =
        own?.id === id &&
        own.copy !== undefined &&
        isBetter(copy, { ...own.copy, isStored: true }, own.content)
      if (list.removed.has(id) || undecodable.has(id) || this.#isPassed(row)) {
        this.#rows.delete(id)
      } else if (hasWorseCopy) {
        this.#rows.set(id, toRow({ ...row, ...own, copy }))
      } else if (own !== undefined) {
        this.#rows.delete(id)
      }
    }
  }

  /** Whether a row is a post that is older than the list, or every node has been asked about its time. */
  #isPassed({ copy: { timestamp }, content }: Row<T>): boolean {
    const { unverified = [] } = this.#feed.checked ?? {}
    return (
      (content.about === undefined && timestamp < this.#view.since) ||
      (this.#isSynced && !unverified.some((range) => isWithin(range, timestamp)))
    )
  }

  /** Returns the ids of the posts that newer ones push out. That includes the list's, which gets each answer oldest first. */
  #findSurplus(): Set<string> {
    const { list, page } = this.#view
    const own = this.isEmpty ? [] : list.posts.filter(({ id }) => !this.#rows.has(id))
    const surplus = [...own, ...this.posts]
      .filter((post) => toPagedTime(post) < page.end)
      .sort(byLoadingOrder)
      .slice(page.count)
    return new Set(surplus.map(({ id }) => id))
  }
}
