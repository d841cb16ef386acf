// What a chat costs in data, CPU time, timers and writes, beside the same chat on `@waku/sdk`, in Chromium with two service nodes
// (CASES=live,bot for some cases).

import { PAYLOAD_BYTES } from './lib/chat.ts'
import { type ChatSite, serveChat } from './lib/chat-site.ts'
import { keepResults, packageVersion, printTable, type Row } from './lib/results.ts'
import * as cases from './lib/weight-cases.ts'

const channel = await serveChat('waku-light/node')
const dropIn = await serveChat('waku-light-sdk')
const sdk = await serveChat('@waku/sdk')

const CASES: Record<string, () => Promise<Row[]>> = {
  first: async () => [
    ...(await compare((site) => cases.firstVisit(site, 10_000))),
    ...(await compare((site) => cases.firstVisit(site, 100_000)))
  ],
  idle: () => compare(cases.idle),
  subscription: () => compare(cases.subscription, dropIn),
  live: () => compare(cases.live),
  sent: async () => toRows(await cases.sent(channel)),
  all: () => compare(cases.wholeHistory),
  bot: async () => toRows({ ...(await cases.bot(5_000)), ...(await cases.bot(50_000)) })
}

/** These lists run side by side. The cases that measure CPU time take turns. */
const QUEUES = [['idle'], ['subscription', 'sent', 'bot'], ['first', 'live', 'all']]

const results = new Map<string, Row[] | undefined>()
const chosen = process.env['CASES']?.split(',')
try {
  if (chosen?.some((name) => !(name in CASES))) {
    throw new Error(`CASES must be some of ${Object.keys(CASES).join(',')}`)
  }
  await Promise.all(QUEUES.map(runInTurn))
  const rows = Object.keys(CASES).flatMap((name) => results.get(name) ?? [])
  printTable(rows)
  if (results.size === Object.keys(CASES).length) {
    keepResults('weight', { nodes: 2, payloadBytes: PAYLOAD_BYTES }, rows, {
      '@waku/sdk': packageVersion('test/interop/js-waku/node_modules/@waku/sdk/package.json')
    })
  }
} finally {
  for (const site of [channel, dropIn, sdk]) {
    site.close()
  }
}

/** A case that fails has no rows. The others go on. */
async function runInTurn(names: readonly string[]): Promise<void> {
  for (const name of names.filter((one) => chosen?.includes(one) ?? true)) {
    try {
      results.set(name, await CASES[name]?.())
      console.error(`measured ${name} after ${Math.round(process.uptime())} s`)
    } catch (error) {
      console.error(`${name} FAILED:`, error)
      process.exitCode = 1
    }
  }
}

/** Measures both clients at the same time, so that a busy machine slows both. */
async function compare(
  measure: (site: ChatSite) => Promise<cases.Figures>,
  site = channel
): Promise<Row[]> {
  return toRows(...(await Promise.all([measure(site), measure(sdk)])))
}

function toRows(ours: cases.Figures, theirs: cases.Figures = {}): Row[] {
  return Object.entries(ours).map(([title, value]) => {
    const other = theirs[title]
    return { case: title, ours: value, sdk: other, timesSdk: other ? value / other : undefined }
  })
}
