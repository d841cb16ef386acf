// Runs the recipes of docs/history.md, docs/feed.md and docs/more/tanstack-query.md as they stand there.
import { expect } from 'chai'
import { chromium } from 'playwright-core'
import { filter, firstValueFrom, from, Observable } from 'rxjs'
import { createFeed, type FeedState, follow, LightPushClient, text as textCodec } from 'waku-light'
import { createLightNode } from 'waku-light/node'
import { StoreClient, type StoredMessage } from 'waku-light/store'
import { chromiumOptions } from '../helpers/browsers.ts'
import { startHistoryNode, TOPIC, texts } from '../helpers/history-node.ts'
import { serveTestPage } from '../helpers/test-page.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { FEED_GUIDE } from './feed-app.ts'
import type * as historyPage from './history-page.ts'
import { readRecipe, readSample, run } from './recipes.ts'

const GUIDE = 'docs/history.md'
const TANSTACK_GUIDE = 'docs/more/tanstack-query.md'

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

  it('says at the end if any page was unverifiable', async () => {
    const pages = [
      { messages: [], older: 'cursor', completeness: 'unverifiable' },
      { messages: [], completeness: 'complete' }
    ]
    const notes: string[] = []
    const loadOlder = await run(`${readRecipe(GUIDE, 'loadOlder')}\nreturn loadOlder`, {
      store: { page: () => pages.shift() },
      contentTopics: [TOPIC],
      show: (note: string) => notes.push(note),
      prepend: () => {}
    })
    await loadOlder()
    await loadOlder()
    expect(notes).to.deep.equal(['Some messages may be missing.'])
  })

  it('continues after a reload, whether the last visit failed in the middle or read to the end', async () => {
    const node = closeLater(await startHistoryNode(20, { maxPageLimit: 2 }))
    const saved = new Map<string, string>()
    const shown: string[] = []
    const visit = async () =>
      await run(readRecipe(GUIDE, 'yesterday'), {
        store: await connect(node.address),
        contentTopics: [TOPIC],
        localStorage: {
          getItem: (key: string) => saved.get(key) ?? null,
          setItem: saved.set.bind(saved)
        },
        codec: textCodec(),
        render: (data: string) => shown.push(data) === 3 && node.stop()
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

  it('has a plain feed that publishes, follows and loads older posts', async () => {
    const node = closeLater(await startHistoryNode(25))
    const list = { textContent: '' }
    const button = { hidden: true, onclick: async () => {} }
    const problem = { textContent: '' }
    const logged: string[] = []
    const lightNode = closeLater(await createLightNode({ serviceNodes: [node.address] }))
    await run(readRecipe(FEED_GUIDE, 'newestFirst'), {
      createFeed,
      LightPushClient,
      StoreClient,
      text: textCodec,
      createLightNode: () => lightNode,
      console: { warn: (message: string) => logged.push(message) },
      document: {
        createElement: (tag: string) => ({ pre: list, button })[tag] ?? problem,
        body: { appendChild: (element: object) => element }
      }
    })
    const shown = () => list.textContent.split('\n').reverse()
    await waitFor('the own post', () => shown().includes('hello'))
    // The post may or may not be in time for the first page.
    expect([shown().slice(-20), button.hidden]).to.deep.equal([[...texts(6, 25), 'hello'], false])

    await Promise.all([button.onclick(), button.onclick()])
    expect([shown(), button.hidden]).to.deep.equal([[...texts(0, 25), 'hello'], true])
    await lightNode.close()
    await waitFor('the error', () => problem.textContent.includes('reload'))
    expect(logged).to.deep.equal([
      'the light node is closed; close() cancels pending calls, so await them first'
    ])
  })

  it('turns a feed into an observable of RxJS, which unsubscribes', async () => {
    const service = closeLater(await startHistoryNode(3))
    const node = closeLater(await createLightNode({ serviceNodes: [service.address] }))
    const feed = createFeed(
      new StoreClient(node),
      { contentTopics: [TOPIC] },
      { codec: textCodec(), pageSize: 2 }
    )
    const recipe = `${readRecipe(FEED_GUIDE, 'toObservable')}; return toObservable(feed)`
    const states: Observable<FeedState<string>> = await run(recipe, { Observable, feed })
    const { messages } = await firstValueFrom(
      states.pipe(filter(({ status }) => status === 'ready'))
    )
    await feed.loadOlder() // It does nothing without a subscriber.
    expect(messages.map(({ data }) => data)).to.deep.equal(texts(1, 3))
    expect(feed.getState().messages).to.equal(messages)
  })

  it('needs a signal to stop a follow that RxJS wraps', async () => {
    const service = closeLater(await startHistoryNode(0))
    const store = await connect(service.address)
    const controller = new AbortController()
    let polls = 0
    const messages = follow(
      store,
      { contentTopics: [TOPIC] },
      {
        signal: controller.signal,
        intervalMs: 10,
        onProgress: ({ type }) => (polls += Number(type === 'store:caught-up'))
      }
    )
    from(messages).subscribe().unsubscribe()
    await waitFor('polls after unsubscribing', () => polls > 1)
    controller.abort()
    const pollsAtAbort = polls
    expect(await messages.next()).to.deep.equal({ done: true, value: undefined })
    expect(polls).to.equal(pollsAtAbort)
  })

  it('tells a shutdown of follow from a failure', async () => {
    const service = closeLater(await startHistoryNode(0))
    const node = closeLater(await createLightNode({ serviceNodes: [service.address] }))
    const recipe = readRecipe(GUIDE, 'isShutdown')
    const scope = { follow, node, contentTopics: [TOPIC], render: () => {} }
    expect(await codeOf(run(recipe, { ...scope, store: {} }))).to.equal('ERR_INVALID_ARGUMENT')
    const ending = run(recipe, { ...scope, store: new StoreClient(node) })
    await node.ready('store')
    await node.close()
    await ending
  })

  it('has no line in the feed that is too long to read', () => {
    const lines = readSample(TANSTACK_GUIDE, 'useInfiniteQuery').split('\n')
    expect(lines.filter((line) => line.length > 100)).to.deep.equal([])
  })

  async function serveTanStackRecipe(guide: string) {
    const isJunk = (text: string) => ['m80', 'm91'].includes(text)
    const node = closeLater(
      await startHistoryNode(90, {}, (text) => JSON.stringify({ text: isJunk(text) ? 1 : text }))
    )
    const { url } = closeLater(await serveTestPage(new URL('history-page.ts', import.meta.url)))
    const browser = closeLater(await chromium.launch(chromiumOptions()))
    const tab = await browser.newPage({ timezoneId: 'UTC', viewport: { width: 400, height: 200 } })
    const errors: Error[] = []
    tab.on('pageerror', (error) => errors.push(error))
    tab.setDefaultTimeout(150_000)
    const recipe = readRecipe(guide, 'useInfiniteQuery', 'tsx')
      .replace(/(?<=serviceNodes: \[")[^"]+/, node.address)
      .replace('/team-chat/1/feed/json', TOPIC)
      .replace(/export function \w+/, 'function Feed')
    const open = async (cache?: string) => {
      await tab.goto(url)
      await tab.evaluate((args) => page.mount(...args), [recipe, cache] as const)
    }
    const shows = (from: number, to: number) =>
      waitFor(`messages ${from} to ${to}`, async () => {
        const shown = await tab.locator('li').allTextContents()
        return (
          shown.reverse().join() ===
          texts(from, to)
            .filter((text) => !isJunk(text))
            .join()
        )
      })
    return { node, tab, errors, open, shows }
  }

  it('pages and jumps with TanStack Query, through junk, an outage and a saved cache [slow]', async () => {
    const { node, tab, errors, open, shows } = await serveTanStackRecipe(TANSTACK_GUIDE)
    await open()
    await shows(69, 90)
    await node.stop()
    await tab.getByRole('button', { name: 'Older' }).click()
    await tab.locator('p:not(:empty)').waitFor()
    await node.start()
    await shows(49, 90)
    await open(await tab.evaluate(() => page.save()))
    await shows(49, 90)

    await tab.getByLabel('Jump to').fill(new Date(node.timeOf(40)).toISOString().slice(0, 16))
    await shows(30, 50)
    await tab.getByRole('button', { name: 'Newer' }).click()
    await shows(30, 70)

    await tab.getByLabel('Jump to').fill('0202-01-01T00:00')
    await tab.locator('p:not(:empty)').waitFor()
    expect(await tab.evaluate(() => page.client.isFetching()), 'retries').to.equal(0)
    expect(errors).to.deep.equal([])
  })
})
