import { setTimeout as sleep } from 'node:timers/promises'
import { json } from 'waku-light/channel'
import { createKeyPair, encrypted } from 'waku-light/encryption'
import type { WakuMessage } from 'waku-light/message'
import { serveTestPage } from '../../test/helpers/test-page.ts'
import type * as costsPage from './channel-costs-page.ts'
import { type Rig, withRig } from './channel-rig.ts'
import type { Row } from './results.ts'

/** Global of the page. */
declare const page: typeof costsPage

/** Measures at size 1 or 10. The names of the figures give both sizes. */
type Case = (rig: Rig, size: number) => Promise<Record<string, number>>

const TOPIC = '/bench/1/room/json'
/** Retention first runs ten seconds after a start. */
const RETENTION_MS = 20_000

const message = (text: string, contentTopic = TOPIC): WakuMessage => ({
  contentTopic,
  payload: new TextEncoder().encode(text)
})

function history(count: number, stepMs: number, topic = TOPIC, endMs = Date.now()): WakuMessage[] {
  return Array.from({ length: count }, (_, index) => ({
    ...message(`"${`${index}`.padEnd(100)}"`, topic),
    timestamp: BigInt(endMs - (count - index) * stepMs) * 1_000_000n
  }))
}

async function encrypt(
  messages: WakuMessage[],
  keyByte: number,
  signingKey?: Uint8Array
): Promise<WakuMessage[]> {
  const codec = encrypted(json(), { key: new Uint8Array(32).fill(keyByte), signingKey })
  return await Promise.all(
    messages.map(async (one, index) => ({ ...one, ...(await codec.encode(index)) }) as WakuMessage)
  )
}

const shown = ({ tab }: Rig): Promise<number> =>
  tab.evaluate(() => page.channels.flatMap(({ messages }) => messages).length)

const CASES: Record<string, Case> = {
  async rooms(rig, size) {
    const topics = Array.from({ length: 20 * size }, (_, index) => `/bench/1/room-${index}/json`)
    await rig.store(topics.flatMap((topic) => history(40, 60_000, topic)))
    await rig.visit(topics)
    const first = await rig.rest()
    const ms = await rig.visit(topics)
    const again = await rig.rest()
    await sleep(60_000)
    return {
      'reopen 20 or 200 channels of 40 messages: messages shown': await shown(rig),
      'the same: messages read': again.reads,
      'the same: time (ms)': ms,
      'their store requests: first visit': first.requests,
      'their store requests: return': again.requests,
      'their store requests: idle minute': (await rig.rest()).requests - again.requests
    }
  },

  async quiet(rig, size) {
    const quiet = '/bench/1/quiet/json'
    await rig.store([...history(20, 3_600_000, quiet), ...history(1_200 * size, 200)])
    await rig.visit([quiet, TOPIC], { maxMessages: 100_000 })
    await rig.rest()
    await rig.visit([TOPIC], { maxMessages: 1_000 * size })
    await sleep(RETENTION_MS)
    await rig.visit([quiet], { isOffline: true })
    return {
      'a quiet channel of 20 beside one of 1,200 or 12,000: messages that stay': await shown(rig),
      'the same: messages that stay in both': await rig.tab.evaluate(() => page.countArchived())
    }
  },

  async foreign(rig, size) {
    const own = await encrypt(history(20 * size, 10_000), 1)
    await rig.store([...own, ...(await encrypt(history(2_000 * size, 100), 2))])
    await rig.visit([TOPIC], { keyByte: 1, maxMessages: 1_000 * size })
    await rig.rest()
    await sleep(60_000 + RETENTION_MS) // What exceeds the limit is fetched once the first messages have proved undecodable.
    await rig.rest()
    await rig.visit([TOPIC], { keyByte: 1, isOffline: true, pageSize: Infinity })
    return {
      '20 or 200 messages among 100 times as many for others: messages that stay': await shown(rig)
    }
  },

  async large(rig, size) {
    await rig.visit([TOPIC])
    await rig.rest()
    await rig.publish(1_000 * size, (index) => message(`"${`${index}`.padEnd(140_000)}"`))
    await rig.tab.evaluate(() => page.channels[0]?.synced())
    const { heapMb, busyMs } = await rig.usage()
    return {
      '1,000 or 10,000 live messages of 140 kB: arrived': await rig.tab.evaluate(() =>
        page.countArchived()
      ),
      'the same: in the list (MiB)': ((await shown(rig)) * 140_000) / 2 ** 20,
      'the same: heap (MB)': heapMb,
      'the same: CPU of the page for each (ms)': busyMs / (1_000 * size)
    }
  },

  async missed(rig, size) {
    await rig.store(history(10, 60_000, TOPIC, Date.now() - 86_400_000))
    await rig.visit([TOPIC])
    await rig.rest()
    await rig.store(history(10_000 * size, 500))
    await rig.visit([TOPIC])
    const { bytes } = await rig.rest()
    return {
      '10,000 or 100,000 missed messages: downloaded (MB)': bytes / 1e6,
      'the same: CPU of the page (ms)': (await rig.usage()).busyMs
    }
  },

  async confirm(rig, size) {
    await rig.visit([TOPIC], { isOffline: true })
    await rig.tab.evaluate(async (count) => {
      for (let index = 0; index < count; index++) {
        await page.channels[0]?.send(index)
      }
    }, 100 * size)
    await rig.visit([TOPIC])
    await rig.tab.evaluate(() => page.channels[0]?.flush({ timeoutMs: 300_000 }))
    return { 'confirm 100 or 1,000 queued messages: store requests': (await rig.rest()).requests }
  },

  async insert(rig, size) {
    await rig.store(history(1_000 * size, 200))
    await rig.visit([TOPIC], { pageSize: Infinity, maxMessages: 100_000 })
    await rig.rest()
    const before = await rig.usage()
    await rig.publish(200, (index) => message(`${index}`))
    await rig.rest()
    const { busyMs } = await rig.usage()
    return {
      'one more message in a list of 1,000 or 10,000: CPU of the page (ms)':
        (busyMs - before.busyMs) / 200
    }
  },

  async signed(rig, size) {
    await rig.store(await encrypt(history(50 + 50 * size, 1_000), 1, createKeyPair().privateKey))
    await rig.visit([TOPIC], { keyByte: 1 })
    await rig.rest()
    await rig.visit([TOPIC], { keyByte: 1 })
    await rig.rest()
    await rig.tab.evaluate((count) => {
      page.counts.longestTaskMs = 0
      return page.channels[0]?.loadOlder(count)
    }, 50 * size)
    const { longestTaskMs } = await rig.rest()
    const refusalMs = await rig.tab.evaluate((length) => {
      const startMs = performance.now()
      return page.channels[0]?.send('x'.repeat(length)).then(
        () => Number.NaN,
        () => performance.now() - startMs
      )
    }, 1e7 * size)
    return {
      'loadOlder of 50 or 500 signed messages: longest task (ms; 0 if under 50)': longestTaskMs,
      'send of 10 or 100 MB, signed: refused after (ms)': refusalMs ?? Number.NaN
    }
  },

  async nested(rig, size) {
    await rig.visit([TOPIC])
    await rig.rest()
    await rig.publish(10 * size, (index) =>
      message(`${'['.repeat(70_000)}${index}${']'.repeat(70_000)}`)
    )
    await rig.rest()
    return {
      '10 or 100 payloads nested 70,000 deep: undecodable': await rig.tab.evaluate(
        () => page.channels[0]?.status.undecodable ?? 0
      ),
      'the same: heap of the page (MB)': (await rig.usage()).heapMb
    }
  }
}

/** Measures what channels cost in Chromium, with IndexedDB and one service node. Each case starts from nothing. */
export async function measureCosts(
  sizes: readonly number[],
  names = Object.keys(CASES)
): Promise<Row[]> {
  const testPage = await serveTestPage(new URL('channel-costs-page.ts', import.meta.url))
  const rows = new Map<string, Row>()
  try {
    for (const [name, measure] of Object.entries(CASES)) {
      for (const size of names.includes(name) ? sizes : []) {
        console.error(`measuring ${name} at size ${size}`)
        const figures = await withRig(testPage.url, (rig) => measure(rig, size))
        for (const [title, value] of Object.entries(figures)) {
          console.error(`  ${title}: ${value.toLocaleString('en')}`)
          rows.set(title, {
            case: title,
            ...rows.get(title),
            [size === 1 ? 'small' : 'large']: value
          })
        }
      }
    }
  } finally {
    testPage.close()
  }
  return [...rows.values()]
}
