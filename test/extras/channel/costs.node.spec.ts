import { expect } from 'chai'
import { type Codec, text } from 'waku-light/channel'
import { MEMO, type WithMemo } from '../../../src/base/message/memo.ts'
import { about, deletion, signed } from './related-texts.ts'
import { keep } from './related-world.ts'
import { MINUTE, numbered, SECOND, textsOf, World } from './simulated-world.ts'

/** Lists the calls of the storage from now on. In IndexedDB, each is a transaction. */
function recordCalls({ browser: { archive, outbox } }: World): string[] {
  const calls: string[] = []
  for (const storage of [archive, outbox]) {
    for (const [name, method] of Object.entries(storage)) {
      if (typeof method === 'function') {
        Reflect.set(storage, name, (...args: unknown[]): unknown => {
          calls.push(name)
          return method(...args)
        })
      }
    }
  }
  return calls
}

describe('the work of a channel', () => {
  let world: World

  beforeEach(() => {
    world = new World()
  })
  afterEach(() => world.end())

  /** Opens a channel, and waits until the work of its start is over. */
  async function open(codec: Codec<string> = text()): ReturnType<World['open']> {
    const chat = await world.open({ codec })
    await world.publish('first')
    await world.pass(15 * SECOND)
    return chat
  }

  it('is four transactions for a live message', async () => {
    const chat = await open()
    const calls = recordCalls(world)
    await world.publish('live')
    expect(chat.status.unread).to.equal(2)
    expect(calls).to.have.members(['putMany', 'findReceipts', 'updateReceipts', 'setMark'])
  })

  it('is at most ten transactions for a sent message', async () => {
    const chat = await open()
    const calls = recordCalls(world)
    await world.finish(chat.send('own'))
    await world.pass(5 * SECOND)
    expect(chat.messages.at(-1)).to.include({ data: 'own', status: 'stored' })
    expect(calls, calls.join()).to.have.length.at.most(10)
  })

  it('is a few look-ups for a stored page of signed messages, which come with their memos', async () => {
    const counts = { all: 0, withoutMemo: 0 }
    const decode: typeof signed.decode = (message) => {
      const slot = (message as WithMemo)[MEMO]!
      counts.all++
      if (slot.saved?.join() !== message.payload.join()) {
        counts.withoutMemo++
        slot.fresh = message.payload
      }
      return signed.decode(message)
    }
    for (let index = 0; index < 150; index++) {
      keep(world, `ben-${index}`, MINUTE - index)
    }
    const options = { codec: { ...signed, decode }, about, deletion, pageSize: 25 }
    await world.finish((await world.open(options)).send('ann-own'))
    await world.pass(10 * SECOND)
    world.connectError = new Error('offline')
    const { archive } = world.browser
    const calls = recordCalls(world)
    const scroll = async (): Promise<number> => {
      world.crash()
      calls.length = counts.all = counts.withoutMemo = 0
      const chat = await world.open(options)
      while (chat.messages.length < 150) await world.finish(chat.loadOlder())
      expect(calls.filter((name) => name === 'findReceipts')).to.have.length.below(20)
      expect(counts.all).to.be.at.most(300)
      return counts.withoutMemo
    }
    expect(await scroll()).to.equal(0)
    // Earlier releases saved none.
    await archive.updateReceipts(await archive.receipts(), ({ memo: _, ...receipt }) => receipt)
    expect([await scroll(), await scroll()]).to.eql([151, 0])
  })

  it('does not include reading history back [slow]', async () => {
    world.store(numbered('old', 300), MINUTE)
    const calls = recordCalls(world)
    const chat = await world.open({ history: 'all' })
    await world.finish(chat.synced())
    expect(chat.messages).to.have.length(300)
    expect(calls).not.to.include('get')
  })

  it('is at most 30 timers in an idle minute, also after sending', async () => {
    let fired = 0
    for (const name of ['setTimeout', 'setInterval'] as const) {
      const start: (callback: () => void, ms: number) => unknown = globalThis[name]
      Reflect.set(globalThis, name, (callback: () => void, ms: number) =>
        start(() => {
          fired++
          callback()
        }, ms)
      )
    }
    const chat = await open()
    await world.finish(chat.send('own'))
    await world.pass(MINUTE)
    fired = 0
    await world.pass(MINUTE)
    expect(fired).to.be.within(1, 30)
  })

  it('is not saved at the cost of a wrong count after a crash', async () => {
    const chat = await open()
    await world.finish(chat.send('own'))
    await world.publish('second')
    await world.finish(chat.send('own again'))
    await world.pass(5 * SECOND)
    world.crash()
    expect((await world.open()).status.unread).to.equal(2)
  })

  it('includes the mark of a tab that could not report it', async () => {
    const chat = await open()
    const tab = world.browser.openTab()
    const other = await world.open({}, tab)
    other.markRead().catch(() => {})
    tab.crash()
    await world.publish('second')
    await world.pass(MINUTE)
    expect(chat.status.unread).to.equal(1)
  })

  it('catches up when more has arrived than may wait in memory [slow]', async () => {
    const { promise: started, resolve: start } = Promise.withResolvers<void>()
    const codec = text()
    const chat = await open({
      ...codec,
      decode: (message) => started.then(() => codec.decode(message))
    })
    const texts = numbered('large', 20)
    for (const one of texts) {
      await world.publish(one.padEnd(140_000))
    }
    const calls = recordCalls(world)
    start()
    await world.publish('last')
    expect(textsOf(chat).map((one) => one.trim())).to.deep.equal(['first', ...texts, 'last'])
    expect(chat.status.unread).to.equal(22)
    expect(calls).to.include('get')
  })
})
