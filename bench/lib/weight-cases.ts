import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type ChatOptions, PAGE_SIZE } from './chat.ts'
import type { ChatSite } from './chat-site.ts'
import { type History, type Room, withRoom } from './room.ts'
import { runScript } from './run-script.ts'
import { type Usage, type Visitor, withVisitor } from './visitor.ts'

/** Figures by their titles. */
export type Figures = Record<string, number>

type Cost = Usage & Awaited<ReturnType<Room['traffic']>>

interface Visit {
  readonly room: Room
  readonly visitor: Visitor
  readonly open: (history: ChatOptions['history']) => Promise<void>
  /** Returns what the page and the nodes use while some work runs. */
  readonly cost: (work: () => Promise<unknown>) => Promise<Cost>
}

const MINUTE_MS = 60_000
const BURST = 1_000
/** Live and sent messages come one by one, as in a lively chat. */
const CHAT = { count: 100, pauseMs: 200 }

export function firstVisit(site: ChatSite, count: number): Promise<Figures> {
  return withVisit(site, { count }, async ({ room, visitor, open, cost }) => {
    const { kB, pageMs } = await cost(async () => {
      await open('page')
      await visitor.shown({ count: PAGE_SIZE, newest: count })
      await room.rest()
    })
    const title = `first visit, ${count.toLocaleString('en')} messages in the last hour`
    return {
      [`${title}: data (kB)`]: kB,
      [`${title}: CPU of the page (ms)`]: pageMs
    }
  })
}

/** Takes the mean of the third and fourth minute, because one minute can have two runs of a periodic check, or none. */
export function idle(site: ChatSite): Promise<Figures> {
  return withVisit(site, { count: 0 }, async ({ room, visitor, open, cost }) => {
    await open('page')
    const startMs = performance.now()
    const newest = await room.publish(BURST)
    if (performance.now() - startMs > MINUTE_MS) {
      throw new Error('the burst took over a minute: the machine is too busy')
    }
    await visitor.shown({ newest })
    await sleep(2 * MINUTE_MS)
    const { kB, requests, timers } = await cost(() => sleep(2 * MINUTE_MS))
    await visitor.shown({ newest: await room.publish(1) }) // The page was still listening.
    const title = 'an idle minute after a burst of 1,000'
    return {
      [`${title}: data (kB)`]: kB / 2,
      [`${title}: requests`]: requests / 2,
      [`${title}: timers`]: timers / 2
    }
  })
}

/** Counts from before the connections until the client rests. */
export function subscription(site: ChatSite): Promise<Figures> {
  const burst = { count: BURST, fromMsAgo: 4 * MINUTE_MS + 10_000, toMsAgo: 4 * MINUTE_MS }
  return withVisit(site, burst, async ({ room, visitor, open, cost }) => {
    const { kB } = await cost(() => open('none').then(() => room.rest()))
    await visitor.shown({ newest: await room.publish(1) })
    return { 'a new subscription after that burst, with `waku-light-sdk`: data (kB)': kB }
  })
}

export function live(site: ChatSite): Promise<Figures> {
  return withVisit(site, { count: 0 }, async ({ room, visitor, open, cost }) => {
    await open('page')
    await room.rest()
    const { transactions, browserMs, pageMs } = await cost(async () => {
      const newest = await room.publish(CHAT.count, CHAT.pauseMs)
      await visitor.shown({ count: CHAT.count, newest })
    })
    return {
      'a live message: IndexedDB transactions': transactions / CHAT.count,
      'a live message: CPU of the page (ms)': pageMs / CHAT.count,
      'a live message: CPU of the browser (ms)': browserMs / CHAT.count
    }
  })
}

export function sent(site: ChatSite): Promise<Figures> {
  return withVisit(site, { count: 0 }, async ({ room, visitor, open, cost }) => {
    await open('page')
    await room.rest()
    const numbers = Array.from({ length: CHAT.count }, (_, index) => index + 1)
    const { transactions } = await cost(() => visitor.send(numbers, CHAT.pauseMs))
    await visitor.shown({ count: CHAT.count, newest: CHAT.count })
    return {
      'a sent message, until it is stored: IndexedDB transactions': transactions / CHAT.count
    }
  })
}

export function wholeHistory(site: ChatSite): Promise<Figures> {
  const count = 10_000
  return withVisit(site, { count }, async ({ room, visitor, open, cost }) => {
    const { browserMs, pageMs } = await cost(async () => {
      await open('all')
      await visitor.shown({ count, newest: count })
      await room.rest()
    })
    return {
      'loading all of 10,000 messages: CPU of the page (ms)': pageMs,
      'loading all of 10,000 messages: CPU of the browser (ms)': browserMs
    }
  })
}

export async function bot(count: number): Promise<Figures> {
  const folder = mkdtempSync(join(tmpdir(), 'waku-light-bench-'))
  try {
    const { message: bytes } = await withRoom({ count }, ({ serviceNodes }) =>
      runScript<number>('bot-client.ts', [join(folder, 'bot.db'), `${count}`, ...serviceNodes])
    )
    return {
      [`a bot handles ${count.toLocaleString('en')} messages: data written to SQLite (MB)`]:
        bytes / 1e6
    }
  } finally {
    rmSync(folder, { recursive: true })
  }
}

/** Loads the page in a new browser, for a new room. The page itself does not cross the room's link. */
function withVisit<T>(
  { port }: ChatSite,
  history: History,
  use: (visit: Visit) => Promise<T>
): Promise<T> {
  return withRoom(history, (room) =>
    withVisitor(async (visitor) => {
      const ports = new Set<string>()
      visitor.tab.on('websocket', (socket) => ports.add(new URL(socket.url()).port))
      await visitor.tab.goto(`http://127.0.0.1:${port}/`)
      const read = async (): Promise<Cost> => ({
        ...(await room.traffic()),
        ...(await visitor.usage())
      })
      return await use({
        room,
        visitor,
        open: (shown) => visitor.open({ serviceNodes: room.serviceNodes, history: shown }),
        async cost(work) {
          const before = await read()
          await work()
          // After a lost connection, `@waku/sdk` dials the address that the node has announced.
          if ([...ports].some((one) => !room.serviceNodes.join().includes(`/tcp/${one}/`))) {
            throw new Error('the page has connected around the link, so its data was not counted')
          }
          const cost = { ...(await read()) }
          for (const name of Object.keys(cost) as (keyof Cost)[]) {
            cost[name] -= before[name]
          }
          return cost
        }
      })
    })
  )
}
