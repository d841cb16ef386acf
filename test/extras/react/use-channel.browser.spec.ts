import { expect } from 'chai'
import { Activity, createElement, StrictMode, useLayoutEffect } from 'react'
import { flushSync } from 'react-dom'
import { createRoot, hydrateRoot, type Root } from 'react-dom/client'
import {
  type ChannelOptions,
  deleteStorage,
  forgetTopic,
  listTopics,
  openChannel,
  text
} from 'waku-light/channel'
import { createKey, encrypted } from 'waku-light/encryption'
import { createLightNode, type LightNode } from 'waku-light/node'
import { type ChannelState, useChannel } from 'waku-light/react'
import { serviceNodes } from '../../browser/service-nodes.ts'
import type { ServiceNodes } from '../../browser/start-service-nodes.ts'
import { waitFor } from '../../helpers/wait-for.ts'
import { createPage } from './pages.ts'

interface Props {
  readonly topic: string | undefined
  readonly secret?: Uint8Array
  readonly options?: Partial<ChannelOptions<string>>
  /** Sent before the hook's own effect has run. */
  readonly greeting?: string
}

describe('useChannel', () => {
  let servers: ServiceNodes
  let root: Root
  let container: HTMLElement
  let storage: string
  let [a, b] = ['', '']
  let renders: { readonly props: Props; readonly state: ChannelState<string> }[]
  let nodes: LightNode[]

  before(async () => {
    servers = await serviceNodes()
  })
  after(async () => await servers.close())
  beforeEach(() => {
    storage = `react-${crypto.randomUUID()}`
    a = `/react/1/a-${storage}/text`
    b = `/react/1/b-${storage}/text`
    renders = []
    nodes = []
    container = document.createElement('div')
    root = createRoot(container)
  })
  afterEach(async () => {
    root.unmount()
    await allClosed()
    await Promise.all([storage, `${storage}-2`].map(deleteStorage))
  })

  async function connect(): Promise<LightNode> {
    const { clusterId, shards, addresses } = servers
    const network = { clusterId, shards }
    const node = await createLightNode({ network, serviceNodes: addresses.flat() })
    nodes.push(node)
    return node
  }

  function Room(props: Props) {
    const { topic, secret, options, greeting } = props
    const state = useChannel(topic, {
      codec: secret ? encrypted(text(), { key: secret.slice() }) : text(),
      storage,
      connect: () => connect(),
      ...options
    })
    const { send } = state
    useLayoutEffect(() => {
      if (greeting) send(greeting, { key: greeting }).catch(reportError)
    }, [send, greeting])
    renders.push({ props, state })
    return createElement('p', null, `${state.status.connection}: ${textsOf(state).join()}`)
  }

  const toElement = (props: Props) => createElement(StrictMode, null, createElement(Room, props))
  const latest = () => renders.at(-1)!.state
  const textsOf = ({ messages }: Pick<ChannelState<string>, 'messages'>) =>
    messages.map(({ data }) => data)
  const shows = (expected: string) => waitFor(expected, () => container.textContent === expected)
  const allClosed = () =>
    waitFor('all nodes are closed', () => nodes.every(({ state }) => state.status === 'closed'))

  function render(props: Props): ChannelState<string> {
    flushSync(() => root.render(toElement(props)))
    return latest()
  }

  it('opens one channel in strict mode, with inline options, and closes it', async () => {
    const props = { topic: a, secret: createKey(), options: { storage: undefined } }
    const { send } = render(props)
    await send('hello')
    await shows('live: hello')
    const { channel } = latest()
    expect(render({ ...props })).to.include({ channel, send })
    expect(nodes).to.have.length(1)
    root.unmount()
    await allClosed()
  })

  it('sends in order what was written before the channel was open', async () => {
    const { send, channel } = render({ topic: a, greeting: 'one' })
    expect(channel).to.equal(undefined)
    await Promise.all([send('two'), send('three')])
    await shows('live: one,two,three')
  })

  it('never shows or sends under the wrong topic, and keeps the connection', async () => {
    const first = render({ topic: a })
    await first.send('in a')
    await shows('live: in a')
    await render({ topic: b }).send('in b')
    await first.send('late in a')
    await shows('live: in b')
    render({ topic: a })
    await shows('live: in a,late in a')
    for (const { props, state } of renders) {
      const letter = props.topic === a ? 'a' : 'b'
      expect(textsOf(state).filter((one) => !one.endsWith(letter))).to.deep.equal([])
    }
    expect(nodes).to.have.length(1)
  })

  it('opens another channel for another key or storage', async () => {
    const [secret, other] = [createKey(), createKey()]
    await render({ topic: a, secret }).send('secret')
    expect(render({ topic: a, secret: other }).messages).to.deep.equal([])
    await latest().send('other')
    await shows('live: other')
    await latest().channel!.flush()
    const second = render({ topic: a, secret: other, options: { storage: `${storage}-2` } })
    expect(second.messages).to.deep.equal([])
    await shows('live: other')
    expect(latest().messages[0]?.isOwn).to.equal(false)
  })

  it('opens nothing without a topic, and refuses to send', async () => {
    const error = await render({ topic: undefined })
      .send('lost?')
      .catch((one) => one)
    expect(error).to.include({ code: 'ERR_INVALID_ARGUMENT', parameter: 'contentTopic' })
    expect((await indexedDB.databases()).map(({ name }) => name)).to.not.include(storage)
  })

  it('reports why opening has failed, until the topic is right', async () => {
    const sending = render({ topic: 'lobby' })
      .send('hello')
      .catch((one) => one)
    const error = await waitFor('the error', () => latest().error)
    expect(error).to.include({ code: 'ERR_INVALID_ARGUMENT' })
    expect(await sending).to.equal(error)
    expect(render({ topic: a }).error).to.equal(undefined)
    await shows('live: ')
  })

  it('shows that the storage was deleted', async () => {
    await render({ topic: a }).send('hello')
    await deleteStorage(storage)
    await shows('offline: ')
    expect(latest().error).to.include({ code: 'ERR_STORAGE' })
  })

  for (const [title, remove] of Object.entries({
    'a logout before unmounting': async () => {
      await deleteStorage(storage)
      root.unmount()
    },
    'a logout that is still running': async () => {
      root.unmount()
      await allClosed()
      deleteStorage(storage).catch(reportError)
    },
    'forgetting the topic': async () => {
      root.unmount()
      await forgetTopic(storage, a)
    }
  })) {
    it(`refuses a late send after ${title}, and creates nothing again`, async () => {
      const { send } = render({ topic: a })
      await shows('live: ')
      await remove()
      for (const data of ['late', 'later']) {
        expect(await send(data).catch((error) => error)).to.include({ reason: 'lost' })
      }
      expect(await listTopics(storage)).to.deep.equal([])
      const names = (await indexedDB.databases()).map(({ name }) => name)
      expect(names.includes(storage)).to.equal(title.startsWith('forgetting'))
    })
  }

  for (const [title, logOut] of Object.entries({
    'works again': async () => {},
    'stays closed after a logout': () => deleteStorage(storage),
    'stays closed after its topic was forgotten': () => forgetTopic(storage, a)
  })) {
    it(`${title} when a hidden Activity is shown`, async () => {
      const children = toElement({ topic: a })
      const show = (mode: 'hidden' | 'visible') =>
        flushSync(() => root.render(createElement(Activity, { mode, children })))
      show('visible')
      await latest().send('secret')
      await shows('live: secret')
      for (let visit = 0; visit < 2; visit++) {
        show('hidden')
        await allClosed()
        await logOut()
        show('visible')
        if (title === 'works again') {
          await shows('live: secret')
        } else {
          expect(
            await latest()
              .send('again')
              .catch((error) => error)
          ).to.include({ reason: 'lost' })
          await waitFor('the error', () => latest().error)
          expect([latest().messages, await listTopics(storage)]).to.deep.equal([[], []])
        }
      }
    })
  }

  it('refuses a late send after a logout in the middle of opening', async () => {
    const earlier = await openChannel(a, { codec: text(), storage, connect })
    await earlier.send('saved')
    await earlier.flush()
    await earlier.synced()
    await earlier.close()
    let logout: Promise<void> | undefined
    const decode = () => {
      logout ??= deleteStorage(storage)
      return { data: '' }
    }
    const { send } = render({ topic: a, options: { codec: { ...text(), decode } } })
    expect(await waitFor('the error', () => latest().error)).to.include({ reason: 'lost' })
    root.unmount()
    await logout
    expect(await send('late').catch((error) => error)).to.include({ reason: 'lost' })
  })

  it('takes the late sends of two components that have opened a new topic together', async () => {
    const { now } = Date
    let aheadMs = 0
    Date.now = () => now() + aheadMs++ // Each would note another time.
    try {
      const rooms = [1, 2].map((key) => createElement(Room, { key, topic: a }))
      flushSync(() => root.render(rooms))
      await waitFor('both', () => new Set(renders.map(({ state }) => state.channel)).size === 3)
    } finally {
      Date.now = now
    }
    const sends = new Set(renders.map(({ state }) => state.send))
    root.unmount()
    await Promise.resolve()
    expect(await Promise.all([...sends].map((send) => send('late')))).to.have.length(2)
  })

  it('refuses a late send once the next user has the storage', async () => {
    const { send } = render({ topic: a })
    await shows('live: ')
    root.unmount()
    await deleteStorage(storage)
    const next = await openChannel(a, { codec: text(), storage, connect })
    const error = await send('late').catch((one) => one)
    await next.close()
    expect(error).to.include({ reason: 'lost' })
    expect(await listTopics(storage)).to.deep.include.members([
      { contentTopic: a, messages: 0, bytes: 0, unsent: 0, consumers: [] }
    ])
  })

  it('opens the channel again after the storage has failed', async () => {
    const { open } = IDBFactory.prototype
    IDBFactory.prototype.open = () => {
      throw new DOMException('the connection was lost', 'UnknownError')
    }
    try {
      render({ topic: a })
      expect(await waitFor('the error', () => latest().error)).to.include({ reason: 'failed' })
    } finally {
      IDBFactory.prototype.open = open
    }
    await shows('live: ')
    expect(latest().error).to.equal(undefined)
  })

  it('keeps a message, and closes the channel, if it is unmounted while opening', async () => {
    const sending = render({ topic: a }).send('goodbye')
    root.unmount()
    await sending
    const channel = await openChannel(a, { codec: text(), storage, connect })
    expect(textsOf(channel)).to.deep.equal(['goodbye'])
    await channel.flush()
    await channel.close()
    await allClosed() // The storage would keep its node for a channel that is still open.
  })

  it('delivers a message that is sent after the last component is gone', async () => {
    // The five seconds that it gets never end here, because a busy machine needs longer to connect.
    const { timeout } = AbortSignal
    AbortSignal.timeout = (ms) =>
      ms === 5_000 ? new AbortController().signal : timeout.call(AbortSignal, ms)
    try {
      const { send } = render({ topic: a })
      root.unmount()
      await send('goodbye')
      await waitFor('a node', () => nodes.length > 0)
      await allClosed()
    } finally {
      AbortSignal.timeout = timeout
    }
    const reader = await openChannel(a, { codec: text(), connect })
    await reader.synced().finally(() => reader.close())
    expect(textsOf(reader)).to.deep.equal(['goodbye'])
  })

  it('hydrates what a server has rendered', async () => {
    await render({ topic: a }).send('stored')
    root.unmount()
    container = Object.assign(document.createElement('div'), { innerHTML: '<p>offline: </p>' })
    const paragraph = container.firstChild
    root = hydrateRoot(container, toElement({ topic: a }), { onRecoverableError: reportError })
    await shows('live: stored')
    expect(container.firstChild).to.equal(paragraph)
  })

  describe('with an initial page', () => {
    const key = createKey()
    const signedBy = (signingKey?: Uint8Array) => encrypted(text(), { key, signingKey })
    const isOpen = () => waitFor('the channel', () => latest().channel)
    const allShown = () => [...new Set(renders.map(({ state }) => textsOf(state).join()))]

    /** Stays offline, so that nothing replaces the page. Each render has a new page object. */
    function renderPage(options: Props['options'] = {}, props: Partial<Props> = {}) {
      const initialPage = createPage(a, 'one', 'two')
      const never = () => new Promise<never>(() => {})
      return render({ topic: a, ...props, options: { initialPage, connect: never, ...options } })
    }

    it('shows it in each render, and keeps the channel when the prop changes', async () => {
      renderPage()
      const channel = await isOpen()
      expect(renderPage({ initialPage: undefined }).channel).to.equal(channel)
      expect(allShown()).to.deep.equal(['one,two'])
      expect(textsOf(renderPage({}, { topic: b }))).to.deep.equal([])
      expect(textsOf(renderPage()), 'a page that was used').to.deep.equal([])
      renderPage({}, { topic: b })
      expect(textsOf(renderPage({ initialPage: createPage(a, 'new') }))).to.deep.equal(['new'])
    })

    it('keeps it when the signing key has loaded, but not a post that was hidden', async () => {
      const { messages } = renderPage({ codec: signedBy() })
      await (await isOpen()).remove(messages[0]!.id)
      await shows('offline: two')
      renders = []
      renderPage({ codec: signedBy(createKey()) })
      await isOpen()
      expect(allShown()).to.deep.equal(['two'])
    })

    it('does not bring it back after the channel has replaced it', async () => {
      renderPage({ connect })
      await shows('live: ')
      renders = []
      renderPage({ connect, pageSize: 10 })
      await isOpen()
      expect(allShown()).to.deep.equal([''])
    })

    it('passes on what the channel has read, also without a storage', async () => {
      await renderPage({ connect, storage: undefined, codec: signedBy() }).send('new')
      await latest().channel!.flush()
      await latest().channel!.synced()
      await shows('live: new')
      renders = []
      renderPage({ storage: undefined, codec: signedBy(createKey()) })
      await isOpen()
      expect(allShown()).to.deep.equal(['new'])
    })

    it('marks its posts as own when ownSigner is added', async () => {
      const messages = createPage(a, 'mine').messages.map((one) => ({
        ...one,
        signer: '02'.repeat(33)
      }))
      renderPage({ initialPage: { messages } })
      await isOpen()
      renderPage({ ownSigner: new Uint8Array(33).fill(2) })
      expect((await isOpen()).messages[0]?.isOwn).to.equal(true)
    })

    it('drops it while an Activity is hidden, which would miss a logout', async () => {
      const show = (mode: 'hidden' | 'visible', topic: string) => {
        const never = () => new Promise<never>(() => {})
        const options = { initialPage: createPage(topic, 'one'), connect: never }
        const children = toElement({ topic, options })
        flushSync(() => root.render(createElement(Activity, { mode, children })))
      }
      show('visible', a)
      const channel = await isOpen()
      show('hidden', b)
      await waitFor('it is closed', () => channel.markRead().then(() => false, Boolean))
      await deleteStorage(storage)
      renders = []
      show('visible', b)
      await isOpen()
      expect(allShown()).to.deep.equal([''])
    })

    const user = { codec: signedBy(createKey()) }
    for (const [title, change] of Object.entries({
      'another key': () => renderPage({ codec: encrypted(text(), { key: createKey() }) }),
      'another signing key': () => renderPage({ codec: signedBy(createKey()) }),
      'another storage': () => renderPage({ ...user, storage: `${storage}-2` }, { topic: b }),
      'a render without a topic': () => renderPage(user, { topic: undefined }),
      'a logout': () => deleteStorage(storage).then(() => shows('offline: '))
    })) {
      it(`drops it for good after ${title}`, async () => {
        renderPage(user)
        await isOpen()
        await change()
        renders = renders.slice(-1)
        renderPage({ ...user, initialPage: createPage(b, 'other') }, { topic: b })
        renderPage(user)
        await isOpen()
        expect(allShown()).to.deep.equal([''])
      })
    }

    it('reports a wrong page as its error', async () => {
      renderPage({ initialPage: 'page' as never })
      expect(await waitFor('the error', () => latest().error)).to.include({
        parameter: 'initialPage'
      })
    })
  })
})
