import { type Archive, type Coverage, createMemoryArchive } from 'waku-light/archive'
import { toHex } from 'waku-light/message'
import { createResume, type Resume } from 'waku-light/resume'
import type { StoredMessage } from 'waku-light/store'
import { Random } from '../../fuzz/random.ts'
import { FakeClock } from '../../helpers/fake-clock.ts'
import { scriptFilter, scriptStore } from '../../helpers/scripted-clients.ts'
import { Nodes } from './simulated-nodes.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const DAY = 24 * HOUR
const START_MS = 1_700_000_000_000
const TOPIC = '/app/1/chat/proto'
/** How long the last tab is online without faults. Then the archive has to be complete. */
const LAST_ONLINE_MS = 2 * HOUR
/** A message that reached a node this long before the end has to be in the archive: 65 minutes, and 30 between two comparisons. */
const DETECTION_MS = 97 * MINUTE
/** Clocks of senders are off by up to 10 s, and a push takes up to 2 s. */
const MAX_SKEW_ERROR_MS = 13_000

type Ranges = Coverage['compared']

/** A tab that can crash before and after each access to the archive, and can be frozen. */
class Tab {
  readonly resume: Resume
  onPush: ((message: StoredMessage) => void) | undefined
  #frozenUntilMs = 0
  #freeze: { afterSteps: number; readonly ms: number; readonly onFreeze: () => void } | undefined
  readonly #stop = new AbortController()
  readonly #time: FakeClock
  #stepsLeft: number

  constructor(
    archive: Archive,
    nodes: Nodes,
    {
      crashAfter,
      hasFilter,
      clock
    }: { crashAfter: number; hasFilter: boolean; clock: () => number }
  ) {
    this.#time = nodes.time
    this.#stepsLeft = crashAfter
    const { signal } = this.#stop
    const guard = async <T>(run: () => Promise<T>): Promise<T> => {
      await this.#step()
      const result = await run()
      await this.#step()
      return result
    }
    this.resume = createResume(
      {
        archive: {
          putMany: (...args) => guard(() => archive.putMany(...args)),
          has: (...args) => guard(() => archive.has(...args)),
          getCoverage: (...args) => guard(() => archive.getCoverage(...args)),
          walkKeys: (...args) => archive.walkKeys(...args)
        },
        store: scriptStore(nodes.client(signal)),
        filter: hasFilter
          ? scriptFilter({
              subscribe: async (_criteria, listener) => {
                this.onPush = (message) => {
                  this.#thaw()
                    .then(() => listener(message))
                    .catch(() => {})
                }
                return {
                  state: { peerIds: ['0'], missingTopics: [] },
                  onStateChange: () => () => {},
                  reportStored: () => {},
                  close: async () => {}
                }
              }
            })
          : undefined,
        node: {
          servicePeers: nodes.createPeers()
        }
      },
      {
        contentTopics: [TOPIC],
        clock,
        pollIntervalMs: 30_000, // Fewer requests, and a faster simulation.
        platform: {
          monotonicNow: () => nodes.time.nowMs - START_MS,
          random: () => nodes.random.next(),
          sleep: async (ms, inner) => {
            await nodes.time.sleep(ms, inner)
            await this.#step()
          }
        }
      }
    )
  }

  follow(onEnd: (error: unknown) => void): void {
    const { signal } = this.#stop
    this.resume.follow({ signal }).catch((error: unknown) => {
      if (!signal.aborted) {
        onEnd(error)
      }
    })
  }

  crash(): void {
    this.#stop.abort(new Error('crash'))
  }

  /** Freezes the tab in the middle of what it does next. */
  freeze(afterSteps: number, ms: number, onFreeze: () => void): void {
    this.#freeze = { afterSteps, ms, onFreeze }
  }

  /** Waits while the tab is frozen. */
  async #thaw(): Promise<void> {
    if (this.#frozenUntilMs > this.#time.nowMs) {
      await this.#time.sleep(this.#frozenUntilMs - this.#time.nowMs)
    }
  }

  async #step(): Promise<void> {
    if (--this.#stepsLeft === 0) {
      this.crash()
    }
    if (this.#freeze !== undefined && --this.#freeze.afterSteps < 0) {
      this.#frozenUntilMs = this.#time.nowMs + this.#freeze.ms
      this.#freeze.onFreeze()
      this.#freeze = undefined
    }
    await this.#thaw()
    if (this.#stop.signal.aborted) {
      await new Promise(() => {})
    }
  }
}

export interface Outcome {
  readonly problems: readonly string[]
  readonly requests: number
  readonly log: readonly string[]
}

/** Plays a random history, and checks what the archive contains and claims. */
export async function simulate(seed: number): Promise<Outcome> {
  const random = new Random(seed)
  const time = new FakeClock({ startMs: START_MS })
  const nodes = new Nodes(time, random)
  const archive = createMemoryArchive()
  const problems: string[] = []
  const log: string[] = []
  const tabs: Tab[] = []
  const hasFilter = random.chance(0.8)
  /** Error of the local clock, and the worst one of the last phase. */
  let clockMs = 0
  let worstMs = 0

  const at = (ms = time.nowMs): string => `${((ms - START_MS) / MINUTE).toFixed(2)}m`
  const note = (text: string): unknown => log.push(`${at()} ${text}`)
  const problem = (text: string): unknown => problems.push(`${at()} ${text}`)
  const isIn = (ranges: Ranges, { timestamp = 0n }: StoredMessage): boolean =>
    ranges.some(({ from, to }) => from <= timestamp && timestamp < to)

  /** A message that all nodes had before a range was compared must be in the archive when the range is recorded. */
  async function checkRecord(before: Ranges, after: Ranges): Promise<void> {
    if ((after.at(-1)?.to ?? 0n) > BigInt(time.nowMs) * 1_000_000n) {
      problem('recorded a time that has not passed')
    }
    for (const { message, arrivalsMs, isBroken, sentMs } of nodes.sent) {
      const wasEverywhere = Math.max(...arrivalsMs) < time.nowMs - MINUTE
      if (!isBroken && wasEverywhere && isIn(after, message) && !isIn(before, message)) {
        const [isStored] = await archive.has([message.messageHash])
        if (!isStored) {
          problem(`recorded a range without the message of ${at(sentMs)}`)
        }
      }
    }
  }

  const { putMany } = archive
  const name = JSON.stringify([null, TOPIC])
  const watched: Archive = {
    ...archive,
    async putMany(messages, options) {
      const before = (await archive.getCoverage(name))?.compared ?? []
      const added = await putMany(messages, options)
      const coverage = await archive.getCoverage(name)
      if (coverage !== undefined && coverage.compared !== before) {
        note(`${added.length} new, ${describe(coverage)}`)
        await checkRecord(before, coverage.compared)
      }
      return added
    }
  }
  const deliveries = new Set<string>()
  archive.onAdd((messages) => {
    for (const { messageHash } of messages) {
      const hash = toHex(messageHash)
      if (deliveries.has(hash)) {
        problem('delivered a message twice')
      }
      deliveries.add(hash)
    }
  })

  async function checkConfirmed(): Promise<void> {
    for (const { message, arrivalsMs, sentMs } of nodes.sent) {
      const [archived] = await archive.get([message.messageHash])
      if (archived?.isConfirmed && Math.min(...arrivalsMs) > time.nowMs) {
        problem(`confirmed the message of ${at(sentMs)}, which no node has`)
      }
    }
  }

  function openTab(crashAfter: number): void {
    note(`opens a tab, crash after ${crashAfter}`)
    const tab = new Tab(watched, nodes, {
      crashAfter,
      hasFilter,
      clock: () => time.nowMs + clockMs
    })
    tab.resume.onStateChange(({ clockSkewMs = clockMs }) => {
      if (Math.abs(clockSkewMs - clockMs) > MAX_SKEW_ERROR_MS) {
        problem(`the clock is wrong by ${clockMs} ms, not ${clockSkewMs} ms`)
      }
    })
    tab.follow((error) => problem(`follow ended: ${String(error)}`))
    tabs.push(tab)
  }

  function send(): void {
    const message = nodes.send(TOPIC)
    note(`sends ${message.timestamp}`)
    if (random.chance(0.8)) {
      time.after(random.int(2_000), () => tabs.forEach((tab) => tab.onPush?.(message)))
    }
  }

  function loadOlder(): void {
    note('loads older messages')
    tabs
      .at(-1)
      ?.resume.loadOlder(1 + random.int(10))
      .catch(() => {})
  }

  async function prune(): Promise<void> {
    const limits = random.chance(0.5)
      ? { before: BigInt(time.nowMs - random.int(3 * HOUR)) * 1_000_000n }
      : { maxCount: random.int(20) }
    note(`prunes ${await archive.prune(limits)} messages`)
    deliveries.clear() // Pruned messages may be fetched again.
  }

  function setClock(): void {
    const minutes = random.pick([-3 * 1_440, -120, -10, 0, 0.5, 10, 180, 3 * 1_440])
    clockMs = minutes * MINUTE
    note(`the clock is wrong by ${minutes}m`)
  }

  function freeze(): void {
    const ms = random.pick([30_000, 10 * MINUTE, 3 * HOUR])
    tabs.at(-1)?.freeze(random.int(8), ms, () => {
      note(`a tab is frozen for ${ms / MINUTE}m`)
      if (random.chance(0.5)) {
        time.after(random.int(30_000), () => {
          prune().catch(problem)
        })
      }
    })
  }

  async function play(durationMs: number, isLast: boolean): Promise<void> {
    const startMs = time.nowMs
    const events: { readonly atMs: number; readonly run: () => unknown }[] = []
    const add = (count: number, run: () => unknown): void => {
      for (let index = 0; index < count; index++) {
        events.push({ atMs: startMs + random.int(durationMs), run })
      }
    }
    add(random.int(8), send)
    if (random.chance(0.5)) {
      const burstMs = startMs + random.int(durationMs)
      for (let index = 0; index < 12; index++) {
        events.push({ atMs: burstMs + random.int(20_000), run: send })
      }
    }
    if (!isLast) {
      add(random.int(2), setClock)
      add(random.int(2), freeze)
      add(random.int(2), loadOlder)
    }
    add(random.chance(0.3) ? 1 : 0, prune)
    for (const { atMs, run } of events.sort((a, b) => a.atMs - b.atMs)) {
      if (atMs < startMs + durationMs) {
        await time.runUntil(atMs)
        await run()
      }
    }
    await time.runUntil(startMs + durationMs)
  }

  const phases = random.int(4)
  for (let phase = 0; phase < phases; phase++) {
    if (random.chance(0.3)) {
      const node = random.int(nodes.count)
      nodes.unreliable.add(node)
      nodes.downUntilMs[node] = time.nowMs + random.int(3 * HOUR)
    }
    openTab(random.chance(0.5) ? 1 + random.int(80) : Number.POSITIVE_INFINITY)
    if (random.chance(0.2)) {
      openTab(Number.POSITIVE_INFINITY) // Two tabs write at the same time, as without locks.
    }
    await play(random.pick([10_000, 5 * MINUTE, 40 * MINUTE, 2 * HOUR]), false)
    await checkConfirmed()
    for (const tab of tabs.splice(0)) {
      tab.crash()
    }
    note('offline')
    await play(random.pick([1_000, 2 * MINUTE, 50 * MINUTE, 5 * HOUR, 2 * DAY, 20 * DAY]), false)
  }
  nodes.faultRate = 0
  nodes.downUntilMs.fill(0)
  worstMs = Math.min(0, clockMs)
  openTab(Number.POSITIVE_INFINITY)
  await play(LAST_ONLINE_MS, true)

  const { since = 0n } = (await archive.getCoverage(name)) ?? {}
  await checkConfirmed()
  for (const { message, arrivalsMs, isBroken, sentMs } of nodes.sent) {
    const reached = Math.min(...arrivalsMs.filter((_, node) => !nodes.unreliable.has(node)))
    const isDue = reached < time.nowMs - DETECTION_MS + worstMs
    if (isDue && !isBroken && (message.timestamp ?? 0n) >= since) {
      const [archived] = await archive.get([message.messageHash])
      if (archived === undefined) {
        problem(`lacks the message of ${at(sentMs)}`)
      } else if (!archived.isConfirmed) {
        problem(`did not confirm the message of ${at(sentMs)}`)
      }
    }
  }
  tabs[0]?.crash()
  await time.runUntil(time.nowMs)
  return { problems, requests: nodes.requests, log }
}

function describe({ since, compared, settled }: Coverage): string {
  const minutes = (time: bigint): string =>
    ((Number(time / 1_000_000n) - START_MS) / MINUTE).toFixed(2)
  const list = (ranges: Ranges): string =>
    ranges.map(({ from, to }) => `${minutes(from)}..${minutes(to)}`).join(' ')
  return `since ${minutes(since)}, compared ${list(compared)}, settled ${list(settled)}`
}
