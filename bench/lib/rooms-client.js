// The page of rooms.bench.ts. It is also bundled with the last release.
import { createElement } from 'react'
import { createRoot } from 'react-dom/client'
import { createFeed, LightPushClient, StoreClient, text } from 'waku-light'
import { createLightNode } from 'waku-light/node'
import { useFeed, usePost } from 'waku-light/react'

const codec = text()
let node, store, criteria, total, older, state, post, onState

function setState(next) {
  state = next
  onState?.()
}

async function until(isReached) {
  while (!state || !isReached(state.messages)) {
    await new Promise((resolve) => (onState = resolve))
  }
}

function expectCount(count, wanted) {
  if (count !== Math.min(total, wanted)) throw new Error(`read ${count} of ${wanted} messages`)
}

async function readPage(before) {
  const page = await store.page(criteria, { codec, size: 20, before })
  expectCount(page.messages.length, 20)
  older = page.older
}

function Room() {
  const feed = useFeed(node, criteria, { codec })
  post = usePost(feed, { storage: 'bench', account: null }).post
  setState(feed)
  return feed.messages.map(({ id, data }) => createElement('p', { key: id }, data))
}

function push(data) {
  return new LightPushClient(node).push(
    { contentTopic: criteria.contentTopics[0], data },
    { codec }
  )
}

/** Each task ends when the app has its result. */
const TASKS = {
  newest: () => readPage(),
  async older() {
    for (let count = 0; count < 10; count++) await readPage(older)
  },
  async query() {
    let count = 0
    for await (const _ of store.query(criteria, { codec })) if (++count === 1_000) break
    expectCount(count, 1_000)
  },
  async createFeed() {
    const feed = createFeed(store, criteria, { codec })
    feed.subscribe((next) => setState({ ...next, loadOlder: feed.loadOlder }))
    post = push
    await until(({ length }) => length >= Math.min(total, 20))
  },
  async useFeed() {
    createRoot(document.body).render(createElement(Room))
    await until(({ length }) => length >= Math.min(total, 20))
  },
  async loadOlder() {
    for (let count = 0; count < 5; count++) {
      const wanted = state.messages.length + 20
      state.loadOlder()
      await until(({ length }) => length >= wanted)
    }
  },
  async post() {
    const data = crypto.randomUUID().padEnd(200, 'x')
    post(data)
    await until((messages) => messages.at(-1)?.data === data)
  }
}

/** Runs a task, and returns its time in milliseconds. The first task of a page includes connecting. */
export async function run(task, room) {
  const startMs = performance.now()
  node ??= await createLightNode({ serviceNodes: room.serviceNodes, network: room.network })
  store ??= new StoreClient(node)
  criteria ??= { contentTopics: [room.topic] }
  total = room.count
  await TASKS[task]()
  return performance.now() - startMs
}
