import { Authors } from './authors.ts'
import { find } from './dom.ts'
import { MessageView } from './message.ts'
import type { Message, Room } from './room.ts'

/** The list stays at its end if it is at most this far from it. */
const NEAR_END_PX = 60
/** Older messages are loaded when the beginning is this near. */
const NEAR_BEGINNING_PX = 600

/** The list of messages: stays where the reader is, loads older ones on scrolling up, and counts new ones. */
export class MessagesView {
  readonly #room: Room
  readonly #title: string
  readonly #nick: string
  readonly #authors: Authors
  readonly #scroller = find('#scroller', HTMLElement)
  readonly #list = find('#messages', HTMLElement)
  readonly #jump = find('#jump', HTMLButtonElement)
  readonly #views = new Map<string, MessageView>()
  #messages: readonly Message[] = []
  #isAtEnd = true
  /** The position when `#isAtEnd` was set. */
  #seenPx = 0
  #isLoading = false
  /** What the last attempt to load older messages came to. */
  #older: 'more' | 'end' | 'offline' = 'more'

  constructor(room: Room, title: string, nick: string) {
    this.#room = room
    this.#title = title
    this.#nick = nick
    this.#authors = new Authors(title)
    this.#scroller.addEventListener('scroll', () => this.#onScroll())
    document.addEventListener('visibilitychange', () => this.#onScroll())
    this.#jump.addEventListener('click', () => {
      this.#scrollToEnd()
      find('#text', HTMLElement).focus()
    })
    // The keyboard of a phone must not cover the newest message.
    new ResizeObserver(() => this.#isAtEnd && this.#scrollToEnd()).observe(this.#scroller)
    room.onChange(() => this.#onChange())
    this.#onChange()
  }

  #onChange(): void {
    const { messages, status } = this.#room
    if (messages !== this.#messages) {
      this.#show(messages)
      for (const view of this.#views.values()) view.showQuote(this.#room).catch(reportError)
    }
    if (this.#older === 'offline' && status.connection !== 'offline') {
      this.#older = 'more'
    }
    this.#showHistory()
    this.#showUnread()
    this.#loadOlder().catch(reportError)
  }

  #show(messages: readonly Message[]): void {
    const start = messages.findIndex(({ id }) => this.#views.has(id))
    const added = messages.slice(Math.max(start, 0)).filter(({ id }) => !this.#views.has(id))
    const arrived = added.filter(({ isOwn }) => !isOwn)
    // The reader may have scrolled up since the last frame. The event comes with the next one.
    this.#isAtEnd &&= this.#scroller.scrollTop > this.#seenPx - NEAR_END_PX
    this.#isAtEnd ||= added.at(-1)?.isOwn === true
    this.#keepPosition(() => this.#arrange(messages))
    this.#messages = messages
    if (arrived.length > 0) {
      const [{ data } = { data: undefined }] = arrived
      find('#announcer', HTMLElement).textContent =
        data && arrived.length === 1
          ? `${data.nick}: ${data.text}`
          : `${arrived.length} new messages`
    }
  }

  /** Updates the elements of the list, and leaves those alone that stay the same. */
  #arrange(messages: readonly Message[]): void {
    const ids = new Set(messages.map(({ id }) => id))
    for (const [id, { element }] of this.#views) {
      if (!ids.has(id)) {
        element.remove()
        this.#views.delete(id)
      }
    }
    let previous: MessageView | undefined
    for (const [index, message] of messages.entries()) {
      const view =
        this.#views.get(message.id) ??
        new MessageView(message, this.#authors.of(message), this.#room, this.#nick)
      this.#views.set(message.id, view)
      view.update(message, previous)
      previous = view
      const current = this.#list.children[index] ?? null
      if (current !== view.element) {
        this.#list.insertBefore(view.element, current)
      }
    }
  }

  /** Changes the list in such a way that the reader sees the same messages at the same place, or the end. */
  #keepPosition(change: () => void): void {
    const { top } = this.#scroller.getBoundingClientRect()
    const bubbles = [...this.#list.querySelectorAll('.bubble')]
    const anchor = bubbles.find((bubble) => bubble.getBoundingClientRect().bottom > top)
    const before = anchor?.getBoundingClientRect().top ?? 0
    change()
    if (this.#isAtEnd) {
      this.#scrollToEnd()
    } else if (anchor?.isConnected) {
      this.#scroller.scrollTop += anchor.getBoundingClientRect().top - before
    }
  }

  #scrollToEnd(): void {
    this.#isAtEnd = true
    this.#scroller.scrollTop = this.#scroller.scrollHeight
    this.#seenPx = this.#scroller.scrollTop
  }

  #onScroll(): void {
    const { scrollHeight, scrollTop, clientHeight } = this.#scroller
    this.#isAtEnd = scrollHeight - scrollTop - clientHeight < NEAR_END_PX
    this.#seenPx = scrollTop
    this.#showUnread()
    this.#loadOlder().catch(reportError)
  }

  async #loadOlder(): Promise<void> {
    const isNear = this.#scroller.scrollTop < NEAR_BEGINNING_PX
    if (isNear && !this.#isLoading && this.#older === 'more') {
      this.#isLoading = true
      this.#showHistory()
      this.#older = await this.#room.loadOlder()
      this.#isLoading = false
      this.#showHistory()
      await this.#loadOlder()
    }
  }

  #showHistory(): void {
    const isEmpty = this.#messages.length === 0 && this.#older === 'end'
    const { undecodable } = this.#room.status
    const noun = undecodable === 1 ? 'message' : 'messages'
    const hidden = undecodable > 0 ? ` ${undecodable} unreadable ${noun} hidden.` : ''
    const texts = {
      more: this.#isLoading ? 'Loading messages…' : '',
      end: `This is the beginning of ${this.#title}.${hidden}`,
      offline: 'Older messages will load when you reconnect.'
    }
    find('#history', HTMLElement).textContent = isEmpty ? hidden : texts[this.#older]
    find('#empty', HTMLElement).hidden = !isEmpty
  }

  #showUnread(): void {
    const { unread } = this.#room.status
    const isReading = this.#isAtEnd && !document.hidden
    if (isReading && unread > 0) {
      this.#room.markRead().catch(() => {}) // The status reports a storage that fails.
    }
    const count = isReading ? 0 : unread
    this.#jump.hidden = count === 0
    this.#jump.textContent = count === 1 ? '1 new message' : `${count} new messages`
    document.title = count === 0 ? this.#title : `(${count}) ${this.#title}`
  }
}
