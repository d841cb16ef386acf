import { expect } from 'chai'
import type { Channel } from 'waku-light/channel'
import { StorageError } from 'waku-light/errors'
import { prune } from '../archive/prune.ts'
import { about, deletion, slow } from './related-texts.ts'
import { keep } from './related-world.ts'
import {
  inBothRoles,
  MINUTE,
  type Options,
  SECOND,
  TOPIC,
  textsOf,
  type World
} from './simulated-world.ts'

type Open = (options?: Options) => Promise<Channel<string>>

/** Gives the nodes posts of the last hours, a minute apart, with two reactions each. */
function keepPosts(world: World, count: number): string[] {
  return Array.from({ length: count }, (_, index) => {
    const ageMs = (count - index) * MINUTE
    const id = keep(world, `ben-${index}`, ageMs)
    keep(world, `cat-x likes ${id}`, ageMs - 1)
    keep(world, `eve-x likes ${id}`, ageMs - 2)
    return id
  })
}

async function scrollBack(world: World, chat: Channel<string>): Promise<void> {
  while ((await world.finish(chat.loadOlder(10))) !== 'end');
}

inBothRoles('counting unread messages again after a change of options', (test) => {
  const upgraded = { codec: slow(100), about, deletion, pageSize: 2 }

  async function prepare(world: World, open: Open): Promise<string[]> {
    const ids = keepPosts(world, 60)
    const chat = await open()
    await world.finish(chat.synced())
    expect(chat.status.unread).to.equal(180)
    world.crash()
    return ids
  }

  test('holds up neither the opening nor new messages, and is over when the channel is synced', async (world, open) => {
    await prepare(world, open)
    const startMs = world.time.nowMs
    const chat = await open(upgraded)
    await world.finish(chat.send('ann-own'))
    await world.pass(SECOND)
    await world.publish('ben-live')
    expect(textsOf(chat)).to.include('ben-live')
    expect(world.time.nowMs - startMs).to.be.below(5 * SECOND)
    expect(await world.finish(chat.synced().then(() => chat.status.unread))).to.equal(61)
  })

  test('is complete when the channel is synced, although a read has failed', async (world, open) => {
    await prepare(world, open)
    const chat = await open({ ...upgraded, deletion: undefined })
    const { archive } = world.browser
    const { get } = archive
    await world.pass(SECOND)
    archive.get = () => {
      archive.get = get
      return Promise.reject(new StorageError('failed', 'the disk has failed'))
    }
    expect(await world.finish(chat.synced().then(() => chat.status.unread))).to.equal(60)
  })

  test('keeps undecodable ones for a later codec, also if it is cut short by markRead', async (world, open) => {
    keepPosts(world, 60)
    const refusing = (data: string) => (data === 'ben-50' ? expect.fail() : about(data))
    await world.finish((await open({ about: refusing, ownSigner: new Uint8Array(33) })).synced())
    world.crash()
    await world.finish((await open({ ...upgraded, about: refusing })).markRead())
    await world.publish('ben-live')
    world.crash()
    const chat = await open({ about })
    await world.pass(SECOND)
    expect(chat.status.unread).to.equal(2)
  })

  test('continues after a crash', async (world, open) => {
    await prepare(world, open)
    await open(upgraded)
    await world.pass(15 * SECOND)
    world.crash()
    expect((await open(upgraded)).status.unread).to.equal(60)
  })

  test('ends when the user marks everything as read', async (world, open) => {
    await prepare(world, open)
    const chats = [await open(upgraded), await open(upgraded)]
    await world.finish(chats[1]!.markRead())
    await world.publish('ben-live')
    await world.pass(MINUTE)
    expect(chats.map(({ status }) => status.unread)).to.eql([1, 1])
  })

  for (const indices of [[20], [0, 20, 30, 50]]) {
    test(`leaves out ${indices.length} that the user removes meanwhile`, async (world, open) => {
      const ids = await prepare(world, open)
      const chat = await open(upgraded)
      await world.pass(2 * SECOND)
      await world.finish(Promise.all(indices.map((index) => chat.remove(ids[index]!))))
      expect(chat.status.unread).to.equal(60 - indices.length)
    })
  }

  test('counts pruned messages once when they are fetched again', async (world, open) => {
    await prepare(world, open)
    for (let visit = 0; visit < 2; visit++) {
      await prune(world.browser.archive, { maxCount: 30 })
      const chat = await open({ about, pageSize: 2 })
      await scrollBack(world, chat)
      expect([chat.messages.length, chat.status.unread]).to.eql([60, 60])
      world.crash()
    }
  })
})

inBothRoles('unread messages in a small storage', (test) => {
  const small = { about, maxMessages: 10, pageSize: 1 }

  async function publishMany(world: World): Promise<void> {
    for (let index = 0; index < 120; index++) {
      const payload = new TextEncoder().encode(`ben-${index}`)
      world.network.publish({ contentTopic: TOPIC, payload, timestamp: world.ago(0) })
      await world.pass(50)
    }
  }

  test('are all counted, although they come faster than the codec decodes them', async (world, open) => {
    const chat = await open({ ...small, codec: slow(500) })
    await world.pass(15 * SECOND)
    await publishMany(world)
    await world.pass(2 * MINUTE)
    expect([chat.status.unread, await world.browser.archive.count()]).to.eql([120, 10])
  })

  test('are all counted again after a change of options, although new ones fill the storage meanwhile', async (world, open) => {
    const options = { maxMessages: 120, pageSize: 1 }
    await open(options)
    await publishMany(world)
    await world.pass(SECOND)
    world.crash()
    const chat = await open({ ...options, about, codec: slow(500) })
    await publishMany(world)
    await world.pass(10 * MINUTE)
    expect([chat.status.unread, await world.browser.archive.count()]).to.eql([240, 120])
  })

  test('are all counted again although reading them fails for a while', async (world, open) => {
    await open({ maxMessages: 120, pageSize: 1 })
    await publishMany(world)
    await world.pass(SECOND)
    world.crash()
    const chat = await open({ ...small, codec: slow(50) })
    const { archive } = world.browser
    const { get } = archive
    archive.get = () => Promise.reject(new StorageError('failed', 'the disk has failed'))
    await world.pass(3 * MINUTE)
    archive.get = get
    await world.finish(chat.synced())
    expect(chat.status.unread).to.equal(120)
  })

  test('are all counted in a tab that was frozen until they were pruned [slow]', async (world, open) => {
    await open(small)
    const tab = world.browser.openTab()
    const frozen = await world.open(small, tab)
    await world.pass(15 * SECOND)
    tab.freeze(MINUTE)
    await publishMany(world)
    await world.pass(MINUTE)
    expect(frozen.status.unread).to.equal(120)
  })
})
