import { expect } from 'chai'
import { StorageError } from 'waku-light/errors'
import { failureOf } from '../../helpers/collect.ts'
import { warningsOf } from '../../helpers/warnings.ts'
import type { Tab } from './simulated-browser.ts'
import { HOUR, MINUTE, SECOND, textsOf, World } from './simulated-world.ts'

describe('the tabs of a storage', () => {
  let world: World
  beforeEach(() => {
    world = new World()
  })
  afterEach(() => world.end())

  it('replace a leader within ten seconds if it handles messages, but runs no timers', async () => {
    const frozen = world.browser.openTab()
    await world.open({}, frozen)
    const chat = await world.open()
    frozen.throttleMs = HOUR
    await world.finish(chat.send('hello'))
    await world.pass(9 * SECOND)
    expect(world.connects).to.deep.equal([...world.browser.tabs])
    expect(chat.messages[0]?.status).to.be.oneOf(['published', 'stored'])
  })

  for (const [fault, name, cause] of [
    ['the disk is full', 'StorageFullError', () => Object.assign(world.browser, { isFull: true })],
    [
      'the database fails in all of them',
      'StorageError',
      () => {
        world.browser.archive.getMark = () => Promise.reject(new StorageError('failed', 'broken'))
      }
    ]
  ] as const) {
    it(`replace a frozen leader, and only a frozen one, while ${fault}`, async () => {
      const frozen = world.browser.openTab()
      await world.open({}, frozen)
      const tab = world.browser.openTab()
      const chat = await world.open({}, tab)
      await world.pass(5 * SECOND)
      cause()
      const { stores } = await tab.sessions.get(world.browser.name)!.opening
      await world.failure(tab.run(() => stores.archive.putMany([])))
      await world.pass(MINUTE)
      expect(stores.error?.name).to.equal(name)
      expect(world.connects).to.have.length(1)
      frozen.freeze(HOUR)
      await world.pass(10 * SECOND)
      expect(world.connects).to.deep.equal([frozen, tab])
      expect(chat.status.error?.name).to.equal(name)
    })
  }

  for (const archiveMs of [3.5 * SECOND, 20 * SECOND]) {
    it(`keep their leader while the storage takes ${archiveMs} ms for each call, and replace it quickly afterwards`, async () => {
      world.browser.archiveMs = archiveMs
      const [first, second] = [world.browser.openTab(), world.browser.openTab()]
      await world.open({}, first)
      const chat = await world.open({}, second)
      await world.pass(10 * MINUTE)
      expect(world.connects).to.deep.equal([first])
      expect(chat.status.connection).to.equal('live')
      world.browser.archiveMs = 0
      await world.pass(MINUTE)
      first.freeze(HOUR)
      await world.pass(10 * SECOND)
      expect(world.connects).to.deep.equal([first, second])
    })
  }

  for (const [fault, cause] of Object.entries<(tab: Tab) => unknown>({
    'has become slow': () => Object.assign(world.browser, { archiveMs: 20 * SECOND }),
    'answers only every 20 seconds': () =>
      Object.defineProperty(world.browser, 'archiveMs', {
        get: () => 20 * SECOND - (world.time.nowMs % (20 * SECOND))
      }),
    'is slow, and then fails in one of them': async (tab) => {
      world.browser.archiveMs = 5 * SECOND
      await world.pass(MINUTE)
      const { stores } = await tab.sessions.get(world.browser.name)!.opening
      const error = new StorageError('failed', 'broken')
      stores.check = () => Promise.reject(error)
      tab.run(() => stores.report(error))
    }
  })) {
    it(`agree on a leader again if the storage ${fault}`, async () => {
      const chats = [await world.open(), await world.open()]
      await cause([...world.browser.tabs][1]!)
      await world.pass(2 * MINUTE)
      const { length } = world.connects
      await world.pass(10 * MINUTE)
      expect(world.connects).to.have.length(length)
      expect(chats.map(({ status }) => status.connection)).to.deep.equal(['live', 'live'])
    })
  }

  it('wait little more than a minute for a leader, even after a call that a freeze made very slow', async () => {
    const [first, second] = [world.browser.openTab(), world.browser.openTab()]
    await world.open({}, first)
    await world.open({}, second)
    const { stores } = await second.sessions.get(world.browser.name)!.opening
    const checking = second.run(() => stores.check())
    second.freeze(10 * MINUTE)
    first.freeze(HOUR)
    world.browser.archiveMs = HOUR
    await world.finish(checking)
    await world.pass(70 * SECOND)
    expect(world.connects).to.deep.equal([first, second])
  })

  it('replace a frozen leader within ten seconds although it blocks the storage', async () => {
    const frozen = world.browser.openTab()
    await world.open({}, frozen)
    await world.open()
    frozen.freeze(HOUR)
    world.browser.archiveMs = HOUR
    await world.pass(10 * SECOND)
    expect(world.connects).to.have.length(2)
  })

  for (const throttles of [
    [SECOND, 0],
    [SECOND, SECOND, MINUTE],
    [MINUTE, MINUTE, MINUTE]
  ]) {
    it(`keep their leader if their timers are throttled to ${throttles.join(', ')} ms`, async () => {
      for (const throttleMs of throttles) {
        const tab = world.browser.openTab()
        await world.open({}, tab)
        tab.throttleMs = throttleMs
      }
      await world.pass(20 * MINUTE)
      expect(world.connects).to.have.length(1)
    })
  }

  it('show in a tab that wakes up what it has missed', async () => {
    const frozen = world.browser.openTab()
    const chat = await world.open({}, frozen)
    await world.open()
    frozen.freeze(MINUTE)
    await world.publish('hello')
    await world.pass(2 * MINUTE)
    expect(textsOf(chat)).to.deep.equal(['hello'])
    expect(world.connects).to.have.length(2)
  })

  it('warn about odd names, and refuse those that are slips', async () => {
    for (const storage of ['chat\n', '"chat"']) {
      expect(await warningsOf(() => world.open({ storage }))).to.have.length(1)
    }
    const tab = world.browser.openTab()
    expect(await warningsOf(() => world.open({}, tab))).to.deep.equal([])
    for (const [parameter, open] of Object.entries({
      maxMessages: () => world.open({ maxMessages: 5 }, tab),
      clock: () => world.open({ storage: 'other', clock: () => 1_700_000_000 }),
      contentTopic: () => world.open({ storage: undefined }, tab, '/app/1/undefined/text')
    })) {
      expect(await failureOf('ERR_INVALID_ARGUMENT', open)).to.include({ parameter })
    }
    await world.open({ storage: 'small', maxMessages: 5 }, tab)
    await world.open({ storage: 'small' }, tab)
    expect(await warningsOf(() => world.open({}, tab, '/app/1/chat/text\r'))).to.have.length(1)
  })
})
