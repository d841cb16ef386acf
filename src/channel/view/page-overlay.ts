import type { ChannelContext } from '../context.ts'
import { type ChannelMessage, isBetter } from './channel-message.ts'
import { newestPosts, type Row, type Rows, toRow } from './initial-page.ts'
import { listRows } from './list-rows.ts'
import type { View } from './view.ts'

type Messages<T> = readonly ChannelMessage<T>[]

/**
 * Shows the initial page together with the list of a channel. The page stays outside of that list, so nothing saves, counts or obeys it.
 *
 * A row leaves for good when the list has its message, or would have no room for it.
 */
export class PageOverlay<T> {
  readonly #context: ChannelContext<T>
  readonly #view: View<T>
  #rows: Rows<T> = new Map()
  /** Keeps `messages` the same array while nothing changes. */
  #last: { own: Messages<T>; size: number; shown: Messages<T> } | undefined

  constructor(context: ChannelContext<T>, view: View<T>) {
    this.#context = context
    this.#view = view
  }

  get isEmpty(): boolean {
    return this.#rows.size === 0
  }

  /** The posts that are still shown from the page, newest first. */
  get posts(): Row<T>[] {
    return newestPosts(this.#rows)
  }

  /** Counts the posts that the list has yet to load, before it gets to messages that the user does not see already. */
  countOlder(): number {
    const { end } = this.#view.vacancy
    return this.posts.filter(({ copy }) => copy.timestamp < end).length
  }

  /** Starts to show the page, once `openView` has loaded the messages of this browser. */
  async open(openView: () => Promise<void>): Promise<void> {
    const { settings, signal } = this.#context
    const { rows } = settings
    if (rows.size === 0) {
      return await openView()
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
    await openView()
    this.#rows = rows
    await this.#view.change(async () => {})
  }

  /** Drops the rows that the list has replaced, and returns the messages of both. */
  merge(): Messages<T> {
    const { list } = this.#view
    const own = list.messages
    if (!this.isEmpty) {
      this.#dropKnown()
      this.#dropOldest()
    }
    const { size } = this.#rows
    if (size === 0) {
      this.#last = undefined
    } else if (this.#last?.own !== own || this.#last.size !== size) {
      this.#last = { own, size, shown: listRows(this.#rows, this.#context.settings, list) }
    }
    return this.#last?.shown ?? own
  }

  /** Returns a message as it is shown, while the page has a say in that. */
  get(id: string): ChannelMessage<T> | undefined {
    return this.#last?.shown
      .flatMap((post) => [post, ...(post.related ?? []).filter((one) => this.#rows.has(one.id))])
      .find((message) => message.id === id)
  }

  /** Drops what is left of the page, because the nodes do not have it. */
  async end(): Promise<void> {
    if (!this.isEmpty) {
      await this.#view.change(async () => this.#rows.clear())
    }
  }

  #dropKnown(): void {
    const { list } = this.#view
    for (const [id, row] of this.#rows) {
      const { copy } = row
      const own = list.factsOf(id)
      // History is read backwards, so the list gets a replay before its original. The post would jump down, and up again.
      const hasWorseCopy =
        own?.id === id &&
        own.copy !== undefined &&
        isBetter(copy, { ...own.copy, isStored: true }, own.content)
      if (hasWorseCopy) {
        this.#rows.set(id, toRow({ ...row, ...own, copy }))
      } else if (own !== undefined || list.removed.has(id)) {
        this.#rows.delete(id)
      }
    }
  }

  #dropOldest(): void {
    const { since, list, vacancy } = this.#view
    let taken = 0
    for (const { id, copy } of this.posts) {
      const needsRoom = copy.timestamp < vacancy.end && list.get(id) === undefined
      if (copy.timestamp < since || (needsRoom && ++taken > vacancy.count)) {
        this.#rows.delete(id)
      }
    }
  }
}
