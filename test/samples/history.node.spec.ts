// Runs the recipes of docs/history.md as they stand there.
import { expect } from 'chai'
import { chromium } from 'playwright-core'
import { createLightNode } from 'waku-light/node'
import { StoreClient, type StoredMessage } from 'waku-light/store'
import { chromiumOptions } from '../helpers/browsers.ts'
import { startHistoryNode, TOPIC, texts } from '../helpers/history-node.ts'
import { serveTestPage } from '../helpers/test-page.ts'
import { waitFor } from '../helpers/wait-for.ts'
import type * as historyPage from './history-page.ts'
import { readRecipe, run } from './recipes.ts'

const GUIDE = 'docs/history.md'

declare const page: typeof historyPage

const toText = ({ payload }: StoredMessage) => new TextDecoder().decode(payload)
const codeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'no error',
    ({ code }) => code
  )

describe('the recipes for reading history', () => {
  const cleanups: (() => unknown)[] = []

  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
  })

  function closeLater<T extends { close(): unknown }>(resource: T): T {
    cleanups.push(() => resource.close())
    return resource
  }

  async function connect(address: string) {
    return new StoreClient(closeLater(await createLightNode({ serviceNodes: [address] })))
  }

  it('loads each older message once, in spite of an outage, two calls at once, and calls after the end', async () => {
    const node = closeLater(await startHistoryNode(45))
    const shown: string[] = []
    const notes: string[] = []
    const loadOlder = await run(`${readRecipe(GUIDE, 'loadOlder')}\nreturn loadOlder`, {
      store: await connect(node.address),
      contentTopics: [TOPIC],
      show: (note: string) => notes.push(note),
      prepend: (messages: StoredMessage[]) => shown.unshift(...messages.map(toText))
    })
    await Promise.all([loadOlder(), loadOlder()])
    expect(shown).to.deep.equal(texts(25, 45))

    await node.stop()
    expect(await codeOf(loadOlder())).to.match(/^ERR_/)
    await node.start()
    await loadOlder()
    expect([shown, notes]).to.deep.equal([texts(5, 45), []])

    await loadOlder()
    await loadOlder()
    expect([shown, notes]).to.deep.equal([texts(0, 45), ['There are no older messages.']])
  })

  it('continues after a reload, whether the last visit failed in the middle or read to the end', async () => {
    const node = closeLater(await startHistoryNode(20, { maxPageLimit: 2 }))
    const saved = new Map<string, string>()
    const shown: string[] = []
    const visit = async () =>
      await run(readRecipe(GUIDE, 'localStorage'), {
        store: await connect(node.address),
        contentTopics: [TOPIC],
        localStorage: {
          getItem: (key: string) => saved.get(key) ?? null,
          setItem: saved.set.bind(saved)
        },
        render: (message: StoredMessage) => shown.push(toText(message)) === 3 && node.stop()
      })
    expect(await codeOf(visit())).to.equal('ERR_INCOMPLETE_HISTORY')
    expect(shown.length).to.be.within(3, 19)

    await node.start()
    await visit()
    expect(shown).to.deep.equal(texts(0, 20))

    await node.add(20, 23)
    await visit()
    expect(shown).to.deep.equal(texts(0, 23))
  })

  it('pages in both directions with TanStack Query, through an outage and a refetch [slow]', async () => {
    const node = closeLater(await startHistoryNode(90))
    const { url } = closeLater(await serveTestPage(new URL('history-page.ts', import.meta.url)))
    const tab = await closeLater(await chromium.launch(chromiumOptions())).newPage()
    tab.setDefaultTimeout(150_000)
    const open = async (aroundMs?: number) => {
      await tab.goto(url)
      const args = [readRecipe(GUIDE, 'useInfiniteQuery'), node.address, TOPIC, aroundMs] as const
      await tab.evaluate((args) => page.mount(...args), args)
    }
    const button = (name: string) => tab.getByRole('button', { name })
    const shows = (from: number, to: number, status = 'success') =>
      waitFor(`messages ${from} to ${to}, ${status}`, async () => {
        const shown = await tab.locator('p, output').allTextContents()
        return shown.join() === [...texts(from, to), status].join()
      })

    await open(node.timeOf(45))
    await shows(35, 55)
    await button('older').click()
    await shows(15, 55)
    await node.stop()
    await button('newer').click()
    await shows(15, 55, 'error')
    await node.start()
    for (const [name, from, to] of [
      ['newer', 15, 75],
      ['newer', 15, 90],
      ['older', 0, 90]
    ] as const) {
      await button(name).click()
      await shows(from, to)
    }
    expect(await tab.locator('button:disabled').allTextContents()).to.deep.equal(['older', 'newer'])

    await node.add(90, 93)
    await button('refetch').click()
    await shows(0, 93)
    await open()
    await shows(73, 93)
  })
})
