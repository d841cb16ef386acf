import { LightPushClient } from 'waku-light/light-push'
import { createLightNode } from 'waku-light/node'
import { StoreClient } from 'waku-light/store'

/** Publishes a message and reads it back from the store. */
export async function run(serviceNode, name) {
  const contentTopic = `/reach/1/${name}/proto`
  const node = await createLightNode({ serviceNodes: [serviceNode] })
  const store = new StoreClient(node)
  const lightPush = new LightPushClient(node, { store })
  const payload = new TextEncoder().encode(name)
  await lightPush.push({ contentTopic, payload }, { confirm: 'stored' })
  const texts = []
  for await (const message of store.query({ contentTopics: [contentTopic] })) {
    texts.push(new TextDecoder().decode(message.payload))
  }
  await node.close()
  return texts.join()
}
