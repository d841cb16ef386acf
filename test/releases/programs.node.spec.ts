import { existsSync, readFileSync } from 'node:fs'
import ts from 'typescript'
import { CONNECTS, readExamples } from '../samples/examples.ts'
import { readGuides } from '../samples/guides.ts'
import { type Expectation, itRuns, type Sample, withoutRepeats } from '../samples/run.ts'

const READS = { shows: /earlier/ }
const FOLLOWS = { shows: /later/, isEndless: true }
const CONFIRMS = { append: 'show(status, stored)', shows: /"published",true/ }
const PUBLISHES = { append: 'show(status)', shows: /published/ }
const RESULT_IS_PUBLISHED = { append: 'show(result.status)', shows: /published/ }
const SHOWS_PAGE = { append: 'show(page.messages)', ...READS }
const SYNCS = /in-sync|reconciled/
const SDK_CHAT = {
  prepend: "const show = console.log, onSend = (send) => send('hello')",
  shows: /earlier[^]*hello/
}
const TRACES = {
  prepend: `const startSpan = (name) => ({ setStatus() {}, end: () => show(name) })
    trace.setGlobalTracerProvider({ getTracer: () => ({ startSpan }) })`,
  append: 'await new StoreClient(node).page(criteria)',
  shows: /waku store/
}

/** What the samples of each release do. Those that are not listed have to run to their end. */
const RELEASES: Record<string, Record<string, Expectation>> = {
  '9615d23': {
    'README.md:37': { shows: /published/ },
    'README.md:62': FOLLOWS,
    'README.md:80': CONNECTS,
    'README.md:88': READS,
    'README.md:163': { append: 'show(await store.last(criteria, 1000))', ...READS },
    'service-node/README.md:25': { shows: /\/ws\/p2p\// },
    'docs/history.md:45': {
      append: 'for await (const one of store.query(criteria, { walker: fillGaps(3) })) show(one)',
      ...READS
    },
    'docs/outbox.md:6': { shows: /"draft","queued"/ },
    'docs/publishing.md:72': CONFIRMS,
    'docs/resume.md:6': {
      // The sample reads `signal` in its last line.
      prepend:
        "Object.defineProperty(globalThis, 'signal', { get: () => void archive.subscribe(show) })",
      ...FOLLOWS
    },
    'docs/resume.md:36': READS,
    'docs/resume.md:95': { append: 'show(result.status, result.added > 0)', shows: /"done",true/ },
    'docs/sync.md:6': { shows: SYNCS }
  },
  e4b5b28: {
    'README.md:49': { shows: /Grace: earlier[^]*Ada: hello/ },
    'service-node/README.md:49': { shows: /\/ws\/p2p\// },
    'docs/channel.md:6': { shows: /earlier[^]*"stored"/ },
    'docs/channel.md:104': {
      prepend: 'chat.onChange(() => show(chat.messages))',
      shows: /You said: later/,
      isEndless: true
    },
    'docs/encryption.md:6': { shows: /[\w-]{6}: hello/ },
    'docs/from-waku-sdk.md:41': { shows: /earlier[^]*hello/ },
    'docs/history.md:5': READS,
    'docs/history.md:37': { append: 'await loadOlder()', shows: /payload/ },
    'docs/history.md:59': READS,
    'docs/history.md:87': READS,
    'docs/operating.md:69': CONNECTS,
    'docs/operating.md:86': CONNECTS,
    'docs/outbox.md:6': { shows: /stored/ },
    'docs/publishing.md:6': PUBLISHES,
    'docs/publishing.md:30': CONFIRMS,
    'docs/resume.md:6': FOLLOWS,
    'docs/resume.md:35': READS,
    'docs/sync.md:5': { append: 'show(outcome)', shows: SYNCS },
    'docs/which-node.md:13': CONNECTS,
    'docs/which-node.md:40': CONNECTS
  },
  '3108709': {
    'README.md:76': { shows: /published[^]*earlier[^]*hello/ },
    'docs/bots.md:5': { shows: /You said: earlier/, isEndless: true },
    'docs/channel.md:107': { shows: /\d+ unread/ },
    'docs/from-waku-sdk.md:119': SDK_CHAT,
    'docs/resume.md:37': FOLLOWS
  },
  '182939a': {
    'docs/connections.md:85': CONNECTS,
    'docs/slow-links.md:10': READS
  },
  '1adc5c5': {
    'docs/access.md:31': { shows: /\/ws\/p2p\// },
    'docs/files.md:6': { shows: /letter.txt 10 Dear Grace/ }
  },
  abe9f3f: {
    'README.md:52': { shows: /Grace: earlier[^]*Ada: hello/ },
    'docs/channel.md:6': { shows: /earlier[^]*"stored"/ },
    'docs/connections.md:5': {
      append: 'retryButton.onclick(); await node.close()',
      shows: /closed/
    },
    'docs/encryption.md:6': { shows: /[\w-]{6}: hello/ },
    'docs/from-waku-sdk.md:99': SDK_CHAT,
    'docs/history.md:5': READS,
    'docs/history.md:31': { append: 'await loadOlder()', shows: /payload/ },
    'docs/history.md:61': READS,
    'docs/history.md:73': READS,
    'docs/live-messages.md:5': FOLLOWS,
    'docs/outbox.md:5': { shows: /stored/ },
    'docs/porting.md:6': PUBLISHES,
    'docs/publishing.md:5': PUBLISHES,
    'docs/publishing.md:29': { append: 'show(stored)', shows: /true/ },
    'docs/resume.md:6': { shows: /earlier[^]*later/, isEndless: true },
    'docs/shared-state.md:6': { shows: /1 for pizza/ },
    'docs/slow-links.md:5': READS,
    'docs/storage.md:6': READS,
    'docs/sync.md:5': { append: 'show(outcome)', shows: SYNCS }
  },
  '7602a70': {
    'README.md:9': { shows: /published[^]*earlier[^]*hello/ },
    'docs/history.md:5': READS,
    'docs/history.md:49': { append: 'await loadOlder()', shows: /payload/ },
    'docs/history.md:83': READS,
    'docs/live-messages.md:5': FOLLOWS,
    'docs/publishing.md:5': PUBLISHES,
    'docs/related.md:5': { shows: /Helo[^]*Hello[^]*was deleted/ }
  },
  '65bfeb9': {
    'README.md:29': { shows: /published[^]*earlier[^]*hello/ },
    'README.md:119': { shows: /Grace: earlier[^]*Ada: hello/ },
    'docs/access.md:41': {
      append: 'console.log(serviceNode.multiaddrs); await stop()',
      shows: /\/ws\/p2p\//
    },
    'docs/access.md:75': {
      prepend: 'const fetch = async (url, { body }) => (show(url, body), new Response())',
      append: 'await chat.synced(); show(chat.status.connection)',
      shows: /"\/api\/waku","\w{40,}"[^]*"live"/
    },
    'docs/access.md:129': { append: 'show(chat.messages)', ...READS },
    'docs/bots.md:6': { shows: /You said: earlier/, isEndless: true },
    'docs/bots.md:121': {
      append: "show(await store.last({ contentTopics: ['/my-app/1/alerts/plain'] }, 1))",
      shows: /The backup has finished/
    },
    'docs/channel.md:9': { shows: /earlier[^]*"stored"/ },
    'docs/channel.md:107': {
      append: `const id = await chat.send({ nick: 'Ada', text: 'hello' })
        await chat.flush()
        show('hidden', createRetryButton(await chat.get(id)).hidden)`,
      shows: /"hidden",true/
    },
    'docs/channel.md:165': {
      prepend: `const login = Promise.withResolvers()
        const chat = await openChannel(contentTopic, { codec: json(), connect: () => login.promise })`,
      append: "login.reject(new Error('not logged in'))",
      shows: /not logged in/
    },
    'docs/channel.md:188': {
      prepend: "document.body.id = 'messages'",
      append: "await chat.synced(); list.dispatchEvent(new Event('scroll'))",
      shows: /no older messages/
    },
    'docs/channel.md:221': {
      append: `const other = await openChannel('/team-chat/1/lobby/json', { codec: json(), connect })
        other.onEphemeral(({ isOwn }) => isOwn || other.send({ nick: 'Grace' }, { ephemeral: true }))
        setInterval(reportTyping, 500)`,
      shows: /Grace is typing/
    },
    'docs/channel.md:240': {
      append: `await chat.synced()
        chat.onChange(() => show(document.title))
        const payload = new TextEncoder().encode('{"nick":"Grace","text":"unread"}')
        await lightPush.push({ contentTopic: '/team-chat/1/lobby/json', payload })`,
      shows: /\(1\) Lobby[^]*"Lobby"/
    },
    'docs/channel.md:264': {
      append: 'show(await store.last(criteria, 100, { codec }))',
      shows: /"text":"earlier"/
    },
    'docs/connections.md:6': {
      append: 'retryButton.onclick(); await node.close()',
      shows: /closed/
    },
    'docs/connections.md:64': SHOWS_PAGE,
    'docs/encryption.md:9': { shows: /[\w-]{6}: hello/ },
    'docs/encryption.md:56': {
      append: `await conversation.send({ text: 'hello' })
        await conversation.flush()
        show(conversation.messages.map(({ data, status }) => [data.text, status]))`,
      shows: /"hello","stored"/
    },
    'docs/encryption.md:126': { shows: /\["hello",/ },
    'docs/files.md:49': {
      prepend: "document.body.innerHTML = '<progress></progress><img>'",
      append: `import { uploadFile } from 'waku-light/files'
        const file = new File(['a picture'], 'picture.png')
        const options = { contentTopic: '/team-chat/1/files/plain' }
        await showPicture(store, await uploadFile({ lightPush, store }, file, options))
        const saved = await fetch(document.querySelector('img').src)
        show(document.querySelector('progress').position, await saved.text())`,
      shows: /\[1,"a picture"\]/
    },
    'docs/history.md:8': READS,
    'docs/history.md:92': { shows: /earlier[^]*later/, isEndless: true },
    'docs/history.md:133': { append: 'await loadOlder()', shows: /earlier[^]*no older messages/ },
    'docs/history.md:158': { shows: /hello/, isEndless: true },
    'docs/history.md:332': {
      append: "show(JSON.parse(localStorage.getItem('lobby')))",
      shows: /earlier[^]*"position":"/
    },
    'docs/history.md:397': SHOWS_PAGE,
    'docs/live-messages.md:7': FOLLOWS,
    'docs/outbox.md:8': { shows: /stored/ },
    'docs/outbox.md:60': {
      prepend: `const outbox = await createOutbox({ lightPush, storage })
        outbox.onChange(({ entry }) => show(entry.state))`,
      append: `await outbox.enqueue({ contentTopic, payload }, { key: 'receipt-for-order-17' })
        show('entries', outbox.list().length)`,
      shows: /^(?=[^]*"entries",1\])[^]*"published"/
    },
    'docs/porting.md:9': PUBLISHES,
    'docs/publishing.md:6': PUBLISHES,
    'docs/publishing.md:43': { append: 'show(stored)', shows: /true/ },
    'docs/publishing.md:67': PUBLISHES,
    'docs/related.md:21': {
      shows: /Helo[^]*Hello 👋[^]*> Ada: Hello[^]*Anybody here[^]*was deleted/
    },
    'docs/related.md:82': {
      append: `const codec = encrypted(json(), { key, signingKey: privateKey })
        const about = ({ target }) => target
        const room = await openChannel('/team-chat/1/likes/json', { codec, about, connect })
        const target = await room.send({ type: 'post' })
        for (const text of ['👋', '👋', '👍']) await room.send({ type: 'reaction', text, target })
        show('people', countReactions(await room.get(target), '👋'))`,
      shows: /"people",1\]/
    },
    'docs/resume.md:9': { shows: /earlier[^]*later/, isEndless: true },
    'docs/resume.md:51': {
      prepend: `const options = { contentTopics: ['/team-chat/1/lobby/plain'], name: 'chat' }
        await createResume({ archive, store, node }, options).run()`,
      ...READS
    },
    'docs/resume.md:92': {
      prepend: `const resume = createResume({ archive, store, node }, { contentTopics, name: 'chat' })
        await resume.run()`,
      append: "show('close', Math.abs(getCorrectedTime() - Date.now()) < 11_000)",
      shows: /"close",true/
    },
    'docs/security.md:68': {
      append: `const room = await openRoom(key)
        await room.send({ text: 'hello' })
        await room.flush()
        show(room.messages.map(({ data, status }) => [data.text, status]))`,
      shows: /"hello","stored"/
    },
    'docs/shared-state.md:9': { shows: /1 for pizza/ },
    'docs/shared-state.md:43': {
      append: `const other = new Y.Doc()
        other.getText().insert(0, 'the plan')
        doc.on('update', () => show(doc.getText().toString()))
        await lightPush.push({ contentTopic: '/notes/1/plan/yjs', payload: Y.encodeStateAsUpdate(other) })`,
      shows: /the plan/
    },
    'docs/storage.md:6': READS,
    'docs/storage.md:45': {
      prepend: `const confirm = (question) => (show(question), true)
        const location = { reload: async () => show(await listTopics('team-chat')) }`,
      append: `const options = { codec: text(), storage: 'team-chat', connect: () => new Promise(() => {}) }
        await (await openChannel(contentTopic, options)).send('unsent')
        await logOut()`,
      shows: /Log out anyway[^]*\[\[\]\]/
    },
    'docs/storage.md:63': {
      prepend:
        "const chat = await openChannel(contentTopic, { codec: json(), storage: 'team-chat', connect })",
      append: "await deleteStorage('team-chat')",
      shows: /You are logged out/
    },
    'docs/sync.md:13': { append: 'show(outcome)', shows: SYNCS },
    'docs/sync.md:40': {
      // Sync leaves out the newest 20 seconds, and the node may have got "earlier" just now.
      prepend: 'const realNow = Date.now; Date.now = () => realNow() + 21_000',
      append: `const contentTopics = ['/team-chat/1/lobby/plain']
        for await (const one of archive.walk({ contentTopics })) show(one)`,
      ...READS
    },
    'docs/troubleshooting.md:10': { shows: /recentDurationMs/ },
    'docs/troubleshooting.md:142': TRACES,
    'docs/which-node.md:98': CONNECTS,
    'docs/your-data.md:6': { shows: /earlier[^]*hello/ },
    'docs/your-data.md:66': { shows: /ERR_DECRYPTION/ }
  },
  '9e9cf52': {
    'docs/channels/channel.md:17': { shows: /Grace: earlier[^]*Ada: hello \(stored/ },
    'docs/feed.md:11': { shows: /hello/, isEndless: true },
    'docs/history.md:126': {
      prepend: `const render = (message) => (show(message), controller.abort())
        setInterval(() => lightPush.push(message), 500)`,
      shows: /payload/
    },
    'docs/history.md:224': {
      prepend: `localStorage.setItem('lobby', (await store.page(criteria)).end)
        await lightPush.push({ contentTopic, payload: new TextEncoder().encode('since then') })`,
      append: 'show(page.messages)',
      shows: /since then/
    },
    'docs/more/hiding.md:113': {
      append: 'show((await lightPush.push(message)).status, await store.last(criteria, 100))',
      shows: /published[^]*earlier/
    },
    'docs/publishing.md:6': PUBLISHES,
    'docs/publishing.md:108': PUBLISHES,
    'docs/troubleshooting.md:131': CONNECTS,
    'docs/troubleshooting.md:156': TRACES
  },
  '6c8cf86': {
    'docs/feed.md:248': {
      append: `const contentTopic = '/team-chat/1/markup/plain', codec = text()
        await lightPush.push({ contentTopic, data: '</script>' }, { codec })
        console.log(toScript(await store.page({ contentTopics: [contentTopic] }, { codec })))`,
      shows: /initialPage = .*"data":"\\u003c\/script>"/
    },
    'docs/publishing.md:58': { append: 'show(stored)', shows: /true/ },
    'docs/publishing.md:95': PUBLISHES,
    'docs/reference/platforms.md:97': {
      prepend: 'delete globalThis.CustomEvent',
      append: `const other = await connect()
        await other.ready('store')
        show(CustomEvent === DetailEvent, other.state.status)`,
      shows: /true,"ready"/
    },
    'docs/your-data.md:47': { shows: /Ada[^]*hello/ },
    'docs/your-data.md:82': {
      append:
        "show(await codec.decode(await codec.encode(new URL('https://a.example'))).data.host)",
      shows: /a\.example/
    },
    'docs/your-data.md:168': {
      append: `const contentTopic = '/team-chat/1/defaults/proto'
        await lightPush.push({ contentTopic, data: { text: 'hello' } }, { codec })
        const [{ data }] = await store.last({ contentTopics: [contentTopic] }, 1, { codec })
        show(data, data.constructor === Object)`,
      shows: /\{"text":"hello"\},true/
    }
  },
  e928a95: {
    'README.md:26': { shows: /published[^]*earlier[^]*hello/ },
    'README.md:61': {
      prepend: 'const codec = text()',
      shows: /earlier.*,.*later/,
      isEndless: true
    },
    'docs/connections.md:150': { shows: /messages[^]*messages/ },
    'docs/feed.md:12': {
      // A full page of posts follows "earlier", so only the button can load it.
      prepend: `for (let count = 0; count < 20; count++) {
          const post = { contentTopic: '/team-chat/1/lobby/plain', data: 'post ' + count }
          await globalThis.lightPush.push(post, { codec: text() })
        }`,
      append: 'setInterval(() => button.click(), 500)',
      shows: /later[^]*post 19[^]*earlier/,
      isEndless: true
    },
    'docs/feed.md:72': {
      append: `import { createElement } from 'react'
        import { flushSync } from 'react-dom'
        import { createRoot } from 'react-dom/client'
        const root = createRoot(document.body)
        flushSync(() => root.render(createElement(LiveFeed, { node, room: 'lobby' })))
        document.querySelector('input').focus()
        document.execCommand('insertText', false, 'from the form')
        document.querySelector('form').requestSubmit()`,
      shows: /later[^]*from the form[^]*earlier/,
      isEndless: true
    },
    'docs/feed.md:184': {
      append: `const feed = createFeed(store, criteria, { codec: text() })
        toObservable(feed).subscribe(({ status, messages }) => show(status, messages))`,
      shows: /loading[^]*"ready".*earlier.*later/,
      isEndless: true
    },
    'docs/feed.md:198': {
      append: `import { QueryClient, QueryClientProvider } from '@tanstack/react-query'
        import { createElement } from 'react'
        import { createRoot } from 'react-dom/client'
        const [contentTopic] = criteria.contentTopics
        await lightPush.push({ contentTopic, data: { text: 'hello' } }, { codec })
        const app = createElement(QueryClientProvider, { client: new QueryClient() }, createElement(History))
        createRoot(document.body).render(app)`,
      shows: /hello/
    },
    'docs/more/encryption.md:125': { shows: /\["hello",/ },
    'docs/more/resume.md:91': {
      prepend: `const resume = createResume({ archive, store, node }, { contentTopics, name: 'chat' })
        await resume.run()`,
      append: "show('close', Math.abs(getCorrectedTime() - Date.now()) < 11_000, error)",
      shows: /"close",true,null/
    },
    'docs/publishing.md:58': { append: 'show(stored)', shows: /true/ },
    'docs/publishing.md:97': RESULT_IS_PUBLISHED,
    'docs/reference/limits.md:63': RESULT_IS_PUBLISHED,
    'docs/troubleshooting.md:10': { shows: /published[^]*recentDurationMs/ },
    'docs/your-data.md:6': { shows: /earlier[^]*hello/ },
    'docs/your-data.md:71': { shows: /Ada[^]*hello/ },
    'docs/your-data.md:89': {
      append: "show((await codec.encode({ nick: 'Ada', text: '' })).payload.length)",
      shows: /7/
    },
    'docs/your-data.md:206': {
      append: `const contentTopic = '/team-chat/1/objects/proto'
        await lightPush.push({ contentTopic, data: { text: 'hello' } }, { codec })
        const [{ data }] = await store.last({ contentTopics: [contentTopic] }, 1, { codec })
        show(data, data.constructor === Object)`,
      shows: /\{"text":"hello"\},true/
    },
    'sdk/README.md:274': PUBLISHES
  }
}

/** These are only compiled. The first needs the crate, and the others call what another sample runs. */
const NOT_RUN = [
  'rln.md:15',
  'bots.md:45',
  'channel.md:88',
  'channel.md:184',
  'encryption.md:6',
  'operating.md:69',
  'operating.md:86',
  'publishing.md:47',
  'shared-state.md:5',
  'storage.md:5',
  'storage.md:58'
].map((name) => `docs/${name} of 3108709`)
NOT_RUN.push('docs/bots.md:57 of 182939a', 'docs/connections.md:106 of 182939a') // They are parts of programs.
NOT_RUN.push(
  ...['access.md:58', 'encryption.md:112', 'files.md:32', 'storage.md:32'].map(
    (name) => `docs/${name} of 1adc5c5`
  )
)
// These are parts of programs, set-up files for tools that test:reach uses, or have placeholders.
NOT_RUN.push(
  ...[
    'channel.md:108',
    'channel.md:151',
    'connections.md:45',
    'encryption.md:82',
    'from-waku-sdk.md:18',
    'outbox.md:54',
    'platforms.md:21',
    'resume.md:49',
    'which-node.md:95'
  ].map((name) => `docs/${name} of abe9f3f`)
)
// These need a framework, a command line or a public network.
NOT_RUN.push(
  ...['channel.md:128', 'history.md:66', 'operating.md:116', 'which-node.md:63'].map(
    (name) => `docs/${name} of 7602a70`
  )
)
// These need a framework, a command line, the crate or a preset that pages lack, are set-up files, or have placeholders.
NOT_RUN.push(
  'rln/README.md:15 of 65bfeb9',
  ...[
    'channel.md:380',
    'operating.md:155',
    'platforms.md:42',
    'platforms.md:105',
    'which-node.md:225',
    'which-node.md:248'
  ].map((name) => `docs/${name} of 65bfeb9`)
)
// These are part of an app, or need a bridge or a proxy.
NOT_RUN.push(
  ...['feed.md:156', 'more/hiding.md:28', 'more/hiding.md:52'].map(
    (name) => `docs/${name} of 9e9cf52`
  )
)
// These differ from a sample of an earlier release only in comments, types or addresses.
NOT_RUN.push(
  ...[
    'README.md:22',
    'docs/channels/bots.md:6',
    'docs/channels/bots.md:84',
    'docs/channels/related.md:21',
    'docs/channels/shared-state.md:9',
    'docs/channels/storage.md:6',
    'docs/connections.md:11',
    'docs/connections.md:59',
    'docs/connections.md:140',
    'docs/history.md:8',
    'docs/more/encryption.md:9',
    'docs/more/files.md:7',
    'docs/more/live-messages.md:7',
    'docs/more/outbox.md:9',
    'docs/more/public-networks.md:36',
    'docs/more/resume.md:10',
    'docs/more/sync.md:14',
    'docs/more/testing.md:12',
    'docs/more/testing.md:96',
    'docs/troubleshooting.md:10',
    'docs/your-data.md:6',
    'rln/README.md:17',
    'sdk/README.md:27',
    'sdk/README.md:223',
    'sdk/README.md:275',
    'service-node/README.md:52'
  ].map((name) => `${name} of 9e9cf52`)
)
// These need a bridge.
NOT_RUN.push('docs/more/hiding.md:31 of 6c8cf86', 'docs/more/hiding.md:43 of 6c8cf86')
NOT_RUN.push('rln/README.md:42 of e928a95') // It needs the crate.

/** Applies the alias that the guide asks for. The import of `node:` makes the sample run in Node.js: pages lack a preset that the package imports. */
function withSdk(code: string): string {
  const sdk = /^(import .* from) '(@waku\/sdk|waku-light-sdk)'/
  return code.replace(sdk, "import 'node:process'\n$1 'waku-light-sdk'")
}

/** Unlike esbuild, TypeScript keeps the single quotes by which `itRuns` finds the addresses to replace. */
function withoutJsx(code: string): string {
  const compilerOptions = { jsx: ts.JsxEmit.ReactJSX, target: ts.ScriptTarget.ESNext }
  return ts.transpileModule(code, { compilerOptions }).outputText
}

function readRelease(release: string): Sample[] {
  const text = readFileSync(`test/releases/${release}/samples.md`, 'utf8')
  const samples = [...text.matchAll(/^## (.+)\n\n```([jt]s|tsx)\n([^]*?)^```/gm)].flatMap(
    ([, name = '', type, code = '']) => {
      const expectation = RELEASES[release]?.[name]
      if (type !== 'tsx') return { name, code: withSdk(code), ...expectation }
      // A component runs only if it is listed, with code that renders it.
      return expectation === undefined ? [] : { name, code: withoutJsx(code), ...expectation }
    }
  )
  const examples = `test/releases/${release}/examples`
  return [...samples, ...(existsSync(examples) ? readExamples(examples) : [])]
    .map((sample) => ({ ...sample, name: `${sample.name} of ${release}` }))
    .filter(({ name }) => !NOT_RUN.includes(name))
}

// A program that is still in today's manual runs in test/samples. It starts to run here when the manual changes.
describe('programs written against a release [slow]', () => {
  const today = readGuides()
  const all = withoutRepeats([...today, ...Object.keys(RELEASES).flatMap(readRelease)])
  itRuns(all.filter((sample) => !today.includes(sample)))
})
