// The address says what to show: ?node=URL&topic=CONTENT_TOPIC, and `around` with a cursor or `date` with a time.
import { createFeed, type DecodedMessage, LightPushClient, StoreClient, text } from 'waku-light'
import { FilterClient } from 'waku-light/filter'
import { createLightNode, type LightNode } from 'waku-light/node'

const PROBLEMS = {
  failed: 'Your message was not sent. Try again.',
  unknown: 'Your message may have been sent. Check the latest messages before sending it again.'
}
type Outcome = {
  status: 'published' | keyof typeof PROBLEMS
  error?: Error
  anchor?: string | undefined
}

const query = new URLSearchParams(location.search)
const serviceNodes = query.getAll('node').filter((list) => /\w/.test(list))
const contentTopic = query.get('topic') || '/team-chat/1/lobby/plain'
const date = query.get('date')
const cursor = query.get('around') || query.get('before') || query.get('after') || undefined
const around = date ? new Date(date) : cursor
const codec = text()
const find = <T extends HTMLElement>(selector: string): T => document.querySelector(selector) as T
const [list, input] = [find('ol'), find<HTMLInputElement>('#send input')]
const [older, newer] = [find<HTMLButtonElement>('#older'), find<HTMLButtonElement>('#newer')]

setText('#topic', contentTopic)
find(serviceNodes.length > 0 ? 'main' : '#connect').hidden = false
input.value = sessionStorage.getItem('draft') ?? ''
addEventListener('pagehide', () => sessionStorage.setItem('draft', input.value))
find('#newest').onclick = () => location.assign(linkTo({}))
onSubmit('#jump', ({ value }) => location.assign(linkTo({ date: new Date(value).toISOString() })))
if (serviceNodes.length > 0) {
  const node = await createLightNode({ serviceNodes })
  onSubmit('#send', () => input.readOnly || send(node))
  try {
    showFeed(node)
  } catch {
    setText('#state', 'This link is invalid.')
  }
}

function showFeed(node: LightNode): void {
  const options = { codec, around, pageSize: 10, filter: new FilterClient(node) }
  const feed = createFeed(new StoreClient(node), { contentTopics: [contentTopic] }, options)
  const turn = (load: () => Promise<void>, edge: Element | null, block: 'start' | 'end') =>
    load().then(() => edge?.scrollIntoView({ block }))
  older.onclick = () => turn(feed.loadOlder, list.firstElementChild, 'end')
  newer.onclick = () => turn(feed.loadNewer, list.lastElementChild, 'start')
  feed.subscribe(({ messages, status, error, hasOlder, hasNewer }) => {
    const opensAround = around && list.childElementCount === 0
    const isAtEnd = list.scrollHeight - list.scrollTop - list.clientHeight < 10
    for (const [index, message] of messages.entries()) {
      const item = list.children.item(index)
      if (item?.id !== message.anchor) list.insertBefore(toItem(message), item)
    }
    while (list.childElementCount > messages.length) list.lastElementChild?.remove()
    const target = list.querySelector('[aria-current]') ?? list.children[messages.length >> 1]
    if (opensAround) target?.scrollIntoView({ block: 'center' })
    else if (isAtEnd && !hasNewer) list.scrollTop = list.scrollHeight
    older.disabled = !hasOlder
    newer.disabled = !hasNewer
    const state = status === 'loading' ? 'Loading…' : hasNewer ? '' : 'New messages appear here.'
    const isJunk = error?.code === 'ERR_INVALID_MESSAGE'
    const problem = isJunk
      ? 'These messages cannot be shown as text.'
      : 'Cannot load messages right now.'
    setText('#state', error ? problem : state)
    if (error) console.warn(error)
  })
}

async function send(node: LightNode): Promise<void> {
  input.readOnly = true
  const outcome: Outcome = await new LightPushClient(node)
    .push({ contentTopic, data: input.value }, { codec })
    .catch((thrown: Error) => ({ status: 'failed' as const, error: thrown }))
  const { status, error, anchor } = outcome
  input.readOnly = false
  const isSent = status === 'published'
  setText('#problem', isSent ? '' : PROBLEMS[status])
  if (!isSent) return console.warn(error)
  input.value = ''
  list.scrollTop = list.scrollHeight
  if (anchor && !newer.disabled) location.assign(linkTo({ around: anchor }))
}

function toItem({ anchor, data, time }: DecodedMessage<string>): HTMLElement {
  const [item, link] = [document.createElement('li'), document.createElement('a')]
  link.href = linkTo({ around: anchor })
  link.textContent = time ? new Date(time).toLocaleString() : 'Unknown time'
  item.append(link, data) // as text, never as HTML
  return Object.assign(item, { id: anchor, ariaCurrent: anchor === around ? 'true' : null })
}

function linkTo(place: Record<string, string>): string {
  const kept = [...query].filter(([name]) => name === 'node' || name === 'topic')
  return `?${new URLSearchParams([...kept, ...Object.entries(place)])}`
}

function onSubmit(form: string, run: (field: HTMLInputElement) => unknown): void {
  find(form).onsubmit = (event) => {
    event.preventDefault()
    run(find(`${form} input`))
  }
}

/** Changes nothing if the text is the same, so that screen readers do not repeat it. */
function setText(selector: string, text: string): void {
  if (find(selector).textContent !== text) find(selector).textContent = text
}
