import { setTimeout as sleep } from 'node:timers/promises'
import type { ServiceNodeOptions } from 'waku-light-service-node'
import { waitFor } from '../../../test/helpers/wait-for.ts'
import { startFaultyLink } from './faulty-link.ts'
import { askFilter, takePushes } from './filter.ts'
import { encodeMessage } from './messages.ts'
import { type NodeKind, startNodeProcess } from './node-process.ts'
import { push } from './push.ts'
import type { Resources } from './resources.ts'

export interface Plan {
  readonly dialer: NodeKind
  readonly listener: NodeKind
  /** In an outage, nothing passes. A dead link loses its connection, and both sides get a reset at the end; a new connection works. */
  readonly fault: 'outage' | 'dead link' | 'stall of the dialer' | 'stall of the listener'
  readonly seconds: number
  /** When an outage is over for the connection that was open, in seconds from its start. TCP pauses between its attempts. */
  readonly backAfter?: number
  /** How long the nodes relay before the fault, in seconds. */
  readonly startsAfter?: number
  /** For both nodes. */
  readonly options?: ServiceNodeOptions
}

/** The pushes go on for this long after the fault, while the nodes tidy up their connections. */
const AFTERMATH_MS = 20_000

/** Lets a fault happen between two nodes, while each gets one push a second. Returns what became of the pushes at each node. */
export async function runOutage(resources: Resources, plan: Plan) {
  const { fault, seconds, backAfter = seconds, startsAfter = 3, options } = plan
  const listener = await startSide(resources, plan.listener, options)
  const link = await startFaultyLink(Number(listener.address.split('/')[4]), {
    kind: fault === 'outage' ? 'stalls' : 'dies',
    ms: backAfter * 1000,
    outageMs: fault === 'outage' ? seconds * 1000 : 0
  })
  resources.add(link.close)
  const dialer = await startSide(resources, plan.dialer, { ...options, peers: [link.url] })
  const directions = [
    [dialer, listener],
    [listener, dialer]
  ] as const

  async function waitForRelay(): Promise<void> {
    for (const [from, to] of directions) {
      const text = `probe ${performance.now()}`
      await waitFor('the relay', async () => {
        await from.say(text)
        await sleep(500)
        return to.heard.includes(text)
      })
    }
  }

  async function pushFor(ms: number, sides: (typeof dialer)[]): Promise<void> {
    for (const endMs = performance.now() + ms; performance.now() < endMs - 500;) {
      await Promise.all([...sides.map((side) => side.sayNext()), sleep(1000)])
    }
  }

  await waitForRelay()
  await sleep(startsAfter * 1000)
  if (fault.startsWith('stall')) {
    const [stalled, running] = directions[fault === 'stall of the dialer' ? 0 : 1]
    stalled.child.kill('SIGSTOP')
    await pushFor(seconds * 1000, [running])
    stalled.child.kill('SIGCONT')
  } else {
    link.start()
    await pushFor(backAfter * 1000, [dialer, listener])
    if (fault === 'dead link') {
      link.endFirst()
    }
  }
  await pushFor(AFTERMATH_MS, [dialer, listener])
  await waitForRelay()
  return directions.map(([{ kind, published, refused }, { heard }]) => ({
    kind,
    published,
    refused,
    /** Returns those of some messages that the subscriber at the other node has not got. */
    missing: (texts: string[]) => texts.filter((text) => !heard.includes(text)),
    repeated: () => published.filter((text) => heard.indexOf(text) !== heard.lastIndexOf(text))
  }))
}

/** Starts a node with a client that pushes and subscribes. */
async function startSide(resources: Resources, kind: NodeKind, options?: ServiceNodeOptions) {
  const { address, child } = await startNodeProcess(resources, kind, options)
  const client = await resources.client()
  const { texts: heard } = await takePushes(client)
  await askFilter(client, address)
  const published: string[] = []
  const refused: string[] = []
  const say = (text: string) =>
    push(client, address, encodeMessage({ payload: new TextEncoder().encode(text) }))
  async function sayNext(): Promise<void> {
    const text = `${published.length + refused.length} of ${child.pid}`
    const list = (await say(text)).statusCode === 200 ? published : refused
    list.push(text)
  }
  return { kind, address, child, heard, published, refused, say, sayNext }
}
