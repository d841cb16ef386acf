// `usePost` in Chromium, with IndexedDB and a real service node.
import { isDeepStrictEqual } from 'node:util'
import { expect } from 'chai'
import type { Page } from 'playwright-core'
import { StoreClient } from 'waku-light'
import { createLightNode } from 'waku-light/node'
import { createServiceNode, type ServiceNode } from 'waku-light-service-node'
import { type FreezableChromium, startFreezableChromium } from '../../helpers/freezable-chromium.ts'
import { serveTestPage, type TestPage } from '../../helpers/test-page.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import type * as Exports from './page.ts'

declare const page: typeof Exports

describe('posts in the tabs of a browser [slow]', () => {
  let served: TestPage
  let browser: FreezableChromium
  let service: ServiceNode
  let address: string
  let book: Exports.Book
  let count = 0
  /** How far the clock of the service node is ahead. */
  let leadMs = 0
  /** Runs when a push arrives, and keeps the node from answering until it is done. */
  let onPush: (() => Promise<unknown>) | undefined
  const errors: Error[] = []

  before(async () => {
    served = await serveTestPage(new URL('page.ts', import.meta.url))
    browser = await startFreezableChromium()
    service = await createServiceNode({
      clusterId: 66,
      shardCount: 8,
      standalone: true,
      listen: ['/ip4/127.0.0.1/tcp/0/ws'],
      now: () => BigInt(Date.now() + leadMs) * 1_000_000n,
      async validate({ payload }) {
        const run = onPush
        onPush = undefined
        await run?.()
        const data = Buffer.from(payload).toString()
        return data === 'ad'
          ? { reason: 'We have removed ads: has removed the message' }
          : data !== 'junk'
      }
    })
    address = String(service.multiaddrs[0])
  })
  beforeEach(() => {
    leadMs = 0
    book = { topic: `/book/1/${++count}/plain`, storage: `book ${count}`, account: 'author' }
  })
  afterEach(async () => {
    const [blank, ...tabs] = browser.context.pages()
    await Promise.all(tabs.map((tab) => tab.close()))
    // A listed post stays saved until the outbox has confirmed it, so a test can leave one behind.
    const tools = await browser.context.newCDPSession(blank as Page)
    const { origin } = new URL(served.url)
    await tools.send('Storage.clearDataForOrigin', { origin, storageTypes: 'indexeddb' })
    await tools.detach()
    expect(errors.splice(0)).to.deep.equal([])
  })
  after(async () => {
    served.close()
    await Promise.all([browser.close(), service.close()])
  })

  /** Opens the guestbook without a light node. */
  async function open(tab?: Page, offsetMs = 0): Promise<Page> {
    const opened = tab ?? (await browser.context.newPage())
    opened.on('pageerror', (error) => errors.push(error))
    await opened.goto(served.url)
    await opened.evaluate(`{ const { now } = Date; Date.now = () => now() + ${offsetMs} }`)
    await opened.evaluate((given) => page.show(given), book)
    await waitFor('a render', () => opened.evaluate(() => Boolean(page.poster)))
    return opened
  }
  const connect = (tab: Page) => tab.evaluate((given) => page.connect(given), address)
  const post = (tab: Page, data: string) => tab.evaluate((given) => page.poster.post(given), data)
  const shows = (tab: Page, listed: string[], pending: string[] = [], glitches: string[] = []) =>
    waitFor(`[${listed.join()}] is listed, and [${pending.join()}] pending`, async () => {
      const shown = await tab.evaluate(() => page.shown)
      expect(glitches).to.include.members(shown.glitches)
      return isDeepStrictEqual([shown.listed, shown.pending], [listed, pending])
    })
  const hasSaved = async (tab: Page, words: string) =>
    (await tab.evaluate(() => page.dump())).includes(words)
  const dropsContent = (tab: Page) =>
    waitFor('the content is deleted', async () => !(await hasSaved(tab, '"payload"')))
  async function countStored(): Promise<number> {
    const node = await createLightNode({ serviceNodes: [address] })
    return await new StoreClient(node)
      .count({ contentTopics: [book.topic] })
      .finally(() => node.close())
  }
  async function freeze(tab: Page) {
    const tools = await browser.context.newCDPSession(tab)
    const setState = (state: 'frozen' | 'active') =>
      tools.send('Page.setWebLifecycleState', { state })
    await setState('frozen')
    return setState
  }
  /** Posts, and leaves the page before the node can answer. */
  async function postWithoutReply(tab: Page, data: string): Promise<void> {
    await connect(tab)
    onPush = () => tab.goto('about:blank')
    await post(tab, data).catch(() => {})
    await waitFor('the post is stored', countStored)
  }
  /** Returns a tab without a light node, whose post another tab has sent and confirmed. */
  async function openWithStoredPost(data: string): Promise<Page> {
    const [tab, sender] = [await open(), await open()]
    await post(tab, data)
    await connect(sender)
    await dropsContent(tab)
    await shows(sender, [data])
    await shows(tab, [], [`${data} stored`])
    return tab
  }

  for (const isEncrypted of [false, true]) {
    it(`shows ${isEncrypted ? 'an encrypted' : 'a plain'} post in all tabs and after a reload, and sends it once`, async () => {
      book = { ...book, isEncrypted }
      const [first, second] = [await open(), await open()]
      await post(first, 'my diary')
      for (const tab of [second, await open(first)]) await shows(tab, [], ['my diary waiting'])
      expect(await hasSaved(first, '"payload"')).to.equal(true)
      expect(await hasSaved(first, 'my diary')).to.equal(!isEncrypted)
      await Promise.all([connect(first), connect(second)])
      for (const tab of [first, second]) await shows(tab, ['my diary'])
      await waitFor('no trace', async () => !(await hasSaved(first, book.topic)))
      expect(await hasSaved(first, 'author')).to.equal(false)
      expect(await countStored()).to.equal(1)
    })

    it(`doesn't bring back ${isEncrypted ? 'an encrypted' : 'a plain'} post that was removed after a lost reply`, async () => {
      book = { ...book, isEncrypted }
      const tab = await open()
      await postWithoutReply(tab, 'spam')
      await service.remove({ contentTopic: book.topic })
      leadMs = 60_000
      await shows(await open(tab, leadMs), [], ['spam waiting'])
      await connect(tab)
      await shows(tab, [], [], ['spam'])
      await dropsContent(tab)
      expect(await countStored()).to.equal(0)
    })
  }

  it('stores a post once whose reply was lost in a reload', async () => {
    const tab = await open()
    await postWithoutReply(tab, 'hello')
    leadMs = 60_000
    await connect(await open(tab, leadMs))
    await post(tab, 'next')
    await shows(tab, ['hello', 'next'])
    expect(await countStored()).to.equal(2)
  })

  it('keeps a stored post pending while the hook changes to a feed that has yet to list it', async () => {
    const tab = await openWithStoredPost('hello')
    await connect(tab)
    await shows(tab, ['hello'])
  })

  for (const [what, change] of Object.entries({
    room: { topic: '/book/1/other/plain' },
    storage: { storage: 'other' },
    account: { account: 'other' },
    key: { keyByte: 2 }
  })) {
    it(`doesn't take a stored post along to another ${what}`, async () => {
      book = { ...book, isEncrypted: true }
      const tab = await openWithStoredPost('private')
      const first = await tab.evaluate((given) => page.change(given), { ...book, ...change })
      expect(first).to.deep.equal([])
      await shows(tab, [], [], ['private'])
    })
  }

  it('forgets a stored post at a logout too', async () => {
    const tab = await openWithStoredPost('private')
    await tab.evaluate((name) => page.deletePendingPosts(name), `${book.storage}`)
    await shows(tab, [], [], ['private'])
  })

  it('fails only a refused post, and still has its reason after a reload', async () => {
    const tab = await open()
    await connect(tab)
    for (const data of ['ad', 'junk', 'fine']) await post(tab, data)
    const failed = [
      'ad failed ERR_REFUSED We have removed ads: has removed the message',
      'junk failed ERR_REFUSED'
    ]
    await shows(tab, ['fine'], failed)
    await connect(await open(tab))
    await shows(tab, ['fine'], failed)
    const other = await open()
    await shows(other, [], failed)
    await tab.evaluate(() => page.poster.pending.forEach(({ discard }) => discard()))
    await shows(other, [], [], ['ad', 'junk'])
    await waitFor('no trace', async () => !(await hasSaved(tab, book.topic)))
  })

  it('is waiting as soon as the device is offline', async () => {
    const tab = await open()
    await connect(tab)
    await post(tab, 'first')
    await shows(tab, ['first'])
    const pending = await tab.evaluate(async () => {
      Object.defineProperty(navigator, 'onLine', { value: false })
      await page.poster.post('second')
      return page.shown.pending
    })
    expect(pending).to.deep.equal(['second waiting'])
  })

  it('sends the posts of a frozen tab, and its own', async () => {
    const frozen = await open()
    await connect(frozen)
    await post(frozen, 'a')
    await shows(frozen, ['a'])
    const visible = await open()
    const setState = await freeze(frozen)
    await post(visible, 'b') // Without a light node, this tab doesn't wait for the lock yet.
    await connect(visible)
    await shows(visible, ['a', 'b'])
    await setState('active')
    await shows(frozen, ['a', 'b'])
    expect(await countStored()).to.equal(2)
  })

  it('takes over the sending for its own post, without waiting for a stuck tab', async () => {
    const stuck = await open()
    await stuck.evaluate(() => page.connect('ws://127.0.0.1:1', 66)) // It answers the other tab, but can't send.
    await post(stuck, 'a')
    const working = await open()
    await connect(working)
    await shows(working, [], ['a sending'])
    await post(working, 'b')
    await shows(working, ['a', 'b'])
  })

  it('takes over from a stuck tab for a post that was written before its cluster was known', async () => {
    const stuck = await open()
    await stuck.evaluate(() => page.connect('ws://127.0.0.1:1', 66))
    await post(stuck, 'a')
    const working = await open()
    await post(working, 'b')
    await connect(working)
    await shows(working, ['a', 'b'])
  })

  for (const [account, logOut] of [
    ['author', 'deletePendingPosts(storage)'],
    ['author', 'deletePendingPosts(storage, { account })'],
    ['author', 'deleteStorage(storage)'],
    [null, 'deletePendingPosts(storage)'],
    [null, 'deletePendingPosts(storage, { account })'],
    [null, 'deleteStorage(storage)']
  ] as const) {
    it(`forgets the posts of all tabs after ${logOut}, with the account ${account}`, async () => {
      book = { ...book, account }
      const [first, second] = [await open(), await open()]
      await post(first, 'private')
      await shows(second, [], ['private waiting'])
      await second.evaluate(`(({ storage, account }) => page.${logOut})(${JSON.stringify(book)})`)
      for (const tab of [first, second]) await shows(tab, [], [], ['private'])
      expect(await hasSaved(first, book.topic)).to.equal(false)
      await post(first, 'next')
      await shows(second, [], ['next waiting'], ['private'])
      await connect(second)
      await shows(second, ['next'], [], ['private'])
      await connect(first)
      await shows(first, ['next'], [], ['private'])
    })
  }

  it('logs out although a tab is frozen', async () => {
    const frozen = await open()
    await post(frozen, 'private')
    const visible = await open()
    const setState = await freeze(frozen)
    await visible.evaluate((name) => page.deletePendingPosts(name), `${book.storage}`)
    await setState('active')
    await shows(frozen, [], [], ['private'])
  })

  it('sends a post that was written at a damaged link', async () => {
    book = { ...book, around: 'damaged' }
    const tab = await open()
    await connect(tab)
    await post(tab, 'hello')
    await shows(tab, [], ['hello stored'])
    expect(await countStored()).to.equal(1)
  })

  it('keeps a post that is stored while its author is in another room', async () => {
    const tab = await open()
    await connect(tab)
    await post(tab, 'first')
    await shows(tab, ['first'])
    onPush = () => tab.evaluate(() => page.leave())
    await post(tab, 'second')
    await waitFor('its confirmation', async () => !(await hasSaved(tab, book.topic)))
    const back = await tab.evaluate(() => (page.logIn('author'), page.shown))
    expect(back.pending).to.deep.equal(['second stored'])
    await shows(tab, ['first', 'second'], [], ['first']) // An inline codec gets a new feed.
  })

  it('sends a saved post after a reload without a subscriber', async () => {
    const tab = await open()
    expect(await post(tab, 'hello')).to.equal('waiting')
    await tab.goto(served.url)
    await tab.evaluate((args) => page.createSilentPosters(...args), [address, book] as const)
    await waitFor('the post is stored', countStored)
  })

  it("doesn't show, send or delete the posts of another account", async () => {
    const tab = await open()
    await post(tab, 'private')
    for (const account of ['next', null]) {
      book = { ...book, account }
      await connect(await open(tab))
      await post(tab, `by ${account}`)
      await shows(tab, account ? ['by next'] : ['by next', 'by null'])
      await tab.evaluate((args) => page.deletePendingPosts(...args), [
        `${book.storage}`,
        { account }
      ] as const)
    }
    await tab.evaluate(() => page.logIn('author'))
    await shows(tab, ['by next', 'by null', 'private'])
  })

  for (const isSame of [false, true]) {
    it(`sends a new account's posts only once its promise gives ${isSame ? 'the same' : 'another'} light node`, async () => {
      const tab = await open()
      await tab.evaluate((given) => page.logInSlowly('first')(given), address)
      await post(tab, 'first')
      await shows(tab, ['first'])
      const finish = await tab.evaluateHandle(() => page.logInSlowly('second'))
      expect(await post(tab, 'second')).to.equal('waiting')
      await shows(tab, ['first'], ['second waiting'])
      await finish.evaluate((call, given) => call(given), isSame ? undefined : address)
      await shows(tab, ['first', 'second'], [], ['first']) // Another light node gets a new feed.
    })
  }

  it('sends for two accounts that post in turn through one light node', async () => {
    const tab = await open()
    const args = [address, book, ['one', 'two']] as const
    await tab.evaluate((given) => page.createSilentPosters(...given), args)
    await waitFor('both posts', async () => (await countStored()) === 2)
  })

  it('holds a post for its first account, or for the last one, but not for the next', async () => {
    book = { ...book, account: undefined }
    const tab = await open()
    await connect(tab)
    const postBefore = (account: string) =>
      tab.evaluate((next) => {
        page.logIn(undefined)
        const posting = page.poster.post(`before ${next}`)
        const { pending } = page.shown
        page.logIn(next)
        return posting.then((status) => [pending, status === 'failed'])
      }, account)
    for (const account of ['author', 'author', 'next']) {
      expect(await postBefore(account)).to.deep.equal([[], account === 'next'])
      await waitFor('the sending', async () => !(await hasSaved(tab, book.topic)))
    }
    expect(await countStored()).to.equal(2)
  })

  it('waits while its storage is named after a missing value', async () => {
    book = { ...book, storage: 'book undefined', account: null }
    const tab = await open()
    expect(await tab.evaluate(() => page.poster.error?.message)).to.include('"undefined"')
    expect(await hasSaved(tab, 'undefined')).to.equal(false)
  })

  it('keeps the post of another cluster to itself, and lets each tab send to its own', async () => {
    const [away, here] = [await open(), await open()]
    await away.evaluate(() => page.connect('ws://127.0.0.1:1', 67))
    await post(away, 'away')
    await connect(here)
    await post(here, 'here')
    await shows(here, ['here'], [], ['away'])
    await away.close()
    await connect(await open(here))
    await post(here, 'again')
    await shows(here, ['here', 'again'], [], ['away'])
  })

  it('sends a post for unknown nodes elsewhere only if the user retries it', async () => {
    const tab = await open()
    await tab.evaluate(() => page.connect('ws://127.0.0.1:1'))
    await post(tab, 'stray')
    await connect(await open(tab))
    await post(tab, 'next')
    await shows(tab, ['next'], ['stray failed ERR_NOT_STORED'])
    await tab.evaluate(() => page.poster.pending[0]?.retry())
    await shows(tab, ['next', 'stray'])
  })

  it("without a storage, keeps a post until the light node arrives, but not for the next user's", async () => {
    book = { ...book, storage: false }
    const tab = await open()
    const early = post(tab, 'early')
    await shows(tab, [], ['early waiting'])
    await connect(tab)
    expect([await early, await post(tab, 'junk')]).to.deep.equal(['stored', 'failed'])
    await shows(tab, ['early'], ['junk failed ERR_REFUSED'])
    expect(await hasSaved(tab, book.topic)).to.equal(false)
    await connect(tab)
    await shows(tab, ['early'], [], ['early', 'junk'])
  })
})
