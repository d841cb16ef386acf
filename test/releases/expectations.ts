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
  'docs/channels/channel.md:14': { shows: /Grace: earlier[^]*Ada: hello \(stored/ },
  'docs/channels/frameworks.md:12': rendering("h(Room, { name: 'lobby' })", /earlier/),
  'docs/channels/related.md:20': { shows: /Helo[^]*Hello 👋[^]*Anybody here[^]*was deleted/ },
  'docs/channels/shared-state.md:9': { shows: /1 for pizza/ },
  'docs/channels/storage.md:6': READS,
  'docs/connections.md:11': CONNECTS,
  'docs/connections.md:44': CONNECTS,
  'docs/connections.md:64': CONNECTS,
  'docs/connections.md:84': { append: 'await node.close()', shows: /closed/ },
  'docs/connections.md:211': CONNECTS,
  'docs/feed.md:11': { shows: /hello[^]*earlier/ },
  'docs/feed.md:85': { shows: /hello \((waiting|sending)\)/ },
  'docs/feed.md:123': { shows: /earlier.*\?post=/ },
  'docs/feed.md:151': rendering("h(LiveFeed, { node, room: 'lobby' })", /earlier/),
  'docs/feed.md:220': {
    prepend: "import { useFeed } from 'waku-light/react'; const codec = text()",
    ...rendering('h(() => h(Posts, { feed: useFeed(node, criteria, { codec }) }))', /earlier/)
  },
  'docs/feed.md:290': {
    append: 'toObservable(createFeed(store, criteria, { codec: text() })).subscribe(show)',
    ...READS
  },
  'docs/history.md:8': READS,
  'docs/history.md:52': { append: 'await loadOlder()', shows: /earlier[^]*no older messages/ },
  'docs/history.md:83': FOLLOWS,
  'docs/history.md:126': { shows: /later/, isEndless: true },
  'docs/history.md:166': { prepend: 'const codec = text()', ...READS },
  'docs/history.md:225': READS,
  'docs/history.md:255': { append: 'show(page.messages)', ...READS },
  'docs/more/encryption.md:9': { shows: /[\w-]{6}: hello/ },
  'docs/more/encryption.md:103': IN_NODE,
  'docs/more/hiding.md:28': CONNECTS,
  'docs/more/hiding.md:40': CONNECTS,
  'docs/more/hiding.md:59': { append: "await node.ready('store')", ...IN_NODE },
  'docs/more/live-messages.md:20': { shows: /later/, isEndless: true },
  'docs/more/outbox.md:9': { shows: /stored/ },
  'docs/more/resume.md:11': FOLLOWS,
  'docs/more/sync.md:14': showing('outcome', /in-sync|reconciled/),
  'docs/more/tanstack-query.md:7': {
    prepend: `import { QueryClient, QueryClientProvider } from '@tanstack/react-query'
      await lightPush.push({ contentTopic: '/team-chat/1/feed/json', data: { text: 'hello' } }, { codec: globalThis.json() })`,
    ...rendering('h(QueryClientProvider, { client: new QueryClient() }, h(History))', /hello/)
  },
  'docs/more/testing.md:109': IN_NODE,
  'docs/more/testing.md:132': { prepend: 'const require = process.getBuiltinModule' },
  'docs/protobuf.md:43': { shows: /Ada[^]*hello/ },
  'docs/protobuf.md:111': showing(
    "(await codec.decode(await codec.encode({ text: 'hi' }))).data.text",
    /hi/
  ),
  'docs/publishing.md:7': showing('status', /published/),
  'docs/publishing.md:36': showing('status', /published/),
  'docs/publishing.md:66': showing('stored', /true/),
  'docs/publishing.md:108': showing('result.status', /published/),
  'docs/reference/limits.md:45': showing('result.status', /published/),
  'docs/troubleshooting.md:10': { shows: /recentDurationMs/ },
  'docs/troubleshooting.md:132': CONNECTS,
  'docs/troubleshooting.md:157': CONNECTS,
  'docs/your-data.md:6': { shows: /earlier[^]*hello/ },
  'docs/your-data.md:67': { shows: /ERR_DECRYPTION/ },
  'sdk/README.md:27': IN_NODE,
  'sdk/README.md:223': {
    prepend: "const show = console.log, onSend = (send) => send('hello')",
    shows: /earlier[^]*hello/,
    ...IN_NODE
  },
  'sdk/README.md:274': showing('status', /published/),
  'service-node/README.md:51': { shows: /\/ws\/p2p\// },
  'service-node/docs/access.md:73': {
    prepend: 'const fetch = async () => new Response()',
    ...showing('await chat.synced(), chat.status.connection', /live/)
  },
  'service-node/docs/deploying.md:101': CONNECTS,
  'service-node/docs/gateway.md:80': { shows: /\/waku\/2\/rs\//, ...IN_NODE }
}
