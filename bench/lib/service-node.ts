// Runs a service node for the benchmarks in a separate process: `service-node.ts [DATABASE_FILE]`.
// Sends its address to its parent process. Run it without a TypeScript loader, so that it uses the built node.
import { createServiceNode } from 'waku-light-service-node'

const NO_LIMIT = { count: Infinity, periodMs: 1_000 }
const UNLIMITED = { perService: NO_LIMIT, perAddress: NO_LIMIT }

const node = await createServiceNode({
  clusterId: 66,
  shardCount: 8,
  standalone: true,
  database: process.argv[2] || undefined,
  open: true,
  listen: [`/ip4/${process.env.HOST ?? '127.0.0.1'}/tcp/0/ws`],
  rateLimits: { lightPush: UNLIMITED, store: UNLIMITED }
})
process.on('disconnect', () => process.exit())
process.send?.(node.multiaddrs[0])
