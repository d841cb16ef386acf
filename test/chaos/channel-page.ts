// Runs in the pages of a long conversation.
import { type Channel, openChannel, text } from 'waku-light/channel'
import { hasErrorCode } from 'waku-light/errors'
import type { LightNode } from 'waku-light/node'
import { HOSTS, type HostName } from '../helpers/hosts.ts'

export interface PageInit {
  readonly topics: readonly string[]
  /** False: compares with the stores at the default intervals. */
  readonly comparesOften: boolean
  /** @default 'libp2p' */
  readonly host?: HostName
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

const TICK_MS = 100
const HIDDEN_TICK_MS = 1_000
/** How long a message may take while its channel admits that something is wrong: longer than until the next comparison. */
const MAX_WAIT_MS = 90_000

let channels: Channel<string>[] = []
let node: LightNode | undefined
let isFull = false

// Chromium caches the free space, so a real quota cannot be switched on and off.
for (const name of ['put', 'add'] as const) {
  const write = IDBObjectStore.prototype[name]
  IDBObjectStore.prototype[name] = function (...args) {
    if (isFull) {
      throw new DOMException('the quota is used up', 'QuotaExceededError')
    }
    return write.apply(this, args)
  }
}

export function setFull(value: boolean): void {
  isFull = value
}

export async function open({
  topics,
  storage,
  serviceNodes,
  network,
  comparesOften,
  host = 'libp2p'
}: PageInit): Promise<void> {
  const resume = comparesOften ? { intervalMs: 2_000, pollIntervalMs: 1_000 } : {}
  const connect = async (): Promise<LightNode> => {
    node = await HOSTS[host]({ network, serviceNodes, minRedialMs: 100, maxRedialMs: 2_000 })
    return node
  }
  channels = await Promise.all(
    topics.map((topic) =>
      openChannel(topic, { codec: text(), storage, connect, platform: { resume } })
    )
  )
  channels.forEach(watch)
}

function watch(channel: Channel<string>): void {
  const reported = new Map<string, string | undefined>()
  const reportChanges = (): void => {
    const changed = list(channel).filter(({ id, status }) => status !== reported.get(id))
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

/** Each text starts with the index of its channel. */
function channelOf(data: string): Channel<string> {
  return channels[Number.parseInt(data, 10)] as Channel<string>
}

/** Resolves with false if the storage is full. */
export async function send(data: string): Promise<boolean> {
  try {
    await channelOf(data).send(data)
    return true
  } catch (error) {
    if (hasErrorCode(error, 'ERR_STORAGE_FULL')) {
      return false
    }
    throw error
  }
}

function list({ messages }: Channel<string>): ShownMessage[] {
  return messages.map(({ id, data, status, reason }) => ({ id, data, status, reason }))
}

export function countUnsent(): number {
  return channels.flatMap(list).filter(({ status }) => status === 'sending').length
}

/** Scrolls back to the first message of each channel. Returns undefined if that is not possible now. */
export async function listAll(): Promise<ShownMessage[] | undefined> {
  const scroll = async (channel: Channel<string>): Promise<boolean> => {
    const result = await channel.loadOlder(200)
    return result === 'more' ? await scroll(channel) : result === 'end'
  }
  return (await Promise.all(channels.map(scroll))).every(Boolean)
    ? channels.flatMap(list)
    : undefined
}

/** True in the tab that leads. */
export function isConnected(): boolean {
  return (node?.connectedPeers.length ?? 0) > 0
}

export function isHealthy(some = channels): boolean {
  return some.every(({ status }) => status.connection === 'live' && status.error === undefined)
}

/** Waits for a message, and says what was wrong. Counts timer ticks, so that time in which a busy machine does not run the page is left out. */
export async function expectShown(data: string, limitMs: number): Promise<string | undefined> {
  const channel = channelOf(data)
  let healthyMs = 0
  let waitedMs = 0
  const isShown = (): boolean => channel.messages.some((message) => message.data === data)
  const changes: string[] = []
  while (!isShown() && waitedMs < MAX_WAIT_MS) {
    const state = `${channel.status.error?.message ?? channel.status.connection}${isConnected() ? ' as leader' : ''} (${document.visibilityState})`
    if (!changes.at(-1)?.endsWith(state)) {
      changes.push(`${Math.round(waitedMs)} ms: ${state}`)
    }
    const before = performance.now()
    await new Promise((resolve) => setTimeout(resolve, TICK_MS))
    const tickMs = Math.min(performance.now() - before, document.hidden ? HIDDEN_TICK_MS : TICK_MS)
    waitedMs += tickMs
    healthyMs += isHealthy([channel]) ? tickMs : 0
  }
  changes.push(`${Math.round(waitedMs)} ms: ${isShown() ? 'shown' : 'not shown'}`)
  return isShown() && healthyMs <= limitMs ? undefined : changes.join(', ')
}

/** The different statuses of the channels. */
export function status(): string {
  const all = channels.map(({ status: { connection, gaps, clockSkewMs, error } }) =>
    JSON.stringify({ connection, gaps: gaps.length, clockSkewMs, error: error?.message })
  )
  return [...new Set(all)].join()
}
