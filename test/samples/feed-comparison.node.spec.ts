// Checks in Chromium what a reader of the samples of docs/feed.md sees while a feed compares its posts with the nodes.
import { expect } from 'chai'
import { texts } from '../helpers/history-node.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { FEED_GUIDE } from './feed-app.ts'
import {
  call,
  open,
  readPage,
  shows,
  startService,
  tab,
  useLiveFeedPage
} from './live-feed-page.ts'
import { readRecipe } from './recipes.ts'

describe('a feed that compares its posts with the nodes, in a browser [slow]', () => {
  useLiveFeedPage()

  const without = (all: string[], ...removed: string[]) =>
    all.filter((one) => !removed.includes(one))
  /** Makes a comparison due after the next poll. It fires no timers, which would end a pending request. */
  const skipMinute = () => tab.evaluate('{ const { now } = Date; Date.now = () => now() + 60_000 }')
  async function showOlder(from: number, to: number) {
    await tab.getByText('Older posts').click()
    await shows(texts(from, to))
  }

  it('neither renders nor touches the document if it finds nothing', async () => {
    const service = await open(30)
    await call('connect', service.address)
    await shows(texts(10, 30))
    await tab.evaluate('Object.values(page.seen).forEach((list) => list.splice(0))')
    await skipMinute()
    // A poll lists only the last two posts.
    await waitFor('a comparison', () => tab.evaluate('page.seen.pageSizes.includes(20)'))
    expect(await tab.evaluate('page.seen')).to.deep.include({ renders: [], mutations: [] })

    // A new post shows that both are noticed, and that no render has followed the comparison.
    await service.add(30, 31)
    await shows(texts(10, 31))
    expect(await tab.evaluate('page.seen.renders'), 'rows in each render').to.deep.equal([21])
    expect(await tab.evaluate('page.seen.mutations')).to.include('m30')
  })

  it('drops posts above and below the screen, and leaves the visible rows as they are', async () => {
    const service = await open(60)
    await tab.setViewportSize({ width: 390, height: 300 })
    await call('connect', service.address)
    await shows(texts(40, 60))
    await showOlder(20, 60)
    await showOlder(0, 60)
    await tab.getByText('m40').evaluate((row) => row.scrollIntoView())
    const rows = await tab.locator('li').evaluateAll((all) => {
      const isVisible = ({ top, bottom }: DOMRect) => bottom > 0 && top < innerHeight
      return all
        .filter((row) => isVisible(row.getBoundingClientRect()))
        .map((row) => row.textContent)
    })
    expect(rows).to.include.members(['m40', 'm35']).and.not.include('m50').and.not.include('m10')
    const nodes = await Promise.all(rows.map((row) => tab.getByText(row).elementHandle()))
    const measure = () => Promise.all(nodes.map((node) => node.boundingBox())) // null if a node is detached
    const before = await measure()

    await service.remove(50, 10)
    await skipMinute()
    await shows(without(texts(0, 60), 'm50', 'm10'))
    expect(await measure()).to.deep.equal(before)
    expect(await Promise.all(nodes.map((node) => node.textContent()))).to.deep.equal(rows)
  })

  /** Stops the clocks of the feed's schedule, so that no regular comparison can become due. */
  const stopClocks = () =>
    tab.evaluate(
      'for (const clock of [Date, performance]) { const now = clock.now(); clock.now = () => now }'
    )

  it('drops a removed post from a cached initial page at once', async () => {
    const service = await open(30)
    const initialPage = await readPage(service.address)
    await service.remove(15)
    await call('show', { initialPage })
    await shows(texts(10, 30))
    await stopClocks()
    await call('connect', service.address)
    // The list is then shorter than a page, so the feed reads one older post.
    await shows(without(texts(9, 30), 'm15'))
    expect(await tab.evaluate('page.calls.page'), 'pages').to.equal(1)
  })

  it('drops a removed post from a kept list as soon as the reader is back', async () => {
    const service = await open(30)
    await call('connect', service.address)
    await shows(texts(10, 30))
    await showOlder(0, 30)
    await call('show', { mode: 'gone' })
    await shows([])
    await service.remove(5)
    await stopClocks()
    await call('show', { mode: 'visible' })
    await shows(without(texts(0, 30), 'm5'))
    expect(await tab.evaluate('page.calls.page'), 'pages').to.equal(2)
  })

  const SAMPLES = {
    React: (addresses: string[]) => call('connect', ...addresses),
    'plain JavaScript': (addresses: string[]) => {
      const recipe = readRecipe(FEED_GUIDE, 'newestFirst')
        .replace('["ws://127.0.0.1:8100"]', JSON.stringify(addresses))
        .replace(/const lightPush[^]*/, '') // A new post would move the list.
      expect(recipe).to.include(addresses[0])
      return tab.evaluate(
        `(async ({ createFeed, createLightNode, StoreClient, text }) => { ${recipe} })(page.imports)`
      )
    }
  }
  for (const [name, start] of Object.entries(SAMPLES)) {
    it(`has a note in ${name} while one of two nodes is down, which moves nothing`, async () => {
      const [service, other] = [await open(20), await startService(0)]
      await other.stop()
      await tab.setViewportSize({ width: 320, height: 200 })
      await start([service.address, other.address])
      const note = tab.getByText('Some posts may be missing.')
      await note.waitFor()
      expect(await tab.getByRole('alert').count()).to.equal(0)
      // Scroll anchoring can hide a shift, but not a change in the layout of the page.
      const measure = () =>
        tab.locator('ul, pre').evaluate((list: HTMLElement) => ({
          text: list.textContent,
          top: list.offsetTop,
          pageHeight: document.documentElement.scrollHeight
        }))
      const before = await measure()
      expect(before.text).to.include('m19')

      await other.start()
      await note.waitFor({ state: 'hidden' })
      expect(await measure()).to.deep.equal(before)
    })
  }
})
