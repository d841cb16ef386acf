// The address says what to show: ?node=URL&topic=CONTENT_TOPIC, and `around` with a cursor or `date` with a time.
import { createFeed, type FeedState, StoreClient, text } from 'waku-light'
import { FilterClient } from 'waku-light/filter'
import { createLightNode, type LightNode } from 'waku-light/node'
import { createPoster, type Poster } from 'waku-light/post'
import { find, keepDraft, linkTo, onSubmit, setText } from './dom.ts'
import { followEnd, showRows, turnPage } from './list.ts'

const NOT_SAVED =
  'This browser cannot save unsent messages. Keep the page open until they are sent.'

const query = new URLSearchParams(location.search)
const serviceNodes = query.getAll('node').filter((list) => /\w/.test(list))
const contentTopic = query.get('topic') || '/team-chat/1/lobby/plain'
const date = query.get('date')
const cursor = query.get('around') || query.get('before') || query.get('after') || undefined
const storage = ['waku-light-history', ...serviceNodes].join(' ') // one for each network
const [older, newer] = [find<HTMLButtonElement>('#older'), find<HTMLButtonElement>('#newer')]

setText('#topic', contentTopic)
keepDraft(find('#send input'))
addEventListener('popstate', () => location.reload())
find('#newest').onclick = () => location.assign(linkTo({}))
onSubmit('#jump', ({ value }) => location.assign(linkTo({ date: new Date(value).toISOString() })))
onSubmit('#connect', ({ value }) => {
  query.set('node', value)
  location.assign(`?${query}`)
})
find('#connect').hidden = serviceNodes.length > 0
if (serviceNodes.length > 0) {
  await open().catch((error: Error) => {
    find('#connect').hidden = false
    setText('#problem', `Cannot open this link: ${error.message}`)
  })
}

async function open(): Promise<void> {
  const node = await createLightNode({ serviceNodes })
  const { status, lastError } = node.state
  if (status === 'incompatible' && lastError) throw lastError // no valid address
  try {
    showFeed(node, date ? new Date(date) : cursor)
  } catch {
    showFeed(node)
    setText('#notice', 'This link is damaged, so these are the newest messages.')
  }
  find('main').hidden = false
}

function showFeed(node: LightNode, around?: Date | string): Poster<string> {
  const options = { codec: text(), around, pageSize: 10, filter: new FilterClient(node) }
  const feed = createFeed(new StoreClient(node), { contentTopics: [contentTopic] }, options)
  const poster = createPoster(feed, { storage, account: null })
  let target: string | undefined
  const subscriptions = [feed.subscribe(render), poster.subscribe(render)]

  function render(): void {
    const state = feed.getState()
    const { pending, error } = poster.getState()
    if (around && state.status === 'ready') {
      target ??= findTarget(state, around)
      const isGone = !target && !state.isPartial && around === query.get('around')
      setText('#notice', isGone ? 'The linked message is no longer available.' : '')
    }
    older.disabled = !state.hasOlder
    newer.disabled = !state.hasNewer
    setText('#state', describe(state))
    setText('#problem', error ? NOT_SAVED : '')
    if (state.error) console.warn(state.error)
    showRows(state, pending, { target, opensAround: around !== undefined })
  }

  /** Leaves an older page without a reload, which would lose a post that the browser cannot save. */
  function showNewest(): Poster<string> {
    for (const unsubscribe of subscriptions) unsubscribe()
    history.pushState(null, '', linkTo({}))
    setText('#notice', '')
    return showFeed(node)
  }

  older.onclick = () => turnPage(feed.loadOlder, 'older')
  newer.onclick = () => turnPage(feed.loadNewer, 'newer')
  onSubmit('#send', async (field) => {
    const data = field.value.trim()
    field.value = ''
    if (!/[^\s\p{Default_Ignorable_Code_Point}]/u.test(data)) return // nothing visible
    const { status, hasNewer } = feed.getState()
    const { post } = around && (hasNewer || status !== 'ready') ? showNewest() : poster
    followEnd()
    await post(data)
  })
  return poster
}

/** Returns the anchor of the message that a date or a link points to. */
function findTarget({ messages }: FeedState<string>, around: Date | string): string | undefined {
  if (around instanceof Date) {
    return (messages.find(({ time }) => time >= around.getTime()) ?? messages.at(-1))?.anchor
  }
  // Copying a link can add or drop punctuation.
  const strip = (link: string): string => link.replace(/[\W_]/g, '')
  return messages.find(({ anchor }) => strip(around).includes(strip(anchor)))?.anchor
}

function describe({ status, hasNewer, error }: FeedState<string>): string {
  if (error?.code === 'ERR_INVALID_MESSAGE') return 'These messages cannot be shown as text.'
  if (error) return 'Cannot load messages right now.'
  return status === 'loading' ? 'Loading…' : hasNewer ? '' : 'New messages appear here.'
}
