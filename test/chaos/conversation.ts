// A long conversation: pages in real browsers write to each other while nodes are killed, connections freeze, and pages are
// reloaded, frozen and lose their storage. At the end, all pages must show the same messages, also one that joins last.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { type Browser } from 'playwright-core'
import { CLUSTER } from '../../service-node/test/helpers/messages.ts'
import { Random } from '../fuzz/random.ts'
import { startFreezableChromium } from '../helpers/freezable-chromium.ts'
import { hostFor } from '../helpers/hosts.ts'
import { findRenderers, signalProcess } from '../helpers/renderers.ts'
import { serveTestPage } from '../helpers/test-page.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { CallMonitor, formatError } from './call-monitor.ts'
import { createCapacityRandom } from './capacity.ts'
import type * as channelPage from './channel-page.ts'
import type { PageInit, ShownMessage } from './channel-page.ts'
import { type World } from './clients.ts'
import { injectNodeFaults, injectScarcity } from './faults.ts'
import { Fleet, SHARDS } from './fleet.ts'
import { checkLiveness } from './liveness.ts'
import { Results } from './results.ts'
import { Writer } from './writer.ts'

/** A global variable in the pages. */
declare const page: typeof channelPage

const CHANNELS = 12
/** How long the first page is frozen. Others follow, for a shorter time. */
const FREEZE_MS = 30_000
/** Longest duration of the other faults, and longest pause between them. */
const SHORT_MS = 3_000
/** Interval for polling the state of the pages. */
const POLL_MS = 1_000
/** How far the clock of one page is ahead. Store nodes accept 20 s. */
const WRONG_CLOCK_MS = 45_000

const FAULTS = ['pages frozen', 'outages', 'tabs frozen', 'storages full']

/** The result of {@link runConversation}. */
export interface ConversationReport {
  readonly violations: readonly string[]
  /** How often each fault was injected. */
  readonly events: readonly (readonly [string, number])[]
}

/** Freezes pages, and takes the whole network down, until the conversation is over. */
async function disturb(
  browser: Browser,
  { fleet, results }: World,
  random: Random,
  isOver: () => boolean
): Promise<void> {
  for (let freezeMs = FREEZE_MS; !isOver(); freezeMs = random.int(SHORT_MS)) {
    const renderer = random.pick(await findRenderers(browser))
    results.counts.add('pages frozen')
    signalProcess(renderer, 'SIGSTOP')
    await delay(freezeMs)
    signalProcess(renderer, 'SIGCONT')
    await delay(random.int(SHORT_MS))
    results.counts.add('outages')
    for (const isDown of [true, false]) {
      for (const { proxy } of fleet.members) {
        proxy.refuseAll(isDown)
        proxy.cutAll()
      }
      await delay(random.int(SHORT_MS))
    }
  }
}

/** Freezes tabs and fills their storage, until the conversation is over. */
async function disturbTabs(
  writers: readonly Writer[],
  { results }: World,
  random: Random,
  isOver: () => boolean
): Promise<void> {
  while (!isOver()) {
    const writer = random.pick(writers)
    // Only the tabs of the first browser can be frozen in this way.
    if (writer.context === writers[0]?.context && random.chance(0.7)) {
      results.counts.add('tabs frozen')
      await writer.freezeFor(random.int(SHORT_MS))
    } else {
      results.counts.add('storages full')
      const tabs = writers.filter(({ context }) => context === writer.context)
      await Promise.all(tabs.map((tab) => tab.setFull(true)))
      await delay(random.int(SHORT_MS))
      await Promise.all(tabs.map((tab) => tab.setFull(false)))
    }
    await delay(random.int(2 * SHORT_MS))
  }
}

/** Runs one seed. */
export async function runConversation(seed: number, messages: number): Promise<ConversationReport> {
  const random = new Random(seed)
  const folder = mkdtempSync(join(tmpdir(), 'waku-light-conversation-'))
  const freezable = await startFreezableChromium()
  const browser = freezable.context.browser() as Browser
  const capacity = createCapacityRandom(seed)
  const fleet = await Fleet.start(random, capacity, folder)
  const testPage = await serveTestPage(new URL('channel-page.ts', import.meta.url))
  const results = new Results()
  const violations: string[] = []
  try {
    const first = freezable.context
    const second = await browser.newContext()
    await second.addInitScript((offsetMs) => {
      const { now } = Date
      Date.now = () => now() + offsetMs
    }, WRONG_CLOCK_MS)
    const { url } = testPage
    const init: PageInit = {
      topics: Array.from(
        { length: CHANNELS },
        (_, index) => `/conversation/${index % 3}/${index}/text`
      ),
      comparesOften: true,
      host: hostFor(seed),
      storage: 'conversation',
      serviceNodes: fleet.addresses,
      network: { clusterId: CLUSTER, shards: SHARDS }
    }
    // Two tabs of one browser, and another browser with a wrong clock and the other host.
    const writers = [
      new Writer('a', first, url, init),
      new Writer('b', first, url, init),
      new Writer('c', second, url, { ...init, host: hostFor(seed + 1) })
    ] as const
    for (const writer of writers) {
      await writer.open()
    }
    let isOver = false
    const world = { fleet, results, monitor: new CallMonitor(results) }
    const injecting = fleet.members.map((member) =>
      injectNodeFaults(world, member, new Random(random.int(2 ** 32)), () => isOver)
    )
    const share = Math.ceil(messages / writers.length)
    const writing = writers.map(async (writer) => {
      const own = new Random(random.int(2 ** 32))
      await writer.write(share, own)
      // A short conversation goes on until each kind of fault has happened.
      while (!FAULTS.every((name) => results.counts.list(name).some(([, times]) => times >= 2))) {
        await writer.write(5, own)
      }
    })
    await Promise.all([
      Promise.all(writing).finally(() => {
        isOver = true
      }),
      disturb(browser, world, new Random(random.int(2 ** 32)), () => isOver),
      disturbTabs(writers, world, new Random(random.int(2 ** 32)), () => isOver),
      injectScarcity(world, capacity, SHORT_MS, () => isOver),
      ...injecting
    ])
    for (const { proxy } of fleet.members) {
      proxy.stopFaults()
    }
    await fleet.join()
    await sendAll(writers)
    await correctClock(writers)
    violations.push(...(await compare(writers)))
    if (violations.length === 0) {
      const [a, b, c] = writers
      violations.push(...(await checkLiveness([a, b], c, random)))
      const last = new Writer('last', await browser.newContext(), url, init)
      await last.open()
      violations.push(...(await compare([...writers, last])))
    }
  } catch (error) {
    violations.push(formatError(error))
  } finally {
    await freezable.close()
    testPage.close()
    await fleet.close()
    rmSync(folder, { recursive: true, force: true })
  }
  const events = results.counts
    .list('')
    .map(([name, times]) => [name.replace('faults: ', ''), times] as const)
  return { violations, events }
}

/** Waits until every message is sent, as long as their number goes down. */
async function sendAll(writers: readonly Writer[]): Promise<void> {
  for (let unsent = Infinity; unsent > 0;) {
    const before = unsent
    await waitFor(`fewer than ${before} unsent messages`, async () => {
      await delay(POLL_MS)
      const counts = await Promise.all(
        writers.map(({ page: tab }) => tab.evaluate(() => page.countUnsent()))
      )
      unsent = Math.max(...counts)
      return unsent === 0 || unsent < before
    })
  }
}

/** Writes until the last page knows that its clock is wrong. It learns the time from messages of others. */
async function correctClock([first, ...others]: readonly Writer[]): Promise<void> {
  await waitFor('a corrected clock', async () => {
    await delay(POLL_MS)
    await first?.write(1, new Random(0))
    return await others.at(-1)?.page.evaluate(() => page.status().includes('clockSkewMs'))
  })
}

/** Waits until all pages show the same messages, and checks that none is duplicated and no stored message is missing. */
async function compare(writers: readonly Writer[]): Promise<string[]> {
  let lists: (readonly ShownMessage[])[] = []
  const violations: string[] = []
  const sent = writers.flatMap((writer) => [...writer.sent])
  await waitFor('the same list in all pages', async () => {
    await delay(POLL_MS)
    const all = await Promise.all(
      writers.map(({ page: tab }) => tab.evaluate(() => page.listAll()))
    )
    lists = all.map((list) => list ?? [])
    const texts = lists.map((list) => list.map(({ id }) => id).join())
    const isSettled = lists.every((list) =>
      list.every(({ status }) => status === 'stored' || status === undefined)
    )
    return isSettled && new Set(texts).size === 1 && (lists[0]?.length ?? 0) >= sent.length
  }).catch(async (error) => {
    const states = await Promise.all(
      writers.map(({ page: tab }) => tab.evaluate(() => page.status()))
    )
    violations.push(`${formatError(error)}: ${describe(lists, sent)}; ${states.join(' ')}`)
  })
  for (const [index, list] of lists.entries()) {
    const texts = new Set(list.map(({ data }) => data))
    const { name } = writers[index] as Writer
    if (texts.size < list.length) {
      violations.push(`${name} shows ${list.length - texts.size} messages twice`)
    }
    for (const writer of writers) {
      for (const [text, statuses] of writer.statuses) {
        if (statuses.has('stored') && !texts.has(text)) {
          violations.push(`${name} lacks ${text}, which ${writer.name} showed as stored`)
        }
      }
    }
  }
  return violations
}

function describe(lists: readonly (readonly ShownMessage[])[], sent: readonly string[]): string {
  return lists
    .map((list) => {
      const texts = new Set(list.map(({ data }) => data))
      const missing = sent.filter((text) => !texts.has(text))
      const statuses = Map.groupBy(list, ({ status = 'received', reason = '' }) => status + reason)
      const counts = [...statuses].map(([status, { length }]) => `${length} ${status}`)
      return `${counts.join(', ')}, ${missing.length} missing (${missing.slice(0, 5).join(', ')})`
    })
    .join(' | ')
}
