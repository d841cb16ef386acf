import { LightPushClient } from 'waku-light/light-push'
import { StoreClient } from 'waku-light/store'

/** Noise changes its cipher for frames of 1,200 bytes, and splits what exceeds 64 kB. */
const SIZES = [1, 1_100, 1_300, 100_000, 2_000, 3, 100_000]

/** Publishes small and large messages, and reads them back in three pages. Throws if one differs. */
export async function transfer(createLightNode, serviceNode, name) {
  const contentTopic = `/reach/1/${name}-transfer/proto`
  const payloads = SIZES.map((length) =>
    Uint8Array.from({ length }, (_, at) => (at + length) % 251)
  )
  const node = await createLightNode({ serviceNodes: [serviceNode] })
  try {
    const store = new StoreClient(node)
    const lightPush = new LightPushClient(node, { store })
    for (const payload of payloads) {
      const confirm = payload === payloads.at(-1) ? 'stored' : undefined
      const { status } = await lightPush.push({ contentTopic, payload }, { confirm })
      if (status !== 'published') {
        throw new Error(`${name}: a push of ${payload.length} bytes is ${status}`)
      }
    }
    // A newer peer store of libp2p keeps Deno from exiting once a connection has ended.
    await Promise.all(node.streamHost.getConnections().map((connection) => connection.close()))
    const pages = []
    for await (const page of store.queryPages(
      { contentTopics: [contentTopic] },
      { pageLimit: 3 }
    )) {
      pages.push(page.messages.map(({ payload }) => payload))
    }
    if (pages.length < 3 || pages.flat().join(' ') !== payloads.join(' ')) {
      const sizes = pages.map((page) => page.map(({ length }) => length))
      throw new Error(`${name}: the history differs, and has the sizes ${JSON.stringify(sizes)}`)
    }
  } finally {
    await node.close()
  }
}
