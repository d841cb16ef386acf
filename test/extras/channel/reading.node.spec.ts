import { expect } from 'chai'
import { type Codec, text } from 'waku-light/channel'
import { hasErrorCode, NoUsablePeerError, StorageFullError } from 'waku-light/errors'
import { fromHex } from 'waku-light/message'
import { MESSAGE_VERSION, toAnchor } from '../../../src/base/message/anchor.ts'
import { DAY, HOUR, inBothRoles, MINUTE, numbered, SECOND, textsOf } from './simulated-world.ts'

inBothRoles('the history of a channel', (it) => {
  it('starts with one page, and says from when on it is complete', async (world, open) => {
    const texts = numbered('vote', 120)
    world.store(texts, HOUR)
    const chat = await open()
    await world.finish(chat.synced())
    expect(textsOf(chat)).to.deep.equal(texts.slice(-50))
    expect(chat.status.completeSince).to.deep.equal(chat.messages[0]?.sentAt)
    await world.publish('new')
    expect(await world.finish(chat.loadOlder(10))).to.equal('more')
    expect(textsOf(chat)).to.deep.equal([...texts.slice(-60), 'new'])
  })

  it('is loaded to its end with an infinite page size [slow]', async (world, open) => {
    world.store(numbered('old', 150), 3 * DAY)
    world.store(numbered('new', 150), HOUR)
    const poll = await open({ pageSize: Infinity })
    await world.finish(poll.synced())
    expect(poll.status.completeSince).to.be.above(new Date(0))
    expect(await world.finish(poll.loadOlder())).to.equal('end')
    expect(poll.messages).to.have.length(300)
    expect(poll.status.completeSince).to.deep.equal(new Date(0))
  })

  it("is whole with 'all', although each node has a hole, and is never pruned [slow]", async (world, open) => {
    const { nodes } = world.network
    world.store(numbered('old', 120), 100 * DAY, nodes.slice(1))
    world.store(numbered('new', 120), HOUR, nodes.slice(0, 1))
    const options = { history: 'all', maxMessages: 20 } as const
    const poll = await open(options)
    await world.finish(poll.synced())
    expect(poll.messages).to.have.length(240)
    expect(poll.status).to.deep.include({ completeSince: new Date(0), error: undefined })
    world.crash()
    world.browser.isOffline = true
    await world.open({ maxMessages: 20 }, undefined, '/app/1/other/text')
    await world.pass(2 * MINUTE)
    expect((await open(options)).messages).to.have.length(240)
  })

  it("is an error with 'all' if it is too large", async (world, open) => {
    world.store(numbered('vote', 30), HOUR)
    const poll = await open({ history: 'all', maxListBytes: 100 })
    expect(await world.failure(poll.synced())).to.include({
      code: 'ERR_LIMIT_EXCEEDED',
      limit: 100
    })
    expect(poll.status.error).to.include({ code: 'ERR_LIMIT_EXCEEDED' })
    expect(poll.status.completeSince).to.be.above(new Date(0))
  })

  it('is synced when it is empty, and again with what no node has pushed', async (world, open) => {
    const poll = await open({ history: 'all' })
    const status = await world.finish(poll.synced().then(() => poll.status))
    expect(status.completeSince).to.deep.equal(new Date(0))
    world.store(['silent'], 0, world.network.nodes.slice(1))
    await world.finish(poll.synced())
    expect(textsOf(poll)).to.deep.equal(['silent'])
  })

  it('is not synced offline, and the errors keep their class and fields', async (world, open) => {
    world.browser.isOffline = true
    const chat = await open()
    for (const error of [await world.failure(chat.synced()), chat.status.error]) {
      expect(error).to.be.instanceOf(NoUsablePeerError)
      expect(
        hasErrorCode(error, 'ERR_NO_USABLE_PEER') && error.failures[0]?.error
      ).to.be.instanceOf(Error)
    }
    expect(await world.finish(chat.loadOlder())).to.equal('offline')
    expect(chat.status.completeSince).to.equal(undefined)
  })

  it('says why it is not synced when the time is up', async (world, open) => {
    world.browser.isOffline = true
    const chat = await open()
    const error = (await world.failure(chat.synced({ timeoutMs: 30 * SECOND }))) as Error
    expect(error).to.include({ code: 'ERR_TIMEOUT' })
    expect(error.message).to.include('within 30000 ms: no service node could be used')
    expect(error.cause).to.be.instanceOf(NoUsablePeerError)
  })

  it('leaves the list when that has too many bytes, and comes back', async (world, open) => {
    const chat = await open({ maxListBytes: 30 })
    await world.finish(chat.synced())
    const texts = numbered('12345678', 8)
    for (const data of texts) {
      await world.publish(data)
    }
    expect(textsOf(chat)).to.deep.equal(texts.slice(-3))
    expect(await world.finish(chat.loadOlder())).to.equal('end')
    expect(textsOf(chat)).to.deep.equal(texts)
  })

  it('is decoded only as far as it is shown after a reload', async (world, open) => {
    world.store(numbered('text', 80), HOUR)
    await world.finish((await open()).synced())
    world.crash()
    let decoded = 0
    const decode: Codec<string>['decode'] = (message) => {
      decoded++
      return text().decode(message)
    }
    const chat = await open({ pageSize: 10, codec: { ...text(), decode } })
    await world.finish(chat.synced())
    expect([decoded, chat.status.unread]).to.deep.equal([10, 80])
  })
})

inBothRoles('receiving', (it) => {
  it('iterates over what is sent from now on, also during an outage', async (world, open) => {
    world.store(numbered('old', 120), SECOND)
    const chat = await open()
    const received: string[] = []
    const reading = (async () => {
      for await (const { data } of chat) {
        received.push(data)
      }
    })()
    await world.finish(chat.loadOlder(200))
    await world.publish('slow clock', { timestamp: world.ago(15 * SECOND) })
    await world.finish(chat.send('own'))
    world.store(['missed'], 0)
    await world.pass(2 * MINUTE)
    await world.finish(Promise.all([chat.close(), reading]))
    expect(received).to.deep.equal(['slow clock', 'own', 'missed'])
  })

  it('shows a live message with an odd timestamp at its arrival, also after a reload', async (world, open) => {
    world.store(numbered('old', 60), SECOND)
    const chat = await open()
    await world.finish(chat.synced())
    await world.finish(chat.markRead())
    const now = world.ago(0)
    const odd = {
      none: undefined,
      seconds: now / 10n ** 9n,
      micro: now / 1_000n,
      behind: world.ago(MINUTE),
      ahead: world.ago(-HOUR)
    }
    for (const [data, timestamp] of Object.entries(odd)) {
      await world.publish(data, { timestamp })
      expect(chat.messages.at(-1)?.data).to.equal(data)
      expect(chat.messages.at(-1)?.sentAt.getTime()).to.be.closeTo(world.time.nowMs, 2 * SECOND)
    }
    expect(chat.status.unread).to.equal(5)
    world.crash()
    expect((await open()).messages.slice(-5)).to.deep.equal(chat.messages.slice(-5))
  })

  it('gives a message its own time back if the clock of the reader was the wrong one', async (world, open) => {
    world.browser.clockMs = HOUR
    const chat = await open()
    await world.finish(chat.synced())
    const sentAt = new Date(world.time.nowMs)
    await world.publish('hello')
    const id = chat.messages[0]?.id
    await world.pass(3 * MINUTE)
    const key = { timestamp: BigInt(sentAt.getTime()) * 1_000_000n, messageHash: fromHex(id!) }
    const anchor = toAnchor(key, MESSAGE_VERSION)
    expect(chat.messages).to.deep.equal([{ id, data: 'hello', sentAt, anchor, isOwn: false }])
    expect(chat.status.unread).to.equal(1)
  })

  it('shows new messages although a wrong clock has dated a whole page in the future', async (world, open) => {
    world.browser.clockMs = DAY
    await world.finish((await open()).synced())
    for (const data of numbered('undated', 4)) {
      await world.publish(data, { timestamp: undefined })
    }
    world.crash()
    world.browser.clockMs = 0
    const chat = await open({ pageSize: 2 })
    await world.finish(chat.synced())
    await world.publish('new')
    expect(textsOf(chat)).to.include('new')
  })

  it('counts unread messages for all tabs, late ones too, and keeps both facts over a reload', async (world, open) => {
    world.store(numbered('history', 120), 3 * DAY)
    const [chat, other] = [await open(), await open()]
    const unread = (): number[] => [chat.status.unread, other.status.unread]
    await world.finish(chat.loadOlder(200))
    await world.publish('one')
    await world.publish('', { payload: new Uint8Array([255]) })
    await world.finish(chat.send('own'))
    await world.pass(10 * MINUTE)
    await world.publish('two')
    expect(unread()).to.deep.equal([2, 2])
    await world.finish(chat.markRead())
    expect(unread()).to.deep.equal([0, 0])
    await world.pass(2 * MINUTE)
    world.store(['late'], 7 * MINUTE)
    world.crash()
    await world.pass(2 * HOUR)
    await world.publish('three') // Tells the time of the network, and so that the late one is due.
    for (let visits = 0; visits < 2; visits++) {
      const after = await open()
      await world.pass(2 * MINUTE)
      expect(after.messages.at(-3)).to.include({ data: 'late', isLate: true })
      expect(after.status.unread).to.equal(2)
      world.crash()
    }
  })

  it('shows messages and an error while the disk is full, and saves them afterwards [slow]', async (world, open) => {
    const chat = await open()
    await world.finish(chat.synced())
    world.browser.isFull = true
    await world.publish('one')
    await world.publish('no store has this', { timestamp: undefined })
    expect(chat.messages).to.have.length(2)
    expect(chat.status.error).to.be.instanceOf(StorageFullError)
    await world.pass(3 * MINUTE)
    expect(chat.status.error).to.be.instanceOf(StorageFullError)
    world.browser.isFull = false
    await world.pass(10 * SECOND)
    expect(chat.status).to.include({ connection: 'live', error: undefined, unread: 2 })
    world.crash()
    expect(textsOf(await open())).to.deep.equal(['one', 'no store has this'])
  })
})
