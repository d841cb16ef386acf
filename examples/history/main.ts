// The address says what to show: ?node=MULTIADDR&topic=CONTENT_TOPIC, and `before` or `after` with an anchor.
import { hasErrorCode, LightPushClient } from 'waku-light'
import { toDate } from 'waku-light/message'
import { createLightNode } from 'waku-light/node'
import { type PageOptions, StoreClient, type StoredMessage } from 'waku-light/store'
import { readNodes } from '../chat/address.ts'
import { find, setText } from '../chat/dom.ts'

const PAGE_SIZE = 10
const COUNT_LIMIT = 1_000

const link = new URLSearchParams(location.search)
const serviceNodes = readNodes(link)
const contentTopic = link.get('topic') || '/team-chat/1/lobby/plain'
const criteria = { contentTopics: [contentTopic] }
const list = find('ol', HTMLElement)
const older = find('#older', HTMLButtonElement)
const newer = find('#newer', HTMLButtonElement)
let loading = new AbortController()

if (serviceNodes.length === 0) {
  find('#connect', HTMLElement).hidden = false
} else {
  const node = await createLightNode({ serviceNodes })
  const store = new StoreClient(node)
  const lightPush = new LightPushClient({ ...node, store })
  older.onclick = () => showPage(store, { before: older.value })
  newer.onclick = () => showPage(store, { after: newer.value })
  find('#newest', HTMLElement).onclick = () => showPage(store)
  onSubmit('#jump', ({ value }) => showPage(store, { around: new Date(value) }))
  onSubmit('#send', (input) => send(lightPush, store, input))
  find('main', HTMLElement).hidden = false
  const [before, after] = [link.get('before') ?? undefined, link.get('after') ?? undefined]
  await showPage(store, { before, after })
}

/** Shows the newest page, or the one at `place`. A failure changes nothing, so the same click can be tried again. */
async function showPage(store: StoreClient, place: PageOptions = {}): Promise<void> {
  loading.abort() // the last click wins
  loading = new AbortController()
  const { signal } = loading
  const isNewest = !(place.before ?? place.after ?? place.around)
  setText('#state', 'Loading…')
  try {
    const page = await store.page(criteria, { ...place, size: PAGE_SIZE, signal })
    list.replaceChildren(...page.messages.map(toItem))
    list.scrollTop = place.after || place.around ? 0 : list.scrollHeight
    setText('#state', page.messages.length === 0 ? 'There are no messages here.' : '')
    Object.assign(older, { value: page.start, disabled: !page.older })
    Object.assign(newer, { value: page.end, disabled: !page.newer })
    for (const name of ['before', 'after']) link.delete(name)
    // The oldest page may be short, so only its end describes it.
    if (!isNewest) link.set(page.older ? 'after' : 'before', page.older ?? page.end)
    history.replaceState(null, '', `?${link}`)
    if (isNewest || !find('#count', HTMLElement).textContent) await showCount(store, signal)
  } catch (error) {
    if (signal.aborted) return
    const isDamaged = hasErrorCode(error, 'ERR_INVALID_ARGUMENT')
    const advice = isDamaged ? 'This link is damaged.' : 'Cannot read from the node. Try again.'
    setText('#state', `${advice} (${(error as Error).message})`)
  }
}

async function showCount(store: StoreClient, signal: AbortSignal): Promise<void> {
  try {
    const count = await store.count(criteria, { limit: COUNT_LIMIT, signal })
    setText('#count', `Messages: ${count.toLocaleString('en')}${count === COUNT_LIMIT ? '+' : ''}`)
  } catch (error) {
    const isTooOld = hasErrorCode(error, 'ERR_UNSUPPORTED')
    if (!signal.aborted) setText('#count', isTooOld ? 'This node is too old to count' : '')
  }
}

async function send(
  client: LightPushClient,
  store: StoreClient,
  input: HTMLInputElement
): Promise<void> {
  if (input.readOnly) return
  input.readOnly = true
  const { signal } = loading
  const message = { contentTopic, payload: new TextEncoder().encode(input.value) }
  const { status } = await client
    .push(message, { confirm: 'stored' })
    .catch(() => ({ status: 'failed' as const }))
  input.readOnly = false
  const problems = {
    published: '',
    failed: 'Your message was not sent. Try again.',
    unknown: 'Your message may have been sent. Look at the newest page before you send it again.'
  }
  setText('#problem', problems[status])
  if (status !== 'published') return
  input.value = ''
  if (!signal.aborted) await showPage(store) // unless the user has turned the page meanwhile
}

function toItem({ payload, timestamp }: StoredMessage): HTMLElement {
  const [item, time] = [document.createElement('li'), document.createElement('time')]
  time.textContent = timestamp ? toDate(timestamp).toLocaleString() : 'No time'
  item.append(time, new TextDecoder().decode(payload)) // as text, never as HTML
  return item
}

function onSubmit(form: string, run: (input: HTMLInputElement) => Promise<void>): void {
  find(form, HTMLFormElement).onsubmit = (event) => {
    event.preventDefault()
    return run(find(`${form} input`, HTMLInputElement))
  }
}
