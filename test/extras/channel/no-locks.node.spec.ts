import { expect } from 'chai'
import type { Channel } from 'waku-light/channel'
import { delay } from '../../../src/base/lib/async/deadline.ts'
import { reachTabs } from '../../../src/extras/channel/session/users.ts'
import { createBroadcastLocks } from '../../../src/extras/channel/tabs/broadcast-locks.ts'
import { toScope } from '../../../src/extras/channel/tabs/tab-messages.ts'
import { keepLock, type TabLocks } from '../../../src/extras/lib/locks.ts'
import type { Tab } from './simulated-browser.ts'
import { HOUR, MINUTE, numbered, SECOND, TOPIC, textsOf, World } from './simulated-world.ts'

describe('tabs without Web Locks', () => {
  const navigator = Object.getOwnPropertyDescriptor(globalThis, 'navigator')!
  let world: World
  beforeEach(() => {
    world = new World()
    Object.defineProperty(globalThis, 'navigator', { value: {}, configurable: true })
  })
  afterEach(() => {
    Object.defineProperty(globalThis, 'navigator', navigator)
    world.end()
  })

  const openTabs = (count: number): Tab[] =>
    Array.from({ length: count }, () => world.browser.openTab())
  const open = (tab: Tab, topic = TOPIC): Promise<Channel<string>> =>
    world.open({ platform: { sessions: tab.sessions, openStorage: tab.openStorage } }, tab, topic)

  /** The first tab leads. */
  async function openTwo(topic = TOPIC): Promise<[Tab, Channel<string>, Channel<string>]> {
    const [first, second] = openTabs(2)
    const leading = await open(first!, topic)
    await world.pass(2 * SECOND)
    return [first!, leading, await open(second!)]
  }

  it('connect once, and send each message once', async () => {
    const [, , chat] = await openTwo()
    await world.finish(Promise.all(numbered('text', 10).map((data) => chat.send(data))))
    await world.pass(MINUTE)
    expect(world.connects).to.have.length(1)
    expect(chat.messages.map(({ status }) => status)).to.deep.equal(Array(10).fill('stored'))
    expect(await world.browser.archive.count({})).to.equal(10)
  })

  it('follow a topic that is open only in a tab that does not lead, until that tab is gone', async () => {
    const [first, , chat] = await openTwo('/app/1/other/text')
    await world.pass(3 * SECOND)
    expect(chat.status.connection).to.equal('live')
    const second = [...world.browser.tabs][1]!
    second.throttleMs = HOUR
    await world.pass(5 * MINUTE)
    await world.publish('hello')
    await world.pass(SECOND)
    expect(await world.browser.archive.count({})).to.equal(1)
    expect(world.connects).to.deep.equal([first])
    second.crash()
    await world.pass(3 * MINUTE)
    await world.publish('unwanted')
    await world.pass(MINUTE)
    expect(await world.browser.archive.count({})).to.equal(1)
  })

  for (const [what, end] of Object.entries<(tab: Tab, chat: Channel<string>) => unknown>({
    closes: (_, chat) => chat.close(),
    crashes: (tab) => tab.crash(),
    freezes: (tab) => tab.freeze(MINUTE),
    'runs no timers': (tab) => Object.assign(tab, { throttleMs: HOUR })
  })) {
    it(`replace a leader that ${what} within ten seconds, for good`, async () => {
      const [first, leading, chat] = await openTwo()
      await world.pass(5 * SECOND)
      expect(world.connects).to.have.length(1)
      end(first, leading)
      await world.finish(chat.send('hello'))
      await world.pass(10 * SECOND)
      expect(chat.messages[0]?.status).to.be.oneOf(['published', 'stored'])
      await world.pass(2 * MINUTE)
      await world.finish(chat.send('again'))
      await world.pass(MINUTE)
      expect(textsOf(chat)).to.deep.equal(['hello', 'again'])
      expect(await world.browser.archive.count({})).to.equal(2)
      expect(world.connects).to.have.length(2)
    })
  }

  it('keep their leader if their timers are throttled', async () => {
    const tabs = openTabs(3)
    for (const tab of tabs) {
      await open(tab)
      await world.pass(2 * SECOND)
      tab.throttleMs = MINUTE
    }
    await world.pass(20 * MINUTE)
    expect(world.connects).to.have.length(1)
  })

  it('run a consumer in one tab, and in another after a crash', async () => {
    const [first, ...chats] = await openTwo()
    const handled: string[] = []
    for (const [index, chat] of chats.entries()) {
      chat.consume('bot', ({ data }) => handled.push(`${index} ${data}`)).catch(() => {})
      await world.pass(SECOND)
    }
    await world.publish('one')
    await world.pass(MINUTE)
    first.crash()
    await world.publish('two')
    await world.pass(MINUTE)
    expect(handled).to.deep.equal(['0 one', '1 two'])
  })

  it('stop a consumer that another tab has taken over while it was frozen', async () => {
    const [first, ...chats] = await openTwo()
    const handled: string[] = []
    for (const [index, chat] of chats.entries()) {
      chat
        .consume('bot', ({ data }) => handled.push(`${index} ${data}`))
        .catch(() => handled.push('rejected'))
      await world.pass(SECOND)
    }
    first.freeze(MINUTE)
    await world.pass(2 * MINUTE)
    await world.publish('one')
    await world.pass(MINUTE)
    expect(handled).to.deep.equal(['1 one'])
  })

  it('keep the position of the tab that took over when a frozen handler ends', async () => {
    const [first, ...chats] = await openTwo()
    const handled: string[] = []
    for (const chat of chats) {
      const handle = async ({ data }: { data: string }): Promise<void> => {
        handled.push(data)
        await new Promise((resolve) => setTimeout(resolve, 3 * SECOND))
      }
      chat.consume('bot', handle).catch(() => handled.push('rejected'))
      await world.pass(2 * SECOND)
    }
    await world.publish('one')
    first.freeze(MINUTE)
    await world.pass(20 * SECOND)
    await world.publish('two')
    await world.pass(2 * MINUTE)
    await world.finish(chats[1].close())
    await world.pass(MINUTE)
    expect(handled).to.deep.equal(['one', 'one', 'two'])
  })

  it('show to a tab without channels that a topic was closed between two of its questions', async () => {
    const [first, outsider] = openTabs(2)
    const chat = await open(first!)
    const { name } = world.browser
    const users = outsider!.run(() => reachTabs(name, createBroadcastLocks(toScope(name))))
    expect(await world.finish(outsider!.run(users.list))).to.have.length(1)
    await world.finish(chat.close())
    await world.pass(2 * SECOND)
    expect(await world.finish(outsider!.run(users.list))).to.deep.equal([])
    outsider!.run(users.close)
    await world.pass(SECOND)
    expect([...world.browser.channels]).to.deep.equal([])
  })

  describe('hold a lock', () => {
    const holders = new Set<Tab>()
    let most: number
    beforeEach(() => {
      holders.clear()
      most = 0
    })

    function hold(tab: Tab, ms: number): Promise<void> {
      const locks: TabLocks = createBroadcastLocks('scope')
      return tab.run(() =>
        keepLock(locks, 'name', new AbortController().signal, async (signal) => {
          most = Math.max(most, holders.add(tab).size)
          await delay(ms, signal).finally(() => holders.delete(tab))
        })
      )
    }

    it('one at a time if they all ask at once', async () => {
      await world.finish(Promise.all(openTabs(6).map((tab) => hold(tab, 3 * SECOND))))
      expect(most).to.equal(1)
    })

    it('instead of a frozen holder, which stops when it wakes, and waits for its turn', async () => {
      const [first, second] = openTabs(2)
      hold(first!, Infinity).catch(expect.fail)
      await world.pass(SECOND)
      hold(second!, 2 * MINUTE).catch(expect.fail)
      await world.pass(SECOND)
      first!.freeze(MINUTE)
      await world.pass(MINUTE + SECOND)
      expect([...holders]).to.deep.equal([second])
      await world.pass(2 * MINUTE)
      expect([...holders]).to.deep.equal([first])
    })

    it('on when they were too busy to answer a new tab in time', async () => {
      const [first, second] = openTabs(2)
      hold(first!, Infinity).catch(expect.fail)
      await world.pass(SECOND)
      first!.freeze(2 * SECOND)
      hold(second!, Infinity).catch(expect.fail)
      await world.pass(3 * SECOND)
      expect([...holders]).to.deep.equal([first])
    })
  })
})
