import { expect } from 'chai'
import type { Channel } from 'waku-light/channel'
import { ConnectionError } from 'waku-light/errors'
import { toPubsubTopic } from 'waku-light/message'
import { STORE_QUERY_3_PROTOCOL } from 'waku-light/wire'
import { NETWORK } from '../../helpers/fake-peers.ts'
import { keepStores, openWith, refusePushes, test } from './owed-world.ts'
import { HOUR, MINUTE, numbered, SECOND, TOPIC, textsOf, type World } from './simulated-world.ts'

async function sendAll(world: World, chat: Channel<string>, texts: string[]): Promise<string[]> {
  const ids: string[] = []
  for (const data of texts) {
    ids.push(await world.finish(chat.send(data)))
  }
  return ids
}

function statusesOf({ messages }: Channel<string>): unknown[] {
  return messages.map(({ status }) => status)
}

describe('what a channel owes to the writer', () => {
  for (const hasStore of [true, false]) {
    test(`a failed message outlasts any number of ${hasStore ? 'stored' : 'unconfirmed'} ones`, async (world) => {
      const limits = { maxFinished: 3, maxEntries: 3 }
      let isRefusing = true
      keepStores(world, hasStore ? 2 : 0)
      refusePushes(world, (text) => text === 'important' && isRefusing && 403)
      const before = await openWith(world, limits)
      const [id = ''] = await sendAll(world, before, ['important', ...numbered('other', 15)])
      await world.pass(10 * SECOND)
      expect(await world.browser.outbox.entries()).to.have.length.below(8)
      world.crash()
      const chat = await openWith(world, limits)
      const error = await world.failure(chat.flush({ timeoutMs: SECOND }))
      expect(error).to.have.property('ids').that.includes(id)
      expect(chat.messages[0]).to.include({ id, status: 'failed' })
      isRefusing = false
      await world.finish(chat.retry(id))
      await world.pass(10 * SECOND)
      expect(world.network.fates.get('important')).to.include({ isAccepted: true })
    })
  }

  test('says that failed messages have passed their limit, until flush has nothing else to report', async (world) => {
    refusePushes(world, () => 403)
    const before = await openWith(world, { maxFinished: 3 })
    const ids = await sendAll(world, before, numbered('refused', 5))
    await world.pass(10 * SECOND)
    expect(textsOf(before)).to.deep.equal(numbered('refused', 5).slice(2))
    world.crash()
    const chat = await openWith(world, { maxFinished: 3 })
    const other = await openWith(world, { maxFinished: 3 }, {}, '/app/1/other/text')
    const forgotten = { code: 'ERR_NOT_STORED', ids: ids.slice(0, 2) }
    expect(await world.failure(chat.flush())).to.deep.include({ ids })
    expect(chat.status.error).to.deep.include(forgotten)
    expect(other.status.error).to.equal(undefined)
    await world.finish(Promise.all(ids.slice(2).map((id) => chat.cancel(id))))
    expect(await world.failure(chat.flush())).to.deep.include(forgotten)
    await world.finish(chat.flush())
    expect(chat.status.error).to.equal(undefined)
  })

  test('goes on sending where no store can confirm, with a bounded outbox and a true flush', async (world) => {
    keepStores(world, 0)
    const chat = await openWith(world, { maxEntries: 4, maxFinished: 2 })
    const ids = await sendAll(world, chat, numbered('text', 20))
    await world.pass(10 * SECOND)
    expect(chat.messages.map(({ status, reason }) => [status, reason])).to.deep.equal(
      ids.map(() => ['unknown', 'unconfirmed'])
    )
    expect(await world.browser.outbox.entries()).to.have.length.at.most(6)
    const error = await world.failure(chat.flush({ timeoutMs: SECOND }))
    expect(error).to.have.property('ids').with.members(ids)
  })

  test('stops counting a message as undelivered once a store node turns out to have it', async (world) => {
    const { network } = world
    for (const { archive } of network.nodes) {
      archive.add = (() => {}) as never
    }
    const before = await world.open({ pageSize: 2 })
    await world.finish(before.send('late'))
    await world.pass(30 * MINUTE)
    expect(before.messages[0]).to.have.property('reason')
    for (const { archive } of network.nodes) {
      Reflect.deleteProperty(archive, 'add')
      archive.add(network.published.at(-1)!, toPubsubTopic(TOPIC, NETWORK))
    }
    await world.finish(before.synced())
    world.store(['one', 'two'], 0)
    await world.finish(before.synced())
    world.crash()
    const chat = await world.open({ pageSize: 2 })
    await world.finish(chat.flush())
    expect(textsOf(chat)).to.deep.equal(['one', 'two'])
  })

  for (const isKept of [true, false]) {
    test(`follows up messages that were published while the stores were down, and ${isKept ? 'are there' : 'are lost'}`, async (world) => {
      const { network } = world
      const limits = { maxEntries: 2, maxFinished: 2 }
      const answer = network.answer.bind(network)
      network.answer = (node, link, request) =>
        request.protocol === STORE_QUERY_3_PROTOCOL
          ? Promise.reject(new ConnectionError('the database is down'))
          : answer(node, link, request)
      for (const { archive } of isKept ? [] : network.nodes) {
        archive.add = (() => {}) as never
      }
      await sendAll(world, await openWith(world, limits), numbered('text', 8))
      await world.pass(MINUTE)
      network.answer = answer
      network.nodes.forEach(({ archive }) => Reflect.deleteProperty(archive, 'add'))
      await world.pass(5 * MINUTE)
      world.crash()
      const chat = await openWith(world, limits)
      const lost = chat.messages.filter(({ status }) => status !== 'stored')
      expect(lost.map(({ reason }) => reason)).to.deep.equal(
        Array(isKept ? 0 : 4).fill('unconfirmed')
      )
      await world.finish(Promise.all(lost.slice(0, 2).map(({ id }) => chat.retry(id))))
      await world.pass(10 * SECOND)
      await world.finish(Promise.all(lost.slice(2).map(({ id }) => chat.retry(id))))
      await world.finish(chat.flush())
      expect(statusesOf(chat)).to.deep.equal(Array(8).fill('stored'))
    })
  }

  test('lets flush wait for sends that wait for room, as long as messages leave', async (world) => {
    for (const node of world.network.nodes) {
      node.maxPushes = 1
    }
    const chat = await openWith(world, { maxEntries: 2 })
    const sends = Promise.all(numbered('text', 150).map((data) => chat.send(data)))
    const startMs = world.time.nowMs
    await world.finish(Promise.all([sends, chat.flush()]))
    expect(world.time.nowMs - startMs).to.be.above(MINUTE)
  })

  test('counts all failed messages when a channel without a storage closes', async (world) => {
    refusePushes(world, () => 403)
    const chat = await openWith(world, { maxFinished: 3 }, { storage: undefined })
    await sendAll(world, chat, numbered('refused', 110))
    await world.pass(MINUTE)
    expect(String(await world.failure(chat.close()))).to.match(/: 110 messages are not stored/)
  })

  test('waits for room while messages leave, and refuses at once when they do not', async (world) => {
    const chat = await openWith(world, { maxEntries: 2 })
    await world.finish(Promise.all(numbered('text', 40).map((data) => chat.send(data))))
    await world.finish(chat.flush())
    world.browser.isOffline = true
    await sendAll(world, chat, ['one', 'two'])
    await world.pass(MINUTE)
    const startMs = world.time.nowMs
    expect(await world.failure(chat.send('three'))).to.include({ code: 'ERR_LIMIT_EXCEEDED' })
    expect(world.time.nowMs - startMs).to.be.below(100)
  })

  for (const staysOpen of ['nothing', 'another channel', 'another tab']) {
    test(`sends a message if and only if send resolves, whenever it is closed, while ${staysOpen} stays open`, async (world) => {
      const { outbox } = world.browser
      const add = outbox.add.bind(outbox)
      outbox.add = async (...args) => (await Promise.all([add(...args), world.time.sleep(3)]))[0]
      const tab = world.browser.openTab()
      if (staysOpen !== 'nothing') {
        await world.open({}, staysOpen === 'another tab' ? undefined : tab, '/app/1/other/text')
      }
      const resolved: string[] = []
      for (const ms of [-1, 0, 1, 2, 3, 4]) {
        const chat = await world.open({}, tab)
        const sends = ['first', 'second'].map((name) =>
          chat.send(`${name} ${ms}`).then(() => resolved.push(`${name} ${ms}`))
        )
        const settled = Promise.allSettled(sends)
        await (ms >= 0 && world.pass(ms))
        await world.finish(Promise.all([chat.close(), settled]))
      }
      if (staysOpen === 'nothing') {
        await world.open()
      }
      await world.pass(20 * SECOND)
      expect([...world.network.fates.keys()]).to.have.members(resolved)
      expect(resolved).to.have.length.within(1, 11)
    })
  }

  test('says without a break what holds messages up, also those behind the first', async (world) => {
    let isFull = true
    refusePushes(world, () => isFull && 500)
    const chat = await world.open()
    await world.finish(chat.synced())
    await sendAll(world, chat, ['one', 'two'])
    await world.pass(20 * SECOND)
    const shown = new Set([chat.messages[1]])
    const reasons = chat.messages.map(({ reason }) => reason)
    const remove = chat.onChange(() => {
      reasons.push(...chat.messages.map(({ reason }) => reason))
      shown.add(chat.messages[1])
    })
    await world.pass(3 * MINUTE)
    remove()
    expect(statusesOf(chat)).to.deep.equal(['sending', 'sending'])
    expect(reasons.filter((reason) => !reason?.includes('the disk is full'))).to.deep.equal([])
    expect(shown.size).to.equal(1)
    isFull = false
    await world.pass(2 * MINUTE)
    expect(chat.messages.map(({ status, reason }) => [status, reason])).to.deep.equal([
      ['stored', undefined],
      ['stored', undefined]
    ])
  })

  test('names the gap between an old failed message and the newest page', async (world) => {
    refusePushes(world, () => 403)
    const before = await world.open()
    await world.finish(before.send('refused'))
    await world.pass(10 * SECOND)
    world.crash()
    await world.pass(2 * HOUR)
    world.store(numbered('other', 20), HOUR)
    const chat = await world.open({ pageSize: 5 })
    await world.finish(chat.synced())
    expect(textsOf(chat)).to.deep.equal(['refused', ...numbered('other', 20).slice(-5)])
    const [gap] = chat.status.gaps
    expect(gap?.from).to.be.below(new Date(world.time.nowMs - 2 * HOUR))
    expect(gap?.to).to.be.at.least(new Date(+chat.messages[1]!.sentAt - 1))
    expect(await world.finish(chat.loadOlder(100))).to.equal('end')
    expect(chat.status.gaps).to.deep.equal([])
  })
})
