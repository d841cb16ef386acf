// Runs in the pages of a long conversation.
import { type Channel, openChannel, text } from 'waku-light/channel'
import { createLightNode } from 'waku-light/node'

export interface PageInit {
  readonly topic: string
  readonly storage: string
  readonly serviceNodes: readonly string[]
  readonly network: { readonly clusterId: number; readonly shards: readonly number[] }
}

/** A message as a page shows it. */
export interface ShownMessage {
  readonly id: string
  readonly data: string
  readonly status: string | undefined
  readonly reason: string | undefined
}

/** Reports the messages whose status has changed to the test. */
declare const report: (shown: readonly ShownMessage[]) => Promise<void>

let channel: Channel<string>

export async function open({ topic, storage, serviceNodes, network }: PageInit): Promise<void> {
  const resume = { intervalMs: 2_000, pollIntervalMs: 1_000 }
  channel = await openChannel(topic, {
    codec: text(),
    storage,
    connect: () => createLightNode({ network, serviceNodes, minRedialMs: 100, maxRedialMs: 2_000 }),
    platform: { resume }
  })
  const reported = new Map<string, string | undefined>()
  const reportChanges = (): void => {
    const changed = list().filter(({ id, status }) => status !== reported.get(id))
    for (const { id, status } of changed) {
      reported.set(id, status)
    }
    if (changed.length > 0) {
      report(changed).catch(() => {}) // The page is being left.
    }
  }
  channel.onChange(reportChanges)
  reportChanges()
}

export async function send(data: string): Promise<string> {
  return await channel.send(data)
}

export function list(): ShownMessage[] {
  return channel.messages.map(({ id, data, status, reason }) => ({ id, data, status, reason }))
}

export function countUnsent(): number {
  return channel.messages.filter(({ status }) => status === 'sending').length
}

/** Scrolls back to the first message. Returns undefined if that is not possible now. */
export async function listAll(): Promise<ShownMessage[] | undefined> {
  for (;;) {
    const result = await channel.loadOlder(200)
    if (result !== 'more') {
      return result === 'end' ? list() : undefined
    }
  }
}

export function status(): string {
  const { connection, gaps, clockSkewMs, error } = channel.status
  return JSON.stringify({ connection, gaps, clockSkewMs, error: error?.message })
}
