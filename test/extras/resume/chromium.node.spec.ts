import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { type BrowserContext, chromium } from 'playwright-core'
import { chromiumOptions } from '../../helpers/browsers.ts'
import { isLong, seed } from '../../helpers/property.ts'
import { serveTestPage, type TestPage } from '../../helpers/test-page.ts'
import type * as killed from './killed-page.ts'
import { type Death, OPENED_MS, type Outcome, toRandom } from './killed-page.ts'

/** Global variables in the pages. */
declare const page: typeof killed
declare const die: () => Promise<never>

const RUNS = isLong ? 4 : 1

describe(`Resume.run in a page that is killed (seed ${seed})`, () => {
  let context: BrowserContext | undefined
  let folder = ''
  let testPage: TestPage

  before(async () => {
    testPage = await serveTestPage(new URL('killed-page.ts', import.meta.url))
    folder = await mkdtemp(join(tmpdir(), 'waku-light-resume-'))
    context = await chromium.launchPersistentContext(folder, {
      ...chromiumOptions()
    })
  })

  after(async () => {
    await context?.close()
    testPage?.close()
    await rm(folder, { recursive: true, force: true })
  })

  /** Opens a page. Returns undefined if it was killed. */
  async function open(
    name: string,
    seed: number,
    nowMs: number,
    death: Death | null
  ): Promise<Outcome | undefined> {
    const tab = await (context as BrowserContext).newPage()
    const { promise: crashed, resolve } = Promise.withResolvers<undefined>()
    tab.on('crash', () => resolve(undefined))
    await tab.exposeFunction('die', async () => {
      await tab.goto('chrome://crash').catch(() => undefined)
      await new Promise(() => undefined)
    })
    await tab.goto(testPage.url)
    const outcome = tab.evaluate(
      async (given) => await page.openPage(given.name, given.seed, given.nowMs, given.death, die),
      { name, seed, nowMs, death }
    )
    const result = await Promise.race([outcome, crashed])
    outcome.catch(() => undefined)
    await tab.close()
    return result
  }

  it('stores each message once [SY-1] [RE-7] [slow]', async () => {
    let deaths = 0
    for (let run = 0; run < RUNS; run++) {
      const runSeed = seed + run
      const random = toRandom(runSeed)
      let outcome: Outcome | undefined
      for (const nowMs of OPENED_MS) {
        const calls = 1 + Math.floor(random() * 10)
        const when = (['before', 'during', 'after'] as const)[Math.floor(random() * 3)] ?? 'during'
        deaths +=
          (await open(`archive ${run}`, runSeed, nowMs, { calls, when })) === undefined ? 1 : 0
        outcome = await open(`archive ${run}`, runSeed, nowMs, null)
      }
      expect(outcome?.stored, `seed ${runSeed}`).to.deep.equal(outcome?.expected)
    }
    expect(deaths).to.be.above(0)
  })
})
