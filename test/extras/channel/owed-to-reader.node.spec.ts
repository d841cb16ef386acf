import { expect } from 'chai'
import { type Channel, type Codec, text } from 'waku-light/channel'
import { keepStores, openWith, recordQueries, test } from './owed-world.ts'
import { DAY, HOUR, MINUTE, numbered, SECOND, textsOf } from './simulated-world.ts'

/** Reads only the texts that start with its name. */
function reading(name: string): Codec<string> {
  return {
    ...text(),
    keyId: name,
    decode({ payload }) {
      const data = new TextDecoder().decode(payload)
      if (!data.startsWith(name)) {
        throw new Error('for somebody else')
      }
      return { data }
    }
  }
}

function consume(chat: Channel<string>, name: string, since?: Date): unknown[] {
  const handled: unknown[] = []
  chat
    .consume(name, ({ data }) => handled.push(data), { since })
    .catch((error) => handled.push(error))
  return handled
}

describe('what a channel owes to the reader', () => {
  for (const [visit, awayMs] of [
    ['writes in an empty room', 2 * HOUR],
    ['looks at an empty room', 3 * DAY],
    ['is offline', 3 * DAY]
  ] as const) {
    test(`all that follows a first visit in which she ${visit}`, async (world) => {
      world.browser.isOffline = visit === 'is offline'
      const before = await openWith(world, { firstCount: 10 })
      const own = visit.startsWith('writes') ? ['question'] : []
      await world.finish(Promise.all(own.map((data) => before.send(data))))
      await world.pass(5 * SECOND)
      world.crash()
      world.browser.isOffline = false
      await world.pass(awayMs)
      world.store(numbered('early', 30), awayMs - 10 * MINUTE)
      world.store(numbered('late', 30), 10 * MINUTE)
      const chat = await openWith(world, { firstCount: 10 }, { pageSize: 5 })
      await world.finish(chat.synced())
      expect(chat.status).to.deep.include({ unread: 60, gaps: [] })
      world.browser.isOffline = true
      await world.finish(chat.loadOlder(100))
      expect(textsOf(chat)).to.deep.equal([
        ...own,
        ...numbered('early', 30),
        ...numbered('late', 30)
      ])
    })
  }

  for (const healsAfterMs of [5 * MINUTE, 40 * MINUTE]) {
    test(`what her only node gets ${healsAfterMs / MINUTE} minutes after its outage`, async (world) => {
      const { network, time } = world
      keepStores(world, 1)
      await world.publish('before')
      const chat = await world.open()
      await world.pass(10 * MINUTE)
      network.nodes.forEach((node) => network.restart(node, 30 * SECOND))
      const downAtMs = time.nowMs
      await world.pass(2 * MINUTE)
      await world.publish('after')
      await world.pass(2 * MINUTE)
      await world.publish('later')
      await time.runUntil(downAtMs + healsAfterMs)
      world.store(['missed'], healsAfterMs - 15 * SECOND)
      await world.pass(6 * MINUTE)
      expect(textsOf(chat)).to.deep.equal(['before', 'missed', 'after', 'later'])
      expect(chat.messages[1]).to.include({ isLate: true })
    })
  }

  test('what her only node has got since the last opening', async (world) => {
    keepStores(world, 1)
    world.store(['one'], 10 * MINUTE)
    world.store(['three'], 4 * MINUTE)
    for (let openings = 0; openings < 2; openings++) {
      await world.open()
      await world.pass(10 * SECOND)
      world.crash()
    }
    world.store(['two'], 7 * MINUTE)
    const chat = await world.open()
    await world.pass(10 * SECOND)
    expect(textsOf(chat)).to.deep.equal(['one', 'two', 'three'])
  })

  for (const [stores, afterMs, extra] of [
    [1, 0, 3],
    [1, 70 * MINUTE, 0],
    [2, 0, 0]
  ] as const) {
    test(`asks ${stores} node(s) again ${extra} times in 18 minutes, ${afterMs / MINUTE} minutes after the absence`, async (world) => {
      keepStores(world, stores)
      world.store(['one'], 10 * MINUTE)
      world.store(['two'], 4 * MINUTE)
      await world.open()
      await world.pass(afterMs + 30 * SECOND)
      const queries = recordQueries(world)
      await world.pass(18 * MINUTE)
      expect(queries).to.have.length(18 + extra)
    })
  }

  test('unread marks of its own for each key on a topic', async (world) => {
    const openBoth = async () => [
      await world.open({ codec: reading('ann') }),
      await world.open({ codec: reading('bob') })
    ]
    const counts = (chats: Channel<string>[]) => chats.map(({ status }) => status.unread)
    await openBoth()
    for (const data of ['ann 1', 'bob 1', 'ann 2', 'cat 1', 'ann 3']) {
      await world.publish(data)
    }
    world.crash()
    const chats = await openBoth()
    await world.pass(SECOND)
    expect(counts(chats)).to.deep.equal([3, 1])
    await world.finish(chats[1]!.markRead())
    await world.pass(SECOND)
    expect(counts(chats)).to.deep.equal([3, 0])
    world.crash()
    const later = [...(await openBoth()), await world.open({ codec: reading('cat') })]
    await world.pass(SECOND)
    expect(counts(later)).to.deep.equal([3, 0, 1])
  })

  test('what was read, when a codec gets one more key', async (world) => {
    const before = await world.open({ codec: reading('ann') })
    for (const data of ['ann 1', 'amy 1', 'ann 2']) {
      await world.publish(data)
    }
    await world.finish(before.markRead())
    await world.publish('ann 3')
    world.crash()
    const chat = await world.open({ codec: reading('a') })
    await world.pass(SECOND)
    expect(chat.status.unread).to.equal(2)
  })

  test('a gap below a message that was sent long after it was written', async (world) => {
    world.store(numbered('text', 20), 10 * MINUTE)
    world.store(['written offline'], MINUTE)
    const writtenAt = world.ago(HOUR)
    const codec: Codec<string> = {
      ...text(),
      decode({ payload }) {
        const data = new TextDecoder().decode(payload)
        return data === 'written offline' ? { data, writtenAt } : { data }
      }
    }
    const chat = await world.open({ codec, pageSize: 3 })
    await world.finish(chat.synced())
    expect(textsOf(chat)).to.deep.equal(['written offline', 'text 18', 'text 19'])
    expect(chat.status.gaps).to.have.length(1)
    await world.finish(chat.loadOlder(100))
    expect(chat.status.gaps).to.deep.equal([])
  })

  test('no gap at any moment of a healthy first visit', async (world) => {
    world.store(numbered('text', 60), HOUR)
    const chat = await openWith(world, { firstCount: 10 }, { pageSize: 50 })
    const gaps: unknown[] = []
    chat.onChange(() => gaps.push(...chat.status.gaps))
    await world.pass(MINUTE)
    expect(chat.messages).to.have.length(50)
    expect(gaps).to.deep.equal([])
  })

  test('the one mark of an earlier release, for all keys', async (world) => {
    const before = await world.open()
    await world.publish('ann 1')
    await world.finish(before.markRead())
    await world.publish('ann 2')
    world.crash()
    const chat = await world.open({ codec: reading('ann') })
    await world.pass(SECOND)
    expect(chat.status.unread).to.equal(1)
  })

  test('the last six hours for each new consumer, although retention has removed them', async (world) => {
    const texts = numbered('text', 30)
    const chat = await world.open({ maxMessages: 5, pageSize: 2 })
    for (const data of texts) {
      await world.publish(data)
      await world.pass(20 * SECOND)
    }
    const handled = []
    for (const name of ['first', 'second']) {
      await world.pass(5 * MINUTE)
      expect(await world.browser.archive.count()).to.be.below(10)
      handled.push(consume(chat, name))
      await world.pass(MINUTE)
    }
    expect(handled).to.deep.equal([texts, texts])
  })

  test('fetches nothing again for a consumer that wants only new messages', async (world) => {
    const chat = await world.open({ maxMessages: 5, pageSize: 2 })
    for (const data of numbered('text', 30)) {
      await world.publish(data)
      await world.pass(20 * SECOND)
    }
    await world.pass(5 * MINUTE)
    const handled = consume(chat, 'bot', new Date(world.time.nowMs))
    await world.pass(3 * MINUTE)
    await world.publish('new')
    await world.pass(MINUTE)
    expect(handled).to.deep.equal(['new'])
    expect(await world.browser.archive.receipts()).to.have.length(31)
  })

  test('the whole history once the limits that it had passed are raised', async (world) => {
    const open = (maxMessages: number) =>
      openWith(world, { maxNeeded: 10 }, { history: 'all', maxMessages })
    world.store(numbered('vote', 30), HOUR)
    for (let openings = 0; openings < 2; openings++) {
      const poll = await open(10)
      await world.pass(MINUTE)
      expect(poll.status.error).to.include({ code: 'ERR_LIMIT_EXCEEDED' })
      world.crash()
    }
    expect(await world.browser.archive.receipts()).to.have.length(30) // Nothing was fetched in vain.
    const poll = await open(100)
    await world.pass(MINUTE)
    expect(poll.status.error).to.equal(undefined)
    expect(textsOf(poll)).to.deep.equal(numbered('vote', 30))
  })
})
