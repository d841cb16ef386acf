import { cleanName } from './address.ts'
import { find } from './dom.ts'
import { openRoom, type RoomOptions } from './room.ts'
import { recall, remember } from './storage.ts'

type Entry = Pick<RoomOptions, 'name' | 'key'>

/** Lists the rooms that this user has joined, and keeps them open to count their unread messages. They share one connection. */
export function showRooms(current: RoomOptions): void {
  const isCurrent = (entry: Entry): boolean => isSame(entry, current)
  const load = (): Entry[] =>
    (JSON.parse(recall(`rooms ${current.storage}`) || '[]') as Entry[])
      .map(({ name, key }) => ({ name: cleanName(name), key }))
      .filter((entry, index, all) => all.findIndex((other) => isSame(entry, other)) === index)
  const save = (entries: Entry[]): void =>
    remember(`rooms ${current.storage}`, JSON.stringify(entries))
  const entries = load()
  if (!entries.some(isCurrent)) {
    entries.push({ name: current.name, key: current.key })
    save(entries)
  }

  const template = find('#room', HTMLTemplateElement)
  for (const entry of entries) {
    const link = find('a', HTMLElement, template.content).cloneNode(true) as HTMLAnchorElement
    link.href = toLink(entry)
    find('bdi', HTMLElement, link).textContent = `#${entry.name}`
    find('.icon', SVGElement, link).toggleAttribute('hidden', entry.key === '')
    find('#add-room', HTMLElement).before(link)
    if (isCurrent(entry)) {
      link.setAttribute('aria-current', 'page')
      link.scrollIntoView({ block: 'nearest' })
    } else {
      countUnread({ ...current, ...entry }, find('.unread', HTMLElement, link)).catch(reportError)
    }
  }

  find('#leave', HTMLElement).addEventListener('click', () =>
    save(load().filter((entry) => !isCurrent(entry)))
  )
  find('#add-room', HTMLElement).addEventListener('submit', (event) => {
    event.preventDefault()
    const name = cleanName(find('#add-room input', HTMLInputElement).value)
    if (name !== '') location.assign(toLink({ name, key: '' }))
  })
  addEventListener('hashchange', () => location.reload()) // Another key is another room.
}

function isSame(a: Entry, b: Entry): boolean {
  return a.name === b.name && a.key === b.key
}

async function countUnread(options: RoomOptions, badge: HTMLElement): Promise<void> {
  const room = await openRoom(options)
  const show = (): void => {
    const { unread } = room.status
    badge.hidden = unread === 0
    badge.textContent = unread > 99 ? '99+' : String(unread)
    badge.setAttribute('aria-label', `${unread} unread`)
  }
  room.onChange(show)
  show()
}

function toLink({ name, key }: Entry): string {
  const link = new URL(location.href)
  link.searchParams.set('room', name)
  link.searchParams.delete('private')
  link.hash = key
  return link.href
}
