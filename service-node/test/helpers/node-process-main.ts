// The program behind node-process.ts. It closes its node when its parent disconnects, and must then end by itself.
import { once } from 'node:events'
import { createServiceNode } from 'waku-light-service-node'

const [kind, json] = process.argv.slice(2)
const options = JSON.parse(json!)
const disconnected = once(process, 'disconnect')
if (kind === 'model') {
  const { ReferenceNode } = await import('../reference-node/reference-node.ts')
  const limits = { pushesPerSecond: Infinity }
  const { clusterId } = options
  const node = await ReferenceNode.start({ clusterId, shards: [0], limits, needsRelayPeer: true })
  process.send!(node.address)
  await disconnected
  await node.stop()
} else {
  const node = await createServiceNode(options)
  process.send!(node.multiaddrs[0])
  await disconnected
  await node.close()
}
