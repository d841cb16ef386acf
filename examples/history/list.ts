// The rows of the list, and its scroll position.
import type { DecodedMessage, FeedState } from 'waku-light'
import type { PendingPost } from 'waku-light/post'
import { find, linkTo } from './dom.ts'

const LABELS = {
  waiting: 'Waiting for a connection…',
  sending: 'Sending…',
  stored: 'Sent',
  failed: 'Not sent'
}

const list = find('ol')
/** Whether the list sticks to its end. Scrolling up stops that, but a list that shrinks does not. */
let isFollowing = true
let lastTop = 0
let hasNewer = false

list.addEventListener('scroll', noteScroll)
new ResizeObserver(stickToEnd).observe(list)

export function showRows(
  state: FeedState<string>,
  pending: readonly PendingPost<string>[],
  { target, opensAround }: { target: string | undefined; opensAround: boolean }
): void {
  const isFirstPage = list.querySelector('a') === null
  const rows = new Map<string, () => HTMLElement>()
  for (const message of state.messages) rows.set(message.anchor, () => toRow(message))
  for (const post of pending) rows.set(`${post.status}-${post.key}`, () => toPendingRow(post))

  noteScroll()
  // The other rows stay in place, so that they keep the focus and the selection.
  for (const row of [...list.children]) if (!rows.has(row.id)) row.remove()
  for (const [index, [id, build]] of [...rows].entries()) {
    const row = document.getElementById(id) ?? Object.assign(build(), { id })
    if (row !== list.children.item(index)) list.insertBefore(row, list.children.item(index))
    row.ariaCurrent = id === target ? 'true' : null
  }
  hasNewer = state.hasNewer
  if (opensAround && isFirstPage) {
    const row = list.querySelector('[aria-current]') ?? list.children[state.messages.length >> 1]
    reveal(row, 'center')
  }
  stickToEnd()
}

/** Loads a page, and shows it next to the row that was at the edge. */
export async function turnPage(load: () => Promise<void>, side: 'older' | 'newer'): Promise<void> {
  const edge = [...list.querySelectorAll('li:not(.pending)')].at(side === 'older' ? 0 : -1)
  await load()
  reveal(edge, side === 'older' ? 'end' : 'start')
}

export function followEnd(): void {
  isFollowing = true
  stickToEnd()
}

function reveal(row: Element | undefined, block: ScrollLogicalPosition): void {
  row?.scrollIntoView({ block })
  isFollowing = false
  noteScroll()
}

function noteScroll(): void {
  const isAtEnd = list.scrollHeight - list.scrollTop - list.clientHeight < 10
  isFollowing = isAtEnd || (isFollowing && list.scrollTop >= lastTop)
  lastTop = list.scrollTop
}

function stickToEnd(): void {
  if (isFollowing && !hasNewer) list.scrollTop = list.scrollHeight
  lastTop = list.scrollTop
}

function toRow({ anchor, data, time }: DecodedMessage<string>): HTMLElement {
  const link = create('a', time ? new Date(time).toLocaleString() : 'Unknown time')
  link.href = linkTo({ around: anchor })
  return create('li', link, data)
}

function toPendingRow({ data, status, error, retry, discard }: PendingPost<string>): HTMLElement {
  const label = create('p', LABELS[status], error?.reason ? `: ${error.reason}` : '')
  const row = Object.assign(create('li', label, data), { className: `pending ${status}` })
  if (status === 'failed') {
    const button = (name: string, onclick: () => void): HTMLElement =>
      Object.assign(create('button', name), { onclick })
    label.role = 'alert'
    row.append(create('div', button('Retry', retry), button('Discard', discard)))
  }
  return row
}

/** Adds strings as text, never as HTML. */
function create<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  ...children: (Node | string)[]
): HTMLElementTagNameMap[Tag] {
  const element = document.createElement(tag)
  element.append(...children)
  return element
}
