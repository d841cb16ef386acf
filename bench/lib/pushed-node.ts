// Service nodes that run the built command, and a client that measures how long its pushes to them take.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { CLI } from '../../service-node/test/helpers/cli.ts'
import { CLUSTER, encodeMessage } from '../../service-node/test/helpers/messages.ts'
import { push } from '../../service-node/test/helpers/push.ts'
import type { Resources } from '../../service-node/test/helpers/resources.ts'

const PUSH_INTERVAL_MS = 50

type Node = Awaited<ReturnType<typeof startNode>>

/** Returns how long each push took at each node, and how many failed. */
export async function pushUntil(
  resources: Resources,
  nodes: readonly Node[],
  isDone: () => Promise<boolean>
): Promise<{ delays: number[][]; failed: number }> {
  let [isRunning, failed] = [true, 0]
  const pushing = nodes.map(async ({ address }) => {
    const client = await resources.client()
    const delays: number[] = []
    for (; isRunning; await sleep(PUSH_INTERVAL_MS)) {
      const startMs = performance.now()
      const { statusCode } = await push(client, address, encodeMessage())
      delays.push(performance.now() - startMs)
      failed += Number(statusCode !== 200)
    }
    return delays.slice(1) // The first one also connects.
  })
  while (!(await isDone())) {
    await sleep(1000)
  }
  isRunning = false
  return { delays: await Promise.all(pushing), failed }
}

export async function startNode(
  resources: Resources,
  database: string,
  ...flags: string[]
): Promise<{ address: string; adminUrl: string; stop(): Promise<unknown> }> {
  const usual = `--cluster-id ${CLUSTER} --standalone --admin-port 0`.split(' ')
  const child = spawn(process.execPath, [
    '--no-warnings',
    CLI,
    ...usual,
    '--database',
    database,
    ...flags
  ])
  resources.add(() => child.kill())
  const { promise, resolve, reject } = Promise.withResolvers<{
    multiaddrs: [string]
    adminUrl: string
  }>()
  createInterface(child.stderr).on('line', (line) => {
    if (line.includes('node started')) {
      resolve(JSON.parse(line) as Awaited<typeof promise>)
    }
  })
  const exited = once(child, 'exit').then(() => reject(new Error('the node did not start')))
  const { multiaddrs, adminUrl } = await promise
  const stop = (): Promise<unknown> => {
    child.kill()
    return exited
  }
  return { address: multiaddrs[0], adminUrl, stop }
}

/** Formats a percentile of the delays during some work, with its ratio to that of an idle node. */
export function formatDelay(
  busy: readonly number[],
  idle: readonly number[],
  share: number
): string {
  const [during, usual] = [percentile(busy, share), percentile(idle, share)]
  return `${during.toFixed(1)} (${(during / usual).toFixed(1)}×)`
}

function percentile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length * share)] ?? 0
}
