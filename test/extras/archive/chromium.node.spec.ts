import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { type BrowserContext, chromium, type Page } from 'playwright-core'
import type * as archives from 'waku-light/archive'
import { chromiumOptions } from '../../helpers/browsers.ts'
import { serveTestPage, type TestPage } from '../../helpers/test-page.ts'
import type * as helpers from './page.ts'

/** Loaded into the pages by this test. */
declare const page: typeof archives & typeof helpers
declare global {
  var archive: Omit<archives.Archive, 'prune'>
  var reported: number
  var lost: string | undefined
}

/** Covers what needs a real browser with a disk: tabs, workers, a quota, cleared site data, crashes. */
describe('createIndexedDbArchive in a real Chromium [slow]', () => {
  let testPage: TestPage
  let folder: string
  let browser: BrowserContext

  before(async () => {
    testPage = await serveTestPage('waku-light/archive', new URL('page.ts', import.meta.url))
    // Without a folder, Chromium would keep its databases in memory.
    folder = await mkdtemp(join(tmpdir(), 'waku-light-archive-'))
    browser = await chromium.launchPersistentContext(folder, chromiumOptions())
  })

  after(async () => {
    await browser?.close()
    testPage?.close()
    await rm(folder, { recursive: true, force: true })
  })

  /** Opens a tab with an archive, and counts the messages that its listener gets. */
  async function open(name: string, url = testPage.url): Promise<Page> {
    const tab = await browser.newPage()
    await tab.goto(url)
    await tab.evaluate(async (database) => {
      globalThis.reported = 0
      globalThis.lost = undefined
      globalThis.archive = await page.createIndexedDbArchive(database, {
        onLost: ({ reason }) => {
          globalThis.lost = reason
        }
      })
      globalThis.archive.onAdd((messages) => {
        globalThis.reported += messages.length
      })
    }, name)
    return tab
  }

  it('reports every message once to each of two tabs, also those that a worker stores', async () => {
    const [first, second] = [await open('shared'), await open('shared')]
    const put = async (from: number): Promise<number> => {
      const added = await archive.putMany(page.history(150).slice(from, from + 100))
      return added.length
    }
    const counts = await Promise.all([first.evaluate(put, 0), second.evaluate(put, 50)])
    expect(counts[0] + counts[1]).to.equal(150)
    const added = await first.evaluate(async () => {
      const code = `importScripts('${location.origin}/page.js')
        onmessage = async () => {
          const archive = await page.createIndexedDbArchive('shared')
          const added = await archive.putMany(page.history(180))
          await archive.close()
          postMessage(added.length)
        }`
      const worker = new Worker(URL.createObjectURL(new Blob([code])))
      worker.postMessage('go')
      const answer = await new Promise<unknown>((resolve, reject) => {
        worker.onmessage = ({ data }) => resolve(data)
        worker.onerror = ({ message }) => reject(new Error(message))
      })
      worker.terminate()
      return answer
    })
    expect(added).to.equal(30)
    for (const tab of [first, second]) {
      await tab.waitForFunction(() => globalThis.reported >= 180)
      expect(await tab.evaluate(() => globalThis.reported)).to.equal(180)
      expect(await tab.evaluate(() => archive.count())).to.equal(180)
    }
  })

  it('rejects with ERR_STORAGE_FULL when the quota is used up, and keeps everything stored before', async () => {
    const { origin } = new URL(testPage.url.replace('127.0.0.1', 'localhost'))
    const tools = await browser.newCDPSession(await browser.newPage())
    // Before anything is stored, because browsers cache the quota.
    await tools.send('Storage.overrideQuotaForOrigin', { origin, quotaSize: 8 * 2 ** 20 })
    const tab = await open('full', origin)
    const result = await tab.evaluate(async () => {
      let stored = 0
      const random = (bytes: Uint8Array<ArrayBuffer>): Uint8Array<ArrayBuffer> =>
        crypto.getRandomValues(bytes)
      for (let index = 0; index < 2_000; index++) {
        const [message] = page.history(1, BigInt(index))
        const payload = random(new Uint8Array(50_000))
        const large = { ...message, payload, messageHash: random(new Uint8Array(32)) }
        try {
          await archive.putMany([large as never], { marks: { stored: stored + 1 } })
          stored++
        } catch (error) {
          const { code } = error as { code: string }
          return {
            stored,
            code,
            count: await archive.count(),
            mark: await archive.getMark('stored')
          }
        }
      }
      return undefined
    })
    expect(result?.code).to.equal('ERR_STORAGE_FULL')
    expect(result?.stored).to.be.greaterThan(10)
    expect(result).to.include({ count: result?.stored, mark: result?.stored })
  })

  it('keeps marks and messages consistent when the renderer crashes', async () => {
    const tab = await open('crash')
    await tab.evaluate(() => {
      const run = async (): Promise<void> => {
        const messages = page.history(5_000)
        for (let end = 50; end <= messages.length; end += 50) {
          await archive.putMany(messages.slice(end - 50, end), { marks: { end } })
          globalThis.reported = end
        }
      }
      run().catch(() => {})
    })
    await tab.waitForFunction(() => globalThis.reported >= 200)
    const crashed = tab.waitForEvent('crash')
    await Promise.all([crashed, tab.goto('chrome://crash').catch(() => undefined)])
    const again = await open('crash')
    const [count, mark] = await again.evaluate(async () => [
      await archive.count(),
      await archive.getMark('end')
    ])
    expect(count).to.equal(mark)
    expect(count).to.be.at.least(200)
  })

  for (const [step, method] of [
    ['splits the chunks', 'add'],
    ['writes the receipts', 'put']
  ] as const) {
    it(`opens version 3 whole after a tab was killed while it ${step}`, async () => {
      const tab = await open('idle')
      const tools = await browser.newCDPSession(tab)
      await tools.send('Debugger.enable')
      const paused = new Promise((resolve) => tools.once('Debugger.paused', resolve))
      await tab.evaluate((name) => page.migrateUntilPaused(name, 1_500), method)
      await paused
      const crashed = tab.waitForEvent('crash')
      tools.send('Page.crash').catch(() => {})
      await crashed
      const found = await (await open('idle')).evaluate(async (name) => {
        const opened = await new page.Databases().channelArchive(name)
        const ids = (await opened.receipts()).map(({ id }) => id)
        const walked = await page.collect(opened.walk({ contentTopics: [page.TOPICS[1]] }))
        return [await opened.count(), ids.length, new Set(ids).size, walked.length]
      }, method)
      expect(found).to.deep.equal([1_500, 1_500, 1_500, 500])
    })
  }

  it('tells channels unasked that the site data was cleared, and goes on empty', async () => {
    const tab = await browser.newPage()
    await tab.goto(testPage.url)
    await tab.evaluate(async () => {
      globalThis.archive = await new page.Databases().channelArchive('goes-on', {
        onLost: (_, loss) => {
          globalThis.lost = loss
        }
      })
      await archive.putMany(page.history(10))
    })
    const tools = await browser.newCDPSession(tab)
    const { origin } = new URL(testPage.url)
    await tools.send('Storage.clearDataForOrigin', { origin, storageTypes: 'all' })
    await tab.waitForFunction(() => globalThis.lost === 'cleared')
    await tab.evaluate(() => archive.putMany(page.history(3)))
    expect(await tab.evaluate(() => archive.count())).to.equal(3)
  })

  // Must run last, because it deletes the data of the other tests.
  it('rejects with reason lost after the user cleared the site data', async () => {
    const tab = await open('cleared')
    await tab.evaluate(() => archive.putMany(page.history(10)))
    const tools = await browser.newCDPSession(tab)
    const { origin } = new URL(testPage.url)
    await tools.send('Storage.clearDataForOrigin', { origin, storageTypes: 'all' })
    await tab.waitForFunction(async () => {
      await archive.count().catch(() => {})
      return globalThis.lost !== undefined
    })
    const error = await tab.evaluate(async () => {
      try {
        await archive.count()
        return undefined
      } catch (error) {
        const { code, reason } = error as { code: string; reason: string }
        return { code, reason }
      }
    })
    expect(error).to.deep.equal({ code: 'ERR_STORAGE', reason: 'lost' })
    const again = await open('cleared')
    expect(await again.evaluate(() => archive.count())).to.equal(0)
  })
})
