import { createApp, h, reactive, ref, shallowRef, watchPostEffect } from 'vue'
import { LightPushClient, StoreClient } from 'waku-light'
import { createIndexedDbArchive } from 'waku-light/archive'
import { json, openChannel } from 'waku-light/channel'
import { FilterClient } from 'waku-light/filter'
import { createLightNode } from 'waku-light/node'
import { createOutbox, indexedDbStorage } from 'waku-light/outbox'
import { createResume } from 'waku-light/resume'
import { createSync } from 'waku-light/sync'

/** Sends a message with a channel in Vue's state, and returns what the component shows once it is stored. */
globalThis.run = async (serviceNode, name) => {
  const connect = () => createLightNode(reactive({ serviceNodes: [serviceNode] }))
  await useParts(connect, `/reach/1/${name}/proto`)
  const options = reactive({ codec: json(), storage: name, connect })
  const chat = ref(await openChannel(`/reach/1/${name}/json`, options))
  const messages = shallowRef(chat.value.messages)
  chat.value.onChange(() => (messages.value = chat.value.messages))
  createApp(() => messages.value.map(({ data }) => h('p', data.name))).mount(document.body)
  await chat.value.send(reactive({ name }))
  await new Promise((resolve) =>
    watchPostEffect(() => messages.value[0]?.status === 'stored' && resolve())
  )
  await chat.value.close()
  return document.body.innerText
}

/** Keeps every other public object in Vue's state, and calls it. */
async function useParts(connect, contentTopic) {
  const state = reactive({
    node: await connect(),
    archive: await createIndexedDbArchive('parts'),
    storage: indexedDbStorage('parts-outbox'),
    criteria: { contentTopics: [contentTopic] },
    message: { contentTopic, payload: Uint8Array.of(1) }
  })
  const { node, archive, storage, criteria, message } = state
  state.lightPush = new LightPushClient(node)
  state.store = new StoreClient(node)
  state.filter = new FilterClient(node)
  const { lightPush, store, filter } = state
  state.subscription = await filter.subscribe(criteria, () => {})
  state.outbox = await createOutbox({ lightPush, store, node, storage })
  state.resume = createResume({ archive, store, node }, criteria)
  state.sync = await createSync({ node, archive, store }, { contentTopics: 'all' })
  await lightPush.push(message)
  await state.outbox.enqueue(message)
  await archive.putMany(reactive(await store.last(criteria, 1)))
  await state.resume.run()
  for (const part of [state.sync, state.outbox, state.subscription, archive, node])
    await part.close()
}
