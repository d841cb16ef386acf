import { createLightNode, Protocols } from '@waku/sdk'

/** The same as app.js, with @waku/sdk. */
export async function run(serviceNode, name) {
  const contentTopic = `/reach/1/${name}/proto`
  const node = await createLightNode({
    networkConfig: { clusterId: 66, numShardsInCluster: 8 },
    defaultBootstrap: false
  })
  await node.dial(serviceNode)
  await node.waitForPeers([Protocols.LightPush, Protocols.Store])
  const payload = new TextEncoder().encode(name)
  await node.lightPush.send(node.createEncoder({ contentTopic }), { payload })
  const texts = []
  while (texts.length === 0) {
    await node.store.queryWithOrderedCallback([node.createDecoder({ contentTopic })], (message) => {
      texts.push(new TextDecoder().decode(message.payload))
    })
  }
  await node.stop()
  return texts.join()
}
