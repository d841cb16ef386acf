import type { Author } from './authors.ts'
import { find, setText } from './dom.ts'
import { toNodes } from './links.ts'
import type { Chat, Message, Room } from './room.ts'

/** Messages of one author within this time form a group. */
const GROUP_MS = 5 * 60_000
/** Longer messages are shortened until somebody wants to read them. */
const MAX_CHARACTERS = 1_000
const MAX_LINES = 15
const DELETE_QUESTION =
  'Delete this message for everyone? Nodes and other apps will keep their copies.'

const STATUS_LABELS = {
  sending: 'Waiting to be sent',
  published: 'Sent',
  stored: 'Sent and saved to the history',
  unknown: 'May not have been sent.',
  failed: 'Not sent.'
}

const LABELS_WITH_REASON: Partial<typeof STATUS_LABELS> = {
  stored: 'Saved, but may not reach people on other nodes'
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
  #text = ''

  constructor({ id, data, isOwn, signer }: Message, author: Author, room: Room, nick: string) {
    this.author = author
    this.element = find('li', HTMLElement, template.content).cloneNode(true) as HTMLElement
    this.element.classList.toggle('own', isOwn)
    this.element.style.setProperty('--hue', String(author.hue))
    this.#find('.nick bdi').textContent = data.nick
    this.#find('.key').textContent = author.fingerprint
    this.#find('.new-key').hidden = !author.isNewKey
    this.#find('.for-author').hidden = !isOwn || signer === undefined
    find('.more', HTMLButtonElement, this.element).popoverTargetElement = this.#find('.menu')
    const send = (type: Chat['type'], text: string | undefined): unknown =>
      text && room.send({ nick, text, type, target: id }).catch((error) => alert(error))
    this.element.addEventListener('click', ({ target }) => {
      if (!(target instanceof HTMLButtonElement)) return
      const { name, value, ariaPressed } = target
      if (name !== 'more') this.#find('.menu').hidePopover()
      if (name === 'expand') target.hidden = true
      if (name === 'retry') room.retry(value).catch(reportError)
      if (name === 'react') send('reaction', ariaPressed === 'true' ? 'none' : '👍')
      if (name === 'reply') send('reply', prompt('Your reply:')?.trim())
      if (name === 'edit') send('edit', prompt('Edit your message:', this.#text)?.trim())
      if (name === 'delete' && confirm(DELETE_QUESTION)) send('deletion', 'Deleted a message.')
    })
  }

  /** Shows how far the message has got, and whether it begins a day or a group. */
  update(message: Message, previous: MessageView | undefined): void {
    const { sentAt, isLate } = message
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
    const { text, note, likes } = read(message)
    if (text !== this.#text) {
      this.#text = text
      this.#find('.text').replaceChildren(...toNodes(text))
      const isShort = text.length < MAX_CHARACTERS && text.split('\n').length < MAX_LINES
      this.#find('.expand').hidden = isShort
    }
    this.#find('.note').textContent = note
    this.#find('.quote').hidden = message.data.type !== 'reply'
    this.#find('.count').textContent = likes.length > 0 ? String(likes.length) : ''
    this.#find('.react').ariaPressed = String(likes.some(({ isOwn }) => isOwn))
    this.element.classList.toggle('deleted', message.isDeleted === true)
    if (message.isDeleted) setText('#announcer', '') // It may still have the text.

    // The status is that of the last thing that the user has done here, unless an earlier one has gone wrong.
    const own = [message, ...(message.related ?? [])].filter(({ isOwn }) => isOwn)
    const problem = own.find(({ status }) => status === 'unknown' || status === 'failed')
    const { id, data, status, reason } = problem ?? own.at(-1) ?? message
    this.element.dataset['status'] = status ?? ''
    this.#find('.problem').hidden = problem === undefined
    if (status !== undefined) {
      const label = (reason !== undefined && LABELS_WITH_REASON[status]) || STATUS_LABELS[status]
      find('.status title', SVGTitleElement, this.element).textContent = label
      this.#find('.problem span').textContent = data.type ? `Your ${data.type}: ${label}` : label
      this.#find('.problem').title = reason ?? ''
      this.#find('.retry').setAttribute('value', id)
    }
  }

  /** The quoted message may arrive later, or be edited or deleted, while this one stays the same. */
  async showQuote(room: Room): Promise<void> {
    if (this.message?.data.target === undefined) return
    const quoted = await room.get(this.message.data.target)
    const { text, note } = quoted
      ? read(quoted)
      : { text: 'The quoted message is not on this device', note: '' }
    this.#find('.quote bdi').textContent = quoted?.data.nick ?? ''
    this.#find('.quote i').textContent = note
    this.#find('.quote p').textContent = text
  }

  #find(selector: string): HTMLElement {
    return find(selector, HTMLElement, this.element)
  }
}

/** Applies edits and reactions, except own ones that have failed. The room has already left out the edits of strangers. */
function read(message: Message): { text: string; note: string; likes: Message[] } {
  const related = message.related?.filter(({ status }) => status !== 'failed') ?? []
  const edit = related.findLast(({ data }) => data.type === 'edit')
  const reactions = related.filter(({ data }) => data.type === 'reaction')
  // Each person's last reaction counts. In a public room, a person is only a name.
  const byPerson = new Map(reactions.map((one) => [String(one.signer ?? one.data.nick), one]))
  const likes = [...byPerson.values()].filter(({ data }) => data.text === '👍')
  const note = message.mayLackRelated ? 'may be out of date' : edit ? 'edited' : ''
  return { text: (edit ?? message).data.text, note, likes }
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
