// Runs a service node for the benchmarks in a separate process: `service-node.ts [DATABASE_FILE]`.
// Sends its address to its parent process. Run it without a TypeScript loader, so that it uses the built node.
import { createServiceNode } from 'waku-light-service-node'

const node = await createServiceNode({
  clusterId: 66,
  shardCount: 8,
  standalone: true,
  database: process.argv[2] || undefined,
  listen: [`/ip4/${process.env.HOST ?? '127.0.0.1'}/tcp/0/ws`],
  rateLimits: {
    lightPush: { perService: { count: 1_000_000, periodMs: 1_000 } },
    store: { perService: { count: 1_000_000, periodMs: 1_000 } }
  }
})
process.on('disconnect', () => process.exit())
process.send?.(node.multiaddrs[0])
