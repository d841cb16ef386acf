// A warm rate limit proof in Chromium and in Node, beside the native crate on one thread. Needs cargo and Linux.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { chromium } from 'playwright-core'
import type * as Rln from 'waku-light-rln'
import { Chain, KEYSTORE } from '../rln/test/helpers/chain.ts'
import { chromiumOptions } from '../test/helpers/browsers.ts'
import { findRenderers } from '../test/helpers/renderers.ts'
import { installApp } from '../test/interop/rln/app.ts'
import { Native } from '../test/interop/rln/native.ts'
import { keepResults, printTable, type Row } from './lib/results.ts'

const PROOFS = Number(process.env['PROOFS'] ?? 10)
const PAYLOAD_BYTES = 1000

function sum(ids: readonly number[], file: string, read: (text: string) => number): number {
  return ids.reduce((total, id) => total + read(readFileSync(`/proc/${id}/${file}`, 'utf8')), 0)
}

const cpuMs = (ids: readonly number[]): number =>
  sum(ids, 'stat', (text) => {
    const [user, system] = text.split(') ')[1]!.split(' ').slice(11)
    return 10 * (Number(user) + Number(system))
  })
const memoryMB = (ids: readonly number[]): number =>
  sum(ids, 'status', (text) => Number(/RssAnon:\s*(\d+)/.exec(text)![1]) * 1024e-6)

/** Memory is the peak during the proofs, above what the processes held before the warm-up. */
async function measure(
  ids: readonly number[],
  warmUp: () => Promise<unknown>,
  prove: () => Promise<unknown>
): Promise<Row & { proofCpuMs: number }> {
  const [startMs, baseMB] = [cpuMs(ids), memoryMB(ids)]
  await warmUp()
  const warmMs = cpuMs(ids)
  let peakMB = 0
  const sampling = setInterval(() => {
    peakMB = Math.max(peakMB, memoryMB(ids))
  }, 50)
  for (let count = 0; count < PROOFS; count++) {
    await prove()
  }
  clearInterval(sampling)
  return {
    warmUpCpuMs: warmMs - startMs,
    proofCpuMs: (cpuMs(ids) - warmMs) / PROOFS,
    addedMB: peakMB - baseMB
  }
}

const native = await Native.start()
const crate = await measure(
  [native.pid],
  () => native.ask('prove'),
  () => native.ask('prove')
)
await native.close()

const [app, chain] = await Promise.all([installApp(), Chain.start()])
const settings = {
  ...KEYSTORE,
  rpcUrl: chain.url,
  epochSeconds: 1,
  lazy: true,
  messageIds: 'all' as const
}
// The packed package, since Node loads a compiler to run a worker from TypeScript.
const { createProver } = (await import(
  join(app.folder, 'node_modules/waku-light-rln/dist/index.js')
)) as typeof Rln
const proof = await createProver({
  ...settings,
  files: app.files,
  counterFile: join(app.folder, 'counters')
})
await proof.quota() // The first request loads Node's HTTP client, which is no cost of a proof.
await setTimeout(5_000) // Until that has given back the memory for its compilation.
const inNode = await measure(
  [process.pid],
  () => proof.prepare(),
  () =>
    proof({
      payload: new Uint8Array(PAYLOAD_BYTES),
      contentTopic: '/a/1/b/c',
      timestamp: BigInt(Date.now()) * 1_000_000n
    })
)
proof.close()

const browser = await chromium.launch(chromiumOptions())
const page = await browser.newPage()
await page.addInitScript(`window.longTasks = 0
  new PerformanceObserver((list) => { longTasks += list.getEntries().length }).observe({ type: 'longtask' })`)
await page.goto(await app.url(settings))
await page.waitForFunction('window.proof !== undefined')
const inChromium = await measure(
  await findRenderers(browser),
  () => page.evaluate('proof.prepare()'),
  () =>
    page.evaluate(
      `proof({ payload: new Uint8Array(${PAYLOAD_BYTES}), contentTopic: '/a/1/b/c', timestamp: BigInt(Date.now()) * 1000000n })`
    )
)
const rows = [
  { prover: 'native crate', ...crate },
  { prover: 'Node', ...inNode },
  { prover: 'Chromium', ...inChromium, longTasks: await page.evaluate<number>('longTasks') }
].map((row) => ({ ...row, timesNative: row.proofCpuMs / crate.proofCpuMs }))
printTable(rows)
keepResults('rln', { proofs: PROOFS, payloadBytes: PAYLOAD_BYTES }, rows, {
  chromium: browser.version(),
  rln: '2.0.2'
})
await Promise.all([browser.close(), app.close(), chain.close()])
