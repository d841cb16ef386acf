// The address says what to show: ?node=MULTIADDR&topic=CONTENT_TOPIC, and `before` or `after` with an anchor.
import { hasErrorCode, LightPushClient, StoreClient, text } from 'waku-light'
import { FilterClient } from 'waku-light/filter'
import { createLightNode } from 'waku-light/node'
import type { DecodedMessage, PageOptions } from 'waku-light/store'

const PROBLEMS = {
  published: 'Your message may not be in the history.',
  failed: 'Your message was not sent. Try again.',
  unknown: 'Your message may have been sent. Look at the newest page before you send it again.'
}

type Outcome = { status: keyof typeof PROBLEMS; error?: Error }

const link = new URLSearchParams(location.search)
const serviceNodes = link.getAll('node').filter((list) => /\w/.test(list))
const contentTopic = link.get('topic') || '/team-chat/1/lobby/plain'
const criteria = { contentTopics: [contentTopic] }
const codec = text()
const list = find('ol', HTMLElement)
const older = find('#older', HTMLButtonElement)
const newer = find('#newer', HTMLButtonElement)
let showing = new AbortController()

setText('#topic', contentTopic)
find(serviceNodes.length > 0 ? 'main' : '#connect', HTMLElement).hidden = false
if (serviceNodes.length > 0) {
  const node = await createLightNode({ serviceNodes })
  const show = showPage.bind(null, new StoreClient(node), new FilterClient(node))
  older.onclick = () => show({ before: older.value })
  newer.onclick = () => show({ after: newer.value })
  find('#newest', HTMLElement).onclick = () => show({})
  onSubmit('#jump', ({ value }) => show({ around: new Date(value) }))
  onSubmit('#send', async (input) => {
    if (input.readOnly) return
    input.readOnly = true
    if (!newer.disabled) find('#newest', HTMLElement).click()
    const outcome: Outcome = await new LightPushClient(node)
      .push({ contentTopic, data: input.value }, { codec })
      .catch((thrown: Error) => ({ status: 'failed' as const, error: thrown }))
    const { status, error } = outcome
    input.readOnly = false
    const isSent = status === 'published' && !error
    setText('#problem', isSent ? '' : `${PROBLEMS[status]} (${error?.message})`)
    if (isSent) input.value = ''
  })
  show({ before: link.get('before'), after: link.get('after') }).catch(reportError)
}

/** Shows a page, and new messages if it is the newest. A failure leaves the list as it is, so the same click can be tried again. */
async function showPage(store: StoreClient, filter: FilterClient, at: PageOptions): Promise<void> {
  showing.abort() // the last click wins
  showing = new AbortController()
  const { signal } = showing
  setText('#state', 'Loading…')
  try {
    const page = await store.page(criteria, { ...at, codec, size: 10, signal })
    list.replaceChildren(...page.messages.map(toItem))
    list.scrollTop = at.after || at.around ? 0 : list.scrollHeight
    const skipped = page.error && `Skipped ${page.undecodable}: ${page.error.message}`
    setText('#state', skipped ?? (list.firstChild ? '' : 'There are no messages here.'))
    Object.assign(older, { value: page.start, disabled: !page.older })
    Object.assign(newer, { value: page.end, disabled: !page.newer })
    for (const name of ['before', 'after']) link.delete(name)
    // The oldest page may be short, so only its end describes it.
    if (at.before ?? at.after ?? at.around)
      link.set(page.older ? 'after' : 'before', page.older ?? page.end)
    history.replaceState(null, '', `?${link}`)
    if (page.newer) return
    const onProgress = ({ type }: { type: string }): void => {
      if (type === 'store:follow-failed') setText('#state', 'The node is away. Trying again…')
      if (type === 'store:caught-up') setText('#state', skipped ?? 'New messages appear here.')
    }
    const options = { codec, filter, after: page, signal, onProgress }
    for await (const message of store.follow(criteria, options)) {
      const isAtEnd = list.scrollHeight - list.scrollTop - list.clientHeight < 10
      list.append(toItem(message))
      if (isAtEnd) list.scrollTop = list.scrollHeight
    }
  } catch (error) {
    const isDamaged = hasErrorCode(error, 'ERR_INVALID_ARGUMENT')
    const advice = isDamaged ? 'This link is damaged.' : 'Cannot read from the node. Try again.'
    if (!signal.aborted) setText('#state', `${advice} (${(error as Error).message})`)
  }
}

function toItem({ data, time }: DecodedMessage<string>): HTMLElement {
  const [item, label] = [document.createElement('li'), document.createElement('time')]
  label.textContent = time ? new Date(time).toLocaleString() : 'No time'
  item.append(label, data) // as text, never as HTML
  return item
}

function onSubmit(form: string, run: (input: HTMLInputElement) => Promise<void>): void {
  find(form, HTMLFormElement).onsubmit = (event) => {
    event.preventDefault()
    return run(find(`${form} input`, HTMLInputElement))
  }
}

function find<T extends Element>(selector: string, type: new () => T): T {
  const element = document.querySelector(selector)
  if (!(element instanceof type)) throw new Error(`the page has no ${selector}`)
  return element
}

/** Changes nothing if the text is the same, so that screen readers do not repeat it. */
function setText(selector: string, text: string): void {
  const element = find(selector, HTMLElement)
  if (element.textContent !== text) element.textContent = text
}
