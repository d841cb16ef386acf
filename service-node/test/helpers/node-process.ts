import { fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { ServiceNodeOptions } from 'waku-light-service-node'
import { ROOT } from './cli.ts'
import { CLUSTER } from './messages.ts'
import type { Resources } from './resources.ts'

/** `model` is our model of logos-delivery. */
export type NodeKind = 'this version' | 'model'

/** Starts a node in a process of its own, which a test can stall. */
export async function startNodeProcess(
  resources: Resources,
  kind: NodeKind,
  given: ServiceNodeOptions = {}
) {
  const options = { clusterId: CLUSTER, listen: ['/ip4/127.0.0.1/tcp/0/ws'], ...given }
  const child = fork(
    new URL('node-process-main.ts', import.meta.url),
    [kind, JSON.stringify(options)],
    {
      execArgv: [
        '--no-warnings',
        `--import=${pathToFileURL(join(ROOT, 'scripts/use-sources.js')).href}`
      ]
    }
  )
  resources.add(() => child.kill('SIGKILL'))
  const exited = once(child, 'exit')
  const [address] = await Promise.race([once(child, 'message'), exited])
  if (typeof address !== 'string') {
    throw new Error(`the node (${kind}) has ended with ${address}`)
  }
  return { address, child, exited }
}
