import type { Author } from './authors.ts'
import { find } from './dom.ts'
import { toNodes } from './links.ts'
import type { Message, Room } from './room.ts'

/** Messages of one author within this time form a group. */
const GROUP_MS = 5 * 60_000
/** Longer messages are shortened until somebody wants to read them. */
const MAX_CHARACTERS = 1_000
const MAX_LINES = 15

const STATUS_LABELS = {
  sending: 'Waiting to be sent',
  published: 'Sent',
  stored: 'Sent, and stored for those who come later',
  unknown: 'Nobody may have received this.',
  failed: 'This was not sent.'
}

const LABELS_WITH_REASON: Partial<typeof STATUS_LABELS> = {
  published: 'Sent, but store nodes do not keep it',
  stored: 'Stored, but people at other nodes may not get it'
}

const template = find('#message', HTMLTemplateElement)
const clock = new Intl.DateTimeFormat(undefined, { hour: 'numeric', minute: '2-digit' })
const calendar = new Intl.DateTimeFormat(undefined, { dateStyle: 'full' })

/** A message in the list. */
export class MessageView {
  readonly element: HTMLElement
  readonly author: Author
  /** As shown. */
  message: Message | undefined

  constructor({ id, data, isOwn }: Message, author: Author, room: Room) {
    this.author = author
    this.element = find('li', HTMLElement, template.content).cloneNode(true) as HTMLElement
    this.element.classList.toggle('own', isOwn)
    this.element.style.setProperty('--hue', String(author.hue))
    this.#find('.nick bdi').textContent = data.nick
    this.#find('.key').textContent = author.fingerprint
    this.#find('.new-key').hidden = !author.isNewKey
    this.#find('.text').append(...toNodes(data.text))
    const expand = this.#find('.expand')
    expand.hidden = data.text.length < MAX_CHARACTERS && data.text.split('\n').length < MAX_LINES
    expand.addEventListener('click', () => {
      expand.hidden = true
    })
    this.#find('.retry').addEventListener('click', () => {
      room.retry(id).catch(reportError)
    })
  }

  /** Shows how far the message has got, and whether it begins a day or a group. */
  update(message: Message, previous: MessageView | undefined): void {
    const { sentAt, isLate, status, reason } = message
    const before = previous?.message
    const isNewDay = before?.sentAt.toDateString() !== sentAt.toDateString()
    const isNewGroup =
      isNewDay ||
      before.isOwn !== message.isOwn ||
      previous?.author.id !== this.author.id ||
      sentAt.getTime() - before.sentAt.getTime() > GROUP_MS
    const day = this.#find('.day')
    day.hidden = !isNewDay
    day.textContent = isNewDay ? toDay(sentAt) : ''
    this.element.classList.toggle('first', isNewGroup)
    if (message === this.message) {
      return
    }
    this.message = message
    const time = find('time', HTMLTimeElement, this.element)
    time.dateTime = sentAt.toISOString()
    time.title = sentAt.toLocaleString()
    time.textContent = `${isLate ? 'Arrived late · ' : ''}${clock.format(sentAt)}`
    if (status !== undefined) {
      const label = (reason !== undefined && LABELS_WITH_REASON[status]) || STATUS_LABELS[status]
      this.element.dataset['status'] = status
      find('.status title', SVGTitleElement, this.element).textContent = label
      this.#find('.problem').hidden = status !== 'unknown' && status !== 'failed'
      this.#find('.problem span').textContent = label
      this.#find('.problem').title = reason ?? ''
    }
  }

  #find(selector: string): HTMLElement {
    return find(selector, HTMLElement, this.element)
  }
}

function toDay(date: Date): string {
  const today = new Date()
  const yesterday = new Date()
  yesterday.setDate(today.getDate() - 1)
  return date.toDateString() === today.toDateString()
    ? 'Today'
    : date.toDateString() === yesterday.toDateString()
      ? 'Yesterday'
      : calendar.format(date)
}
