// Runs a peer that behaves like the reference node in a separate process. Sends its address to its
// parent process.
import { NO_LIMITS } from '../../service-node/test/reference-node/limits.ts'
import { ReferenceNode } from '../../service-node/test/reference-node/reference-node.ts'

const node = await ReferenceNode.start({
  release: '0.38',
  limits: NO_LIMITS,
  clusterId: 66,
  shards: [0, 1, 2, 3, 4, 5, 6, 7],
  host: process.env.HOST
})
process.on('disconnect', () => process.exit())
process.send?.(node.address)
