import { CONNECTS } from '../samples/examples.ts'
import type { Expectation } from '../samples/run.ts'

const READS = { shows: /earlier/ }
const FOLLOWS = { shows: /earlier[^]*later/, isEndless: true }
const IN_NODE = { inNode: true }
const showing = (value: string, shows: RegExp) => ({ append: `console.log(${value})`, shows })
const rendering = (element: string, shows: RegExp) => ({
  append: `import { createElement as h } from 'react'
    import { createRoot } from 'react-dom/client'
    createRoot(document.body).render(${element})`,
  shows
})

/** What the released samples do. Those that are not listed have to run to their end. */
export const EXPECTATIONS: Record<string, Expectation> = {
  'README.md:26': { shows: /published[^]*earlier[^]*hello/ },
  'README.md:61': { prepend: 'const codec = text()', ...FOLLOWS },
  'docs/channels/bots.md:6': { shows: /You said: earlier/, isEndless: true },
  'docs/channels/channel.md:17': { shows: /Grace: earlier[^]*Ada: hello \(stored/ },
  'docs/channels/channel.md:198': {
    prepend: "document.body.id = 'messages'",
    append: "await chat.synced(); list.dispatchEvent(new Event('scroll'))",
    shows: /no older messages/
  },
  'docs/channels/channel.md:312': {
    prepend: 'const chat = await openChannel(contentTopic, { codec: json(), connect })',
    shows: /New message from Grace/,
    isEndless: true
  },
  'docs/channels/frameworks.md:12': rendering("h(Room, { name: 'lobby' })", /earlier/),
  'docs/channels/frameworks.md:71': {
    prepend:
      'const chat = await openChannel(contentTopic, { codec: json(), connect }); await chat.synced()',
    ...rendering('h(MessageList, { messages: chat.messages, status: chat.status })', /earlier/)
  },
  'docs/channels/frameworks.md:112': rendering(
    'h(() => usePrivateRoom(key).status.connection)',
    /live/
  ),
  'docs/channels/related.md:20': { shows: /Helo[^]*Hello 👋[^]*Anybody here[^]*was deleted/ },
  'docs/channels/shared-state.md:9': { shows: /1 for pizza/ },
  'docs/channels/storage.md:6': READS,
  'docs/connections.md:11': CONNECTS,
  'docs/connections.md:69': CONNECTS,
  'docs/connections.md:89': { append: 'await node.close()', shows: /closed/ },
  'docs/connections.md:224': CONNECTS,
  'docs/feed.md:11': { shows: /hello[^]*earlier/ },
  'docs/feed.md:74': { shows: /earlier.*\?post=/ },
  'docs/feed.md:100': rendering("h(LiveFeed, { node, room: 'lobby' })", /earlier/),
  'docs/feed.md:202': rendering("h(More, { loadOlder: () => show('loads') })", /loads/),
  'docs/feed.md:256': {
    append: 'toObservable(createFeed(store, criteria, { codec: text() })).subscribe(show)',
    ...READS
  },
  'docs/history.md:8': READS,
  'docs/history.md:54': { append: 'await loadOlder()', shows: /earlier[^]*no older messages/ },
  'docs/history.md:86': FOLLOWS,
  'docs/history.md:128': { shows: /later/, isEndless: true },
  'docs/history.md:169': READS,
  'docs/history.md:233': READS,
  'docs/history.md:247': { append: 'show(page.messages)', ...READS },
  'docs/more/encryption.md:9': { shows: /[\w-]{6}: hello/ },
  'docs/more/encryption.md:108': IN_NODE,
  'docs/more/encryption.md:125': { shows: /\["hello",/ },
  'docs/more/hiding.md:31': CONNECTS,
  'docs/more/hiding.md:43': CONNECTS,
  'docs/more/hiding.md:63': { append: "await node.ready('store')", ...IN_NODE },
  'docs/more/live-messages.md:20': { shows: /later/, isEndless: true },
  'docs/more/outbox.md:9': { shows: /stored/ },
  'docs/more/outbox.md:56': {
    prepend: 'const outbox = await createOutbox({ lightPush, storage })'
  },
  'docs/more/resume.md:11': FOLLOWS,
  'docs/more/resume.md:91': {
    prepend:
      "const resume = createResume({ archive, store, node }, { contentTopics, name: 'chat' })",
    ...showing('error', /undefined/)
  },
  'docs/more/sync.md:14': showing('outcome', /in-sync|reconciled/),
  'docs/more/tanstack-query.md:7': {
    prepend: `import { QueryClient, QueryClientProvider } from '@tanstack/react-query'
      await lightPush.push({ contentTopic: '/team-chat/1/feed/json', data: { text: 'hello' } }, { codec: globalThis.json() })`,
    ...rendering('h(QueryClientProvider, { client: new QueryClient() }, h(History))', /hello/)
  },
  'docs/more/testing.md:103': IN_NODE,
  'docs/more/testing.md:126': { prepend: 'const require = process.getBuiltinModule' },
  'docs/publishing.md:6': showing('status', /published/),
  'docs/publishing.md:36': showing('status', /published/),
  'docs/publishing.md:71': showing('stored', /true/),
  'docs/publishing.md:113': showing('result.status', /published/),
  'docs/reference/limits.md:53': showing('result.status', /published/),
  'docs/troubleshooting.md:10': { shows: /recentDurationMs/ },
  'docs/troubleshooting.md:171': CONNECTS,
  'docs/troubleshooting.md:196': CONNECTS,
  'docs/your-data.md:6': { shows: /earlier[^]*hello/ },
  'docs/your-data.md:81': { shows: /Ada[^]*hello/ },
  'docs/your-data.md:192': { shows: /ERR_DECRYPTION/ },
  'docs/your-data.md:224': showing(
    "(await codec.decode(await codec.encode({ text: 'hi' }))).data.text",
    /hi/
  ),
  'sdk/README.md:27': IN_NODE,
  'sdk/README.md:223': {
    prepend: "const show = console.log, onSend = (send) => send('hello')",
    shows: /earlier[^]*hello/,
    ...IN_NODE
  },
  'sdk/README.md:274': showing('status', /published/),
  'service-node/README.md:51': { shows: /\/ws\/p2p\// },
  'service-node/docs/access.md:75': {
    prepend: 'const fetch = async () => new Response()',
    ...showing('await chat.synced(), chat.status.connection', /live/)
  },
  'service-node/docs/deploying.md:102': CONNECTS,
  'service-node/docs/gateway.md:79': { shows: /\/waku\/2\/rs\//, ...IN_NODE }
}
