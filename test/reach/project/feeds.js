// Runs the components of docs/feed.md, which main.ts writes into this folder.
import { mount, unmount } from 'svelte'
import { createApp } from 'vue'
import { createFeed, LightPushClient, StoreClient, text } from 'waku-light'
import { createLightNode } from 'waku-light/node'
import { createPoster } from 'waku-light/post'
import SvelteFeed from './Feed.svelte'
import VueFeed from './Feed.vue'

globalThis.runInVue = (serviceNode, name) =>
  useFeed(serviceNode, name, (props) => {
    const app = createApp(VueFeed, props)
    app.mount(document.body)
    return () => app.unmount()
  })

globalThis.runInSvelte = (serviceNode, name) =>
  useFeed(serviceNode, name, (props) => {
    const app = mount(SvelteFeed, { target: document.body, props })
    return () => unmount(app)
  })

/** Pages back, discards a failed post, retries another one, and unmounts. Returns the text of that post. */
async function useFeed(serviceNode, name, show) {
  const node = await createLightNode({ serviceNodes: [serviceNode] })
  const [contentTopic, codec] = [`/reach/1/${name}/plain`, text()]
  const store = new StoreClient(node)
  const lightPush = new LightPushClient(node, { store })
  const say = (data) => lightPush.push({ contentTopic, data }, { codec, confirm: 'stored' })
  for (const data of ['a', 'b', 'c']) await say(data)

  let isBroken = true
  const encode = (data) => codec.encode(isBroken ? undefined : data)
  const options = { codec: { ...codec, encode }, pageSize: 1 }
  const feed = createFeed(store, { contentTopics: [contentTopic] }, options)
  const hide = show({ feed, poster: createPoster(feed, { storage: name, account: null }) })
  await shows('c')
  document.querySelector('button').click()
  await shows('b,c')
  await post('never')
  await shows('b,c,never (failed) Retry Discard')
  click('Discard')
  await post(name)
  await shows(`b,c,${name} (failed) Retry Discard`)
  isBroken = false
  click('Retry')
  await new Promise(queueMicrotask)
  await shows(`b,c,${name} (sending)`)
  const shown = await shows(`b,c,${name}`)
  await hide()
  await feed.loadOlder() // It does nothing without a subscriber.
  await node.close()
  return feed.getState().hasOlder ? shown.at(-1) : 'the component is still subscribed'
}

async function post(value) {
  const input = Object.assign(document.querySelector('input'), { value })
  input.dispatchEvent(new Event('input', { bubbles: true }))
  input.form.requestSubmit()
  await new Promise(queueMicrotask)
}

function click(label) {
  const buttons = [...document.querySelectorAll('button')]
  buttons.find(({ textContent }) => textContent === label).click()
}

async function shows(expected) {
  const toWords = ({ textContent }) => textContent.match(/[^\sA-Z]+|[A-Z][a-z]+/g).join(' ')
  const read = () => [...document.querySelectorAll('p')].map(toWords)
  for (let polls = 0; read().join() !== expected; polls++) {
    if (polls === 3_000) throw new Error(`the page shows '${read()}' instead of '${expected}'`)
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
  return read()
}
