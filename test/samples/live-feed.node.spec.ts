// Runs `useFeed` and the React components of docs/feed.md, on a server and in Chromium.
import { expect } from 'chai'
import * as React from 'react'
import { renderToString } from 'react-dom/server'
import { LightPushClient, text } from 'waku-light'
import { encrypted } from 'waku-light/encryption'
import { useFeed, usePost } from 'waku-light/react'
import { TOPIC, texts } from '../helpers/history-node.ts'
import { waitFor } from '../helpers/wait-for.ts'
import { FEED_GUIDE } from './feed-app.ts'
import {
  call,
  connect,
  draft,
  expectLogged,
  open,
  post,
  readPage,
  shows,
  tab,
  useLiveFeedPage
} from './live-feed-page.ts'
import { readRecipe, run } from './recipes.ts'

describe('the live feed in React [slow]', () => {
  useLiveFeedPage()

  /** Gives the probes a promise of a light node. */
  const provideNode = (address: string) =>
    tab.evaluate(
      `void (page.scope.node = page.scope.createLightNode({ serviceNodes: ['${address}'] }))`
    )
  const says = (id: string, words: string) =>
    waitFor(
      `${id} says ${words}`,
      async () => (await tab.locator(`#${id}`).textContent()) === words
    )
  const loadOlder = (id: string) => tab.evaluate(`page.results.${id}.at(-1).loadOlder()`)
  /** Returns what a probe has rendered since the last call, without repetitions. */
  const takeRenders = (id: string) =>
    tab.evaluate<string[]>(
      `[...new Set(page.results.${id}.splice(0).map((one) => [one.status, ...one.messages.map(({ data }) => data)].join(' ')))]`
    )
  const CRITERIA = '{ contentTopics: [topic] }'

  it('starts during an outage, and then pages, posts and follows in Strict Mode', async () => {
    const service = await open(30)
    await service.stop()
    await call('connect', service.address)
    await tab.getByText('Cannot read posts. Still trying…').waitFor()
    await service.start()
    await shows(texts(10, 30))
    expectLogged(/^cannot connect to \S+, probably because/)
    await tab.getByText('Older posts').click()
    await shows(texts(0, 30))
    await service.add(30, 32)
    await post('<b>hello</b>')
    await shows([...texts(0, 32), '<b>hello</b>'])
    await waitFor('an empty draft', async () => !(await draft()))
    expect(await tab.getByRole('alert').or(tab.getByText('Older posts')).count()).to.equal(0)
  })

  it('keeps its older pages in a hidden Activity, in another room, and while it is gone', async () => {
    const service = await open(30)
    await call('connect', service.address)
    await shows(texts(10, 30))
    await tab.getByText('Older posts').click()
    await shows(texts(0, 30))
    await call('show', { mode: 'hidden' })
    await tab.locator('main').waitFor({ state: 'hidden' })
    await service.add(30, 32)
    await call('show', { mode: 'visible' })
    await shows(texts(0, 32))
    expect(await tab.evaluate('page.calls.page'), 'pages').to.equal(2)

    await tab.getByLabel('New post').fill('for the lobby')
    await call('show', { room: 'other' })
    await shows([])
    expect(await draft()).to.equal('')
    await post('elsewhere')
    await shows(['elsewhere'])
    await service.add(32, 33)
    await call('show', { room: 'lobby' })
    await shows(texts(0, 33))
    await call('show', { mode: 'gone' })
    await shows([])
    await service.add(33, 34)
    await call('show', { mode: 'visible' })
    await shows(texts(0, 34))
    expect(await tab.evaluate('page.calls.page'), 'pages').to.equal(3)
  })

  for (const isPromise of [true, false]) {
    it(`is hydrated with ${isPromise ? 'a promise' : 'a light node'}, and ignores a refreshed page`, async () => {
      const service = await open(30)
      const initialPage = await readPage(service.address)
      const recipe = readRecipe(FEED_GUIDE, 'LiveFeed', 'tsx').replace('export ', '')
      const { Activity, createElement, useEffect, useSyncExternalStore } = React
      const imports = { React, useEffect, useSyncExternalStore, useFeed, usePost, text }
      const LiveFeed = await run(`${recipe}; return LiveFeed`, imports)
      const feed = createElement(LiveFeed, { room: 'lobby', account: null, initialPage })
      const html = renderToString(createElement(Activity, null, feed))
      expect(html, 'each press of Enter would be a post after hydration').to.include(
        '<button disabled'
      )
      expect(html.match(/(?<=<li>)\w+/g)).to.deep.equal(texts(10, 30).reverse())

      await service.add(30, 31)
      await call('hydrate', html, initialPage, service.address, isPromise)
      await shows(texts(10, 31))
      expect(await tab.evaluate('[first.isConnected, page.calls.page]')).to.deep.equal([true, 0])
      await tab.getByText('Older posts').click()
      await shows(texts(0, 31))
      await call('show', { initialPage: await readPage(service.address) })
      await service.add(31, 32)
      await shows(texts(0, 32))
    })
  }

  it('compares inline arguments by value, and keeps an inline codec and strategy', async () => {
    const service = await open(60)
    await provideNode(service.address)
    const inline = (topics: string, at: number) =>
      `node, { contentTopics: [${topics}], timeStart: new Date(0) },
      { codec: text(), strategy: sources(1), around: new Date(${service.timeOf(at)}), pageSize: 10 }`
    await call('probe', { a: inline(`topic, '/team-chat/1/b/plain'`, 30) })
    await says('a', 'ready ready m25 10')
    await loadOlder('a')
    await call('probe', { a: inline(`'/team-chat/1/b/plain', topic`, 30) })
    await says('a', 'ready ready m15 20')
    await call('probe', { a: inline(`'/team-chat/1/b/plain', topic`, 50) })
    await says('a', 'ready ready m45 10')
    await call('probe', { a: inline(`'/team-chat/1/b/plain', topic`, 30) })
    await says('a', 'ready ready m15 20')
    expect(await tab.evaluate('page.calls')).to.deep.equal({ page: 3, subscribe: 0 })
    await tab.evaluate('page.results.a.at(-1).loadNewer()')
    await says('a', 'ready ready m15 30')
  })

  it('shares a feed between components, and has it in the first render after going back', async () => {
    const service = await open(50)
    await provideNode(service.address)
    const args = `node, ${CRITERIA}, { codec }`
    await call('probe', {
      a: args,
      b: `node, ${CRITERIA}, { pageSize: 20, filter: true, codec }`,
      otherCodec: `node, ${CRITERIA}, { codec: text() }`,
      oneStrategy: `node, ${CRITERIA}, { codec, strategy: sources(1) }`,
      otherStrategy: `node, ${CRITERIA}, { codec, strategy: sources(1) }`,
      polls: `node, ${CRITERIA}, { codec, filter: false }`
    })
    const others = ['otherCodec', 'oneStrategy', 'otherStrategy', 'polls']
    for (const id of ['a', ...others]) await says(id, 'ready ready m30 20')
    await loadOlder('a')
    await says('b', 'ready ready m10 40')
    for (const id of others) await says(id, 'ready ready m30 20')
    await waitFor('the subscriptions', () => tab.evaluate('page.calls.subscribe >= 4'))
    expect(await tab.evaluate('page.calls')).to.deep.equal({ page: 6, subscribe: 4 })

    await call('probe', {})
    await tab.locator('#a').waitFor({ state: 'detached' })
    await call('probe', { back: args })
    await says('back', 'ready ready m10 40')
    expect(await tab.evaluate('page.results.back[0].messages.length')).to.equal(40)
    await tab.evaluate('page.scope.node.then((node) => node.close())')
    await says('back', 'failed closed m10 40 ERR_CLOSED')
    await call('probe', {})
    await tab.locator('#back').waitFor({ state: 'detached' })
    await call('probe', { late: args })
    await says('late', 'failed closed ERR_CLOSED')
  })

  it('opens another feed for another key or date, without the page of the last one', async () => {
    const service = await open(30)
    const lightPush = new LightPushClient(await connect(service.address))
    for (const byte of [1, 2]) {
      const codec = encrypted(text(), { key: new Uint8Array(32).fill(byte) })
      await lightPush.push({ contentTopic: TOPIC, data: `secret${byte}` }, { codec })
    }
    await provideNode(service.address)
    const page = await readPage(service.address)
    await tab.evaluate(`page.scope.initialPage = ${JSON.stringify(page)}`)
    const withPage = (options: string) => ({ a: `node, ${CRITERIA}, { initialPage, ${options} }` })
    await call('probe', withPage('codec'))
    await says('a', 'ready ready m10 20')
    await call('probe', withPage(`codec, around: new Date(${service.timeOf(12)})`))
    await says('a', 'ready ready m2 20')
    for (const byte of [1, 2]) {
      await call(
        'probe',
        withPage(`codec: encrypted(text(), { key: new Uint8Array(32).fill(${byte}) })`)
      )
      await says('a', `ready ready secret${byte} 1`)
    }
  })

  it('keeps the first initial page until the light node arrives, even if another component has none', async () => {
    const service = await open(30)
    await tab.evaluate(
      `page.scope.initialPage = ${JSON.stringify(await readPage(service.address))}`
    )
    await service.stop()
    const both = (node: string) => ({
      badge: `${node}, ${CRITERIA}, { codec }`,
      list: `${node}, ${CRITERIA}, { codec, initialPage }`
    })
    await call('probe', both('undefined'))
    await says('list', 'ready connecting m10 20')
    await tab.evaluate('page.scope.initialPage = { ...page.scope.initialPage, messages: [] }')
    await call('probe', both('undefined'))
    await provideNode(service.address)
    await call('probe', both('node'))
    await says('list', 'ready connecting m10 20 ERR_NO_USABLE_PEER')
    await service.start()
    await says('badge', 'ready ready m10 20')
    await loadOlder('list')
    await says('badge', 'ready ready m0 30')
    expect(
      await tab.evaluate('page.results.list.every((one) => one.messages.length >= 20)')
    ).to.equal(true)
  })

  it('takes a new promise in each render, and reports what cannot work as an error', async () => {
    const service = await open(1)
    await provideNode(service.address)
    await call('probe', {
      wrapped: `(async () => node)(), ${CRITERIA}, { codec }`,
      allTopics: 'node, {}, { codec }',
      rejected: `globalThis.rejected ??= createLightNode({}), ${CRITERIA}, { codec }`,
      inline: `createLightNode({ serviceNodes: [] }), ${CRITERIA}, { codec }`,
      noNode: `{}, ${CRITERIA}, { codec }`,
      damagedLink: `node, ${CRITERIA}, { codec, around: 'damaged' }`,
      noPage: `node, ${CRITERIA}, { codec, initialPage: {} }`,
      noOptions: `node, ${CRITERIA}`
    })
    for (const id of ['wrapped', 'allTopics']) await says(id, 'ready ready m0 1')
    for (const id of ['rejected', 'inline', 'noNode'])
      await says(id, 'failed closed ERR_INVALID_ARGUMENT')
    for (const id of ['damagedLink', 'noPage', 'noOptions'])
      await says(id, 'failed ready ERR_INVALID_ARGUMENT')
    expect(await tab.evaluate('page.results.inline.at(-1).error.message')).to.include(
      'on every render'
    )
    expect(await tab.evaluate('Object.values(page.results).flat().length')).to.be.below(200)
  })

  it('follows an async function through errors and many logins', async () => {
    const service = await open(1)
    const getNode = `(async () => globalThis.current ?? Promise.reject(Object.assign(new Error(), { code: 'LOG_IN' })))()`
    for (let logins = 0; logins < 5; logins++) {
      await call('probe', { a: `${getNode}, ${CRITERIA}, { codec }` })
      await says('a', 'failed closed LOG_IN')
      await provideNode(service.address)
      await tab.evaluate('void (globalThis.current = page.scope.node)')
      await call('probe', { a: `${getNode}, ${CRITERIA}, { codec }` })
      await says('a', 'ready ready m0 1')
      await tab.evaluate('globalThis.current = undefined')
    }
  })

  it('waits while its topics are undefined, also beside a feed of all topics or of none', async () => {
    const service = await open(1)
    await provideNode(service.address)
    const lists = {
      all: 'node, {}, { codec }',
      none: 'node, { contentTopics: [] }, { codec }',
      a: 'node, { contentTopics: globalThis.rooms }, { codec }'
    }
    await call('probe', lists)
    await says('all', 'ready ready m0 1')
    await says('none', 'ready ready')
    expect(await takeRenders('a')).to.deep.equal(['loading'])
    for (const [rooms, words] of [
      [[TOPIC], 'ready ready m0 1'],
      [undefined, 'loading ready'],
      [[], 'ready ready']
    ] as const) {
      await tab.evaluate(`globalThis.rooms = ${JSON.stringify(rooms)}`)
      await call('probe', lists)
      await says('a', words)
    }
  })

  it('fails for a date that changes on every render', async () => {
    const service = await open(1)
    await provideNode(service.address)
    const criteria = '{ contentTopics: [topic], timeStart: new Date(Date.now() - 86_400_000) }'
    await call('probe', { a: `node, ${criteria}, { codec }` })
    await says('a', 'failed closed ERR_INVALID_ARGUMENT')
    expect(await tab.evaluate('page.results.a.at(-1).error.message')).to.include('on every render')
  })

  for (const isUp of [true, false]) {
    it(`stops asking a node that is ${isUp ? 'up' : 'down'} for values that change on every render, until they are stable`, async () => {
      const service = await open(1)
      if (!isUp) await service.stop()
      await provideNode(service.address)
      const lists = {
        start: `node, { contentTopics: [topic], timeStart: new Date(Date.now() - 86_400_000) }, { codec }`,
        around: `node, ${CRITERIA}, { codec, around: new Date() }`,
        random: `node, ${CRITERIA}, { codec: { ...codec, keyId: String(Math.random()) } }`
      }
      await call('repeat', lists, 20, 100)
      for (const id of Object.keys(lists)) await says(id, 'failed closed ERR_INVALID_ARGUMENT')
      const calls = await tab.evaluate('page.calls')
      await takeRenders('start')
      await call('repeat', lists, 20, 75)
      expect(await takeRenders('start')).to.deep.equal(['failed'])
      expect(await tab.evaluate('page.calls')).to.deep.equal(calls)

      if (!isUp) await service.start()
      await call('probe', { start: `node, ${CRITERIA}, { codec }` })
      await says('start', 'ready ready m0 1')
    })
  }

  it('follows a user who types a room name or drags a date', async () => {
    const service = await open(1)
    await provideNode(service.address)
    const lists = {
      room: `node, { contentTopics: [tick < 300 ? '/team-chat/1/' + tick + '/plain' : topic] }, { codec }`,
      date: `node, { contentTopics: [topic], timeStart: new Date(tick) }, { codec }`
    }
    await call('repeat', lists, 16, 300)
    for (const id of Object.keys(lists)) {
      await says(id, 'ready ready m0 1')
      expect(await takeRenders(id)).to.not.include('failed')
    }
  })

  for (const isClosedFirst of [true, false]) {
    it(`clears the list of a light node that is closed ${isClosedFirst ? 'before' : 'after'} a new promise is passed`, async () => {
      const service = await open(1)
      const initialPage = await readPage(service.address)
      const messages = initialPage.messages.map((one) => ({ ...one, data: 'private' }))
      await tab.evaluate(`page.scope.initialPage = ${JSON.stringify({ ...initialPage, messages })}`)
      await provideNode(service.address)
      const lists = { a: `node, ${CRITERIA}, { codec, initialPage }` }
      await call('probe', lists)
      await says('a', 'ready ready private 1')
      await tab.evaluate('void (globalThis.alice = page.scope.node)')
      const logOut = () => tab.evaluate('alice.then((node) => node.close())')
      if (isClosedFirst) {
        await logOut()
        await says('a', 'failed closed private 1 ERR_CLOSED')
      }

      await takeRenders('a')
      await tab.evaluate(
        'void (page.scope.node = new Promise((resolve) => (globalThis.logIn = resolve)))'
      )
      await call('probe', lists)
      if (!isClosedFirst) {
        await waitFor('a render', () => tab.evaluate('page.results.a.length'))
        expect(await takeRenders('a')).to.deep.equal(['ready private'])
        await logOut()
      }
      await says('a', 'loading connecting')
      await tab.evaluate(
        `logIn(page.scope.createLightNode({ serviceNodes: ['${service.address}'] }))`
      )
      await says('a', 'ready ready m0 1')
      expect(await takeRenders('a')).to.deep.equal(['loading', 'ready m0'])
    })
  }

  /** Returns the source of a codec that puts a mark before each text. */
  const marking = (mark: string, keyId?: string) =>
    `{ keyId: ${JSON.stringify(keyId)}, decode: (message) => ({ data: '${mark}' + codec.decode(message).data }) }`
  const hasPosts = (id: string, posts: string) =>
    waitFor(`${id} lists ${posts}`, async () => {
      const data = `page.results.${id}?.at(-1).messages.map(({ data }) => data).join(' ')`
      return (await tab.evaluate(data)) === posts
    })

  it('decodes new posts with the latest codec, and the whole list for another keyId', async () => {
    const service = await open(1)
    await provideNode(service.address)
    const use = (codec: string) => call('probe', { a: `node, ${CRITERIA}, { codec: ${codec} }` })
    await use(marking('a-'))
    await hasPosts('a', 'a-m0')
    await use(marking('b-'))
    await service.add(1, 2)
    await hasPosts('a', 'a-m0 b-m1')
    await use(marking('c-', 'other'))
    await service.add(2, 3)
    await hasPosts('a', 'c-m0 c-m1 c-m2')
    await use(marking('d-'))
    await hasPosts('a', 'a-m0 b-m1 d-m2')
  })

  it('keeps a changed codec away from the components that share a feed, or join it later', async () => {
    const service = await open(1)
    await provideNode(service.address)
    await tab.evaluate(`{ const { codec } = page.scope; page.scope.marked = ${marking('x-')} }`)
    const [plain, marked] = ['codec', 'marked'].map((one) => `node, ${CRITERIA}, { codec: ${one} }`)
    await call('probe', { a: plain, b: plain, c: plain })
    await hasPosts('c', 'm0')
    await call('probe', { a: marked, b: plain, c: marked })
    await service.add(1, 2)
    for (const id of ['a', 'c']) await hasPosts(id, 'x-m0 x-m1')
    await hasPosts('b', 'm0 m1')

    const inPagesOfFive = (args = '') => args.replace('{ codec', '{ pageSize: 5, codec')
    await call('probe', { first: inPagesOfFive(plain) })
    await hasPosts('first', 'm0 m1')
    await call('probe', { first: inPagesOfFive(marked) })
    await service.add(2, 3)
    await hasPosts('first', 'm0 m1 x-m2')
    await call('probe', {
      first: inPagesOfFive(marked),
      d: inPagesOfFive(plain),
      e: inPagesOfFive(marked)
    })
    await hasPosts('d', 'm0 m1 m2')
    await hasPosts('e', 'x-m0 x-m1 x-m2')
  })

  for (const [name, style, end] of [
    ['a feed', {}, 1e6],
    ['a chat', { display: 'flex', flexDirection: 'column-reverse' }, -1e6]
  ] as const) {
    it(`fills ${name} by infinite scroll, and holds its position`, async () => {
      const service = await open(100)
      await provideNode(service.address)
      await call('scroll', style)
      await shows(texts(70, 100))
      const top = `[...document.querySelectorAll('p')].find((row) => row.textContent === 'm70').getBoundingClientRect().top`
      const before = await tab.evaluate(
        `document.querySelector('section').scrollTop = ${end}; ${top}`
      )
      await shows(texts(60, 100))
      await service.add(100, 103)
      await shows(texts(60, 103))
      expect(await tab.evaluate(top)).to.be.closeTo(before as number, 1)
    })
  }

  for (const [name, props, scroller] of [
    ['a box', { style: { height: 500, overflow: 'auto' } }, "document.querySelector('section')"],
    [
      'a page with a spinner',
      { style: { paddingTop: 500 }, hasSpinner: true },
      'document.scrollingElement'
    ]
  ] as const) {
    it(`loads one page for each scroll to the top of ${name}, and holds its position`, async () => {
      const service = await open(120)
      await provideNode(service.address)
      await call('chat', props)
      for (const oldest of [80, 40]) {
        await shows(texts(oldest, 120).reverse())
        const top = `[...document.querySelectorAll('p')].find((row) => row.textContent === 'm${oldest}').getBoundingClientRect().top`
        const before = await tab.evaluate(`${scroller}.scrollTop = 0; ${top}`)
        await shows(texts(oldest - 40, 120).reverse())
        expect(await tab.evaluate(top)).to.be.closeTo(before as number, 1)
      }
    })
  }

  it('has a plain poster with Retry and Discard', async () => {
    let isClosed = true
    const service = await open(0, { validate: () => !isClosed || { reason: 'We are closed' } })
    await tab.evaluate(`(async ({ createFeed, createLightNode, createPoster, StoreClient, text }) => {
      const store = new StoreClient(await createLightNode({ serviceNodes: ['${service.address}'] }))
      const contentTopics = ['${TOPIC}']
      ${readRecipe(FEED_GUIDE, 'createPoster(')}
      await poster.post('again')
    })(page.imports)`)
    await tab.getByText('again (We are closed)').waitFor()
    isClosed = false
    await tab.getByText('Discard').first().click()
    await tab.getByText('hello').waitFor({ state: 'detached' })
    await tab.getByText('Retry').click()
    await shows([])
    const { messages } = await readPage(service.address)
    expect(messages.map(({ data }) => data)).to.deep.equal(['again'])
  })

  it('shows a refused post with its reason, and sends it again on request', async () => {
    let isClosed = true
    const service = await open(0, { validate: () => !isClosed || { reason: 'We are closed' } })
    await call('connect', service.address)
    for (const words of ['one', 'two']) {
      await post(words)
      await tab.getByText(`${words} (We are closed)`).waitFor()
    }
    isClosed = false
    await tab.getByText('Discard').first().click()
    await tab.getByText('two').waitFor({ state: 'detached' })
    await tab.getByText('Retry').click()
    await shows(['one'])
    expect([await draft(), await tab.getByRole('alert').count()]).to.deep.equal(['', 0])
  })
})
