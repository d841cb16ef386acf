import { expect } from 'chai'
import { type Channel, deleteForEveryone } from 'waku-light/channel'
import { StorageFullError } from 'waku-light/errors'
import { stored } from '../archive/messages.ts'
import {
  about,
  DELETED,
  deletion,
  describeMessage,
  signed,
  signerOf,
  slow
} from './related-texts.ts'
import { keep, prepare, shown, storedTexts } from './related-world.ts'
import { Browser } from './simulated-browser.ts'
import { DAY, HOUR, inBothRoles, MINUTE, SECOND, type World } from './simulated-world.ts'

const obeying = { codec: signed, about, deletion }
const GONE = `${DELETED} ben-gone`

/** The options of a conversation, whose keys read the messages of one author. */
function from(author: string): typeof obeying {
  const decode: typeof signed.decode = async (message) => {
    const content = await signed.decode(message)
    return content.data.startsWith(author) ? content : expect.fail()
  }
  return { ...obeying, codec: { ...signed, keyId: author, decode } }
}

/** Ben has posted and edited a secret, an hour ago. Returns its id. */
function keepSecret(world: World): string {
  const id = keep(world, 'ben-secret', HOUR)
  keep(world, `ben-secret2 edits ${id}`, HOUR - SECOND)
  keep(world, `cat-1 likes ${id}`, HOUR - 2 * SECOND)
  return id
}

/** Ben posts with this library, so that copies have the same id. */
async function postSecret(world: World): Promise<{ id: string; replay(): Promise<void> }> {
  const ben = await world.open(obeying, new Browser('ben', world.time).openTab())
  const id = await world.finish(ben.send('ben-secret'))
  await world.finish(ben.flush())
  await world.finish(ben.close())
  const original = world.network.published.at(-1)!
  return { id, replay: () => world.publish('', { ...original, timestamp: world.ago(0) }) }
}

/** Returns a function that tells whether a channel has shown a secret since now. */
function watch(channel: Channel<string>): () => boolean {
  let wasShown = false
  channel.onChange(() => {
    wasShown ||= shown(channel).join().includes('secret')
  })
  return () => wasShown
}

async function expectErased(world: World): Promise<void> {
  expect((await storedTexts(world)).filter((text) => text.includes('secret'))).to.eql([])
}

inBothRoles('deleting for everyone', (test) => {
  test('erases a message and its edits, and keeps its place in all tabs and after a reload', async (world, open) => {
    const id = keepSecret(world)
    keep(world, 'cat-after', MINUTE)
    const tabs = [await open(obeying), await open(obeying)]
    await world.pass(5 * SECOND)
    const { sentAt, signer, related } = tabs[0]!.messages[0]!
    expect(shown(tabs[0]!)).to.eql(['ben-secret ben-secret2 cat-1', 'cat-after'])
    await world.publish(`ben-gone deletes ${id}`)
    await expectErased(world)
    for (const channel of tabs) {
      expect(shown(channel)).to.eql([GONE, 'cat-after'])
      expect(await world.finish(channel.get(related![0]!.id))).to.include({ data: DELETED })
    }
    world.crash()
    const channel = await open({ ...obeying, pageSize: 1 })
    const placeholder = { id, sentAt, signer, data: DELETED, isDeleted: true }
    expect(await world.finish(channel.get(id))).to.deep.include(placeholder)
    await world.finish(channel.loadOlder())
    expect(channel.messages[0]).to.deep.include(placeholder)
    expect(channel.status).to.include({ unread: 1, undecodable: 0 })
  })

  test('takes only unread messages out of the count, in all tabs and after a reload', async (world, open) => {
    const read = keep(world, 'ben-read', HOUR)
    const small = { ...obeying, pageSize: 1 }
    const first = await open(obeying)
    await world.finish(first.synced())
    await world.finish(first.markRead())
    const { id, replay } = await postSecret(world)
    await replay()
    const own = await world.finish(first.send('ann-own'))
    await world.publish('cat-1')
    await world.publish('cat-2')
    const tabs = [first, await open({ ...small, codec: slow(50) })]
    async function expectUnread(count: number): Promise<void> {
      await world.pass(5 * SECOND)
      tabs.push(await open(small))
      expect(tabs.map(({ status }) => status.unread)).to.eql(tabs.map(() => count))
    }
    await world.publish(`ben-gone deletes ${read}`)
    await world.publish(`ann-gone deletes ${own}`)
    await world.publish(`eve-gone deletes ${id}`)
    await expectUnread(3)
    await world.publish(`ben-gone deletes ${id}`)
    await expectUnread(2)
    await world.publish(`ben-again deletes ${id}`)
    await replay()
    await expectUnread(2)
    await world.finish(first.remove(id))
    await expectUnread(2)
    await world.finish(first.markRead())
    await world.publish('cat-3')
    await expectUnread(1)
  })

  test('never counts a message that arrives after its deletion, nor when it counts again', async (world, open) => {
    const channel = await open(obeying)
    await world.finish(channel.synced())
    const counts = new Set<number>()
    channel.onChange(() => counts.add(channel.status.unread))
    const { id, ...post } = prepare(world, 'ben-secret')
    await world.publish(`ben-gone deletes ${id}`)
    await world.publish('', post)
    expect([shown(channel), [...counts]]).to.eql([[GONE], [0]])
    expect((await open({ ...obeying, ownSigner: signerOf('ann-x') })).status.unread).to.equal(0)
  })

  test('takes a message out of the count of each key that has read it, and of no other', async (world, open) => {
    const id = keepSecret(world)
    keep(world, 'cat-after', MINUTE)
    const openAll = async () => [
      await open(obeying),
      await open(from('ben')),
      await open(from('cat'))
    ]
    const channels = await openAll()
    await world.pass(5 * SECOND)
    await world.publish(`ben-gone deletes ${id}`)
    channels.push(...(await openAll()))
    expect(channels.map(({ status }) => status.unread)).to.eql([1, 0, 1, 1, 0, 1])
  })

  test('opens without waiting to subtract many messages that other keys have erased', async (world, open) => {
    for (let index = 0; index < 60; index++) {
      keep(world, `ben-gone deletes ${keep(world, `ben-${index}`, HOUR)}`, HOUR - SECOND)
    }
    keep(world, 'ben-before', 2 * MINUTE)
    keep(world, 'ben-after', MINUTE)
    await world.finish((await open({ ...obeying, history: 'all' })).synced())
    const first = await open(from('ben'))
    await world.finish(first.synced())
    const startMs = Date.now()
    const channel = await open({
      ...obeying,
      pageSize: 1,
      codec: { ...slow(SECOND), keyId: 'ben' }
    })
    expect(Date.now() - startMs).to.be.below(30 * SECOND)
    await world.pass(2 * MINUTE)
    expect(channel.status.unread).to.equal(2)
  })

  test('never shows a message that arrives after its deletion, not even to a consumer', async (world, open) => {
    const id = keep(world, 'ben-secret', 2 * DAY)
    keep(world, `ben-secret2 edits ${id}`, 2 * DAY - SECOND)
    for (let index = 0; index < 150; index++) {
      keep(world, `cat-${index}`, DAY - index)
    }
    keep(world, `ben-gone deletes ${id}`, MINUTE)
    const channel = await open(obeying)
    const wasShown = watch(channel)
    const handled: string[] = []
    channel.consume('bot', ({ data }) => handled.push(data)).catch(() => {})
    await world.pass(MINUTE)
    await world.finish(channel.loadOlder(200))
    await world.pass(MINUTE)
    expect([shown(channel)[0], wasShown()]).to.eql([GONE, false])
    expect(handled.filter((text) => !text.startsWith('cat'))).to.eql([`ben-gone deletes ${id}`])
    await expectErased(world)
  })

  test('does not show the text for a moment if the deletion is in the same page', async (world, open) => {
    const id = keepSecret(world)
    for (let index = 0; index < 20; index++) {
      keep(world, `cat-${index}`, MINUTE + index)
    }
    keep(world, `ben-gone deletes ${id}`, SECOND)
    world.browser.archiveMs = 100
    const channel = await open(obeying)
    const wasShown = watch(channel)
    await world.pass(MINUTE)
    expect([shown(channel)[0], wasShown()]).to.eql([GONE, false])
  })

  test('keeps an erased text from a loop that has fallen behind', async (world, open) => {
    const channel = await open(obeying)
    await world.finish(channel.synced())
    const loop = channel[Symbol.asyncIterator]()
    const first = loop.next()
    await world.publish('cat-first')
    await world.finish(first)
    await world.publish('ben-secret')
    const { id } = channel.messages[1]!
    await world.publish(`ben-secret2 edits ${id}`)
    await world.publish(`ben-secret3 edits ${channel.messages[1]!.related![0]!.id}`)
    await world.publish(`ben-gone deletes ${id}`)
    expect((await world.finish(loop.next())).value.data).to.equal(`ben-gone deletes ${id}`)
    await expectErased(world)
  })

  test('decodes a message once, however many strangers try to delete it', async (world, open) => {
    const id = keep(world, 'ben-post', HOUR)
    for (let index = 0; index < 20; index++) {
      keep(world, `eve${index}-x deletes ${id}`, MINUTE + index)
    }
    let count = 0
    const decode: typeof signed.decode = (message) => {
      count += Number(message.payload.length === 'ben-post'.length)
      return signed.decode(message)
    }
    for (const visit of [1, 2]) {
      await open({ ...obeying, codec: { ...signed, decode } })
      await world.pass(MINUTE)
      expect(count).to.equal(visit)
      world.crash()
    }
  })

  test('ignores the edits and deletions of others, and of unsigned messages', async (world, open) => {
    const [id, unsigned] = [keep(world, 'ben-post', HOUR), keep(world, 'nobody-post', MINUTE)]
    const channel = await open(obeying)
    await world.finish(channel.synced())
    for (const text of ['eve-1 edits', 'eve-2 deletes', 'nobody-3 edits', 'nobody-4 deletes']) {
      await world.publish(`${text} ${id}`)
      await world.publish(`${text} ${unsigned}`)
    }
    expect(shown(channel)).to.eql(['ben-post', 'nobody-post'])
    expect(await storedTexts(world)).to.include.members(['ben-post', 'nobody-post'])
  })

  test('takes back a reaction or an edit, but no deletion', async (world, open) => {
    const id = keep(world, 'ben-post', HOUR)
    const edit = keep(world, `ben-secret edits ${id}`, 2 * MINUTE)
    const first = keep(world, `ben-gone deletes ${edit}`, MINUTE)
    keep(world, `ben-again deletes ${first}`, SECOND)
    const channel = await open(obeying)
    const like = await world.finish(channel.send(`ann-secret likes ${id}`))
    await world.finish(channel.flush())
    expect(shown(channel)).to.eql(['ben-post ann-secret'])
    world.browser.isOffline = true
    await world.finish(channel.send(`ann-undo deletes ${like}`))
    expect(shown(channel)).to.eql(['ben-post'])
    world.browser.isOffline = false
    await world.pass(5 * MINUTE)
    expect(await storedTexts(world)).to.have.members([
      'ben-post',
      'ben-gone',
      'ben-again',
      'ann-undo'
    ])
  })

  test('shows an own deletion at once, and erases nothing while it can be cancelled', async (world, open) => {
    const online = await open(obeying)
    const id = await world.finish(online.send('ann-secret'))
    await world.finish(online.flush())
    await world.pass(5 * SECOND)
    world.crash()
    world.connectError = new Error('offline')
    const channel = await open(obeying)
    const first = await world.finish(channel.send(`ann-gone deletes ${id}`))
    expect(channel.messages[0]).to.include({ isDeleted: true, isOwn: true })
    expect(channel.messages[0]!.related![0]).to.include({ id: first, status: 'sending' })
    expect(await world.finish(channel.cancel(first))).to.equal('cancelled')
    expect(shown(channel)).to.eql(['ann-secret'])
    await world.finish(channel.send(`ann-gone deletes ${id}`))
    world.connectError = undefined
    await world.pass(5 * MINUTE)
    await expectErased(world)
    world.crash()
    expect((await open(obeying)).messages[0]).to.include({ isDeleted: true, isOwn: true })
  })

  test('erases an own message from the outbox if no store node has taken it', async (world, open) => {
    const channel = await open({ ...obeying, ordered: false })
    world.network.nodes.forEach((node) => (node.forgetsUntilMs = Infinity))
    const id = await world.finish(channel.send('ann-secret'))
    await world.pass(5 * SECOND)
    await world.finish(channel.send(`ann-gone deletes ${id}`))
    await world.pass(5 * SECOND)
    world.network.nodes.forEach((node) => (node.forgetsUntilMs = 0))
    await world.finish(channel.flush())
    await world.pass(10 * MINUTE)
    await expectErased(world)
    expect(world.network.fates.get('ann-secret')).to.include({ isStored: false })
  })

  test('refuses a replay, also when retention has forgotten the message and its deletion', async (world, open) => {
    const { id, replay } = await postSecret(world)
    const first = await open(obeying)
    await world.finish(first.synced())
    world.network.nodes.forEach((node) => (node.forgetsUntilMs = world.time.nowMs + SECOND))
    await world.publish(`ben-gone deletes ${id}`)
    const wasShown = watch(first)
    await replay()
    expect([shown(first), wasShown()]).to.eql([[GONE], false])
    await expectErased(world)
    await world.pass(2 * HOUR)
    world.crash()
    const { archive } = world.browser
    await archive.updateReceipts(await archive.receipts(), () => undefined)
    const second = await open(obeying)
    await replay()
    expect(shown(second)).to.eql([DELETED])
    await expectErased(world)
  })

  for (const deletes of [true, false]) {
    test(`marks a replay on a new device until it has loaded the time of ${deletes ? 'the deletion' : 'the original'}`, async (world, open) => {
      const { id, replay } = await postSecret(world)
      await (deletes && world.publish(`ben-gone deletes ${id}`))
      await world.pass(HOUR)
      for (let index = 0; index < 300; index++) {
        keep(world, `cat-${index}`, MINUTE + index)
      }
      await replay()
      const channel = await open(obeying)
      const secrets = () => shown(channel).filter((one) => !/^cat-\d+$/.test(one))
      await world.pass(5 * SECOND)
      expect(secrets()).to.eql(['ben-secret …'])
      while ((await world.finish(channel.loadOlder(300))) !== 'end');
      expect(secrets()).to.eql([deletes ? GONE : 'ben-secret'])
    })
  }

  for (const call of ['synced', 'close'] as const) {
    test(`goes on while erasing takes long, and lets ${call} wait for it`, async (world, open) => {
      const id = keepSecret(world)
      const channel = await open(obeying)
      await world.pass(5 * SECOND)
      const { archive } = world.browser
      const { setMark } = archive
      const room = Promise.withResolvers<void>()
      archive.setMark = async (key, value) => {
        await (key.endsWith('/room') && room.promise)
        await setMark(key, value)
      }
      await world.publish(`ben-gone deletes ${id}`)
      await world.publish('cat-after')
      await world.finish(channel.send('ann-own'))
      expect(shown(channel)).to.eql([GONE, 'cat-after', 'ann-own'])
      expect(await storedTexts(world)).to.include('ben-secret')
      world.time.after(2_500, room.resolve)
      await world.finish(channel[call]().then(() => expectErased(world)))
    })
  }

  for (const call of ['synced', 'close'] as const) {
    test(`lets ${call} wait for many deletions that the storage had before the app knew them`, async (world, open) => {
      for (let index = 0; index < 20; index++) {
        keep(
          world,
          `ben-gone deletes ${keep(world, 'ben-secret', HOUR + index * MINUTE)}`,
          HOUR + index * MINUTE - 1
        )
      }
      await world.finish((await open({ codec: signed, about })).synced())
      world.crash()
      world.browser.archiveMs = 100
      const channel = await open({ ...obeying, pageSize: call === 'close' ? 20 : 1 })
      await world.finish(channel[call]().then(() => expectErased(world)))
    })
  }

  test('marks a replay whose deletion may be in a gap, or before the page', async (world, open) => {
    const options = { ...obeying, maxMessages: 20, pageSize: 5 }
    keep(world, 'cat-first', MINUTE)
    await world.finish((await open(options)).synced())
    world.crash()
    await world.pass(HOUR)
    world.network.nodes.forEach((node) => (node.forgetsUntilMs = world.time.nowMs + 5 * SECOND))
    const ben = await world.open(obeying, new Browser('ben', world.time).openTab())
    await world.finish(ben.send('ben-secret'))
    await world.pass(3 * SECOND)
    await world.finish(ben.close())
    await world.pass(HOUR)
    for (let index = 0; index < 300; index++) {
      keep(world, `cat-${index}`, MINUTE + index)
    }
    await world.publish('', { ...world.network.published[0], timestamp: world.ago(0) })
    for (const more of [{ pageSize: 1_000 }, { maxMessages: 10_000 }]) {
      const channel = await open({ ...options, ...more })
      await world.pass(8 * SECOND)
      expect(channel.status.gaps).to.have.length('pageSize' in more ? 1 : 0)
      expect(shown(channel)).to.include('ben-secret …')
      world.crash()
    }
  })

  test('opens without a deleted message that was stored while it was closed', async (world, open) => {
    const { id } = await postSecret(world)
    world.browser.storeAccess = 'silent'
    const original = world.network.published[0]!
    await world.pass(MINUTE)
    await open(obeying)
    await world.pass(5 * SECOND)
    await world.publish(`ben-gone deletes ${id}`)
    await world.pass(MINUTE)
    await world.publish('cat-between')
    world.crash()
    await world.browser.archive.putMany([stored(0n, '', { ...original, timestamp: world.ago(0) })])
    const channel = await open({ ...obeying, pageSize: 1, codec: slow(500) })
    expect(shown(channel)).to.eql([DELETED])
  })

  test('survives floods of reactions and of false deletions in a small storage [slow]', async (world, open) => {
    const id = keepSecret(world)
    keep(world, `ben-gone deletes ${id}`, 30 * MINUTE)
    for (let index = 0; index < 2_500; index++) {
      keep(world, `eve${index}-x ${index % 2 ? 'likes' : 'deletes'} ${id}`, 20 * MINUTE - index)
    }
    const channel = await open({ ...obeying, maxMessages: 20, maxListBytes: 10_000 })
    const wasShown = watch(channel)
    for (let calls = 1; (await world.finish(channel.loadOlder())) === 'more'; calls++) {
      expect(calls).to.be.below(10)
      await world.pass(MINUTE)
    }
    expect(channel.messages).to.have.length(1)
    expect([channel.messages[0]!.isDeleted, wasShown()]).to.eql([true, false])
    await expectErased(world)
  })

  test('reaches a tab that was frozen until retention had removed the deletion [slow]', async (world, open) => {
    const id = keepSecret(world)
    const options = { ...obeying, maxMessages: 5, pageSize: 1 }
    await open(options)
    const tab = world.browser.openTab()
    const frozen = await world.open(options, tab)
    await world.pass(MINUTE)
    tab.freeze(10 * MINUTE)
    world.network.nodes.forEach((node) => (node.forgetsUntilMs = world.time.nowMs + SECOND))
    await world.publish(`ben-gone deletes ${id}`)
    for (let index = 0; index < 200; index++) {
      keep(world, `eve-${index} likes ${id}`, SECOND - index)
    }
    await world.pass(5 * MINUTE)
    expect(await storedTexts(world)).not.to.include('ben-gone')
    await world.pass(5 * MINUTE)
    expect(shown(frozen)).to.eql([DELETED])
  })

  test('obeys the deletions that the storage had before the app knew them', async (world, open) => {
    const id = keepSecret(world)
    keep(world, `ben-gone deletes ${id}`, 30 * MINUTE)
    keep(world, 'cat-after', MINUTE)
    const old = await open({ codec: signed, about })
    await world.finish(old.synced())
    await world.finish(old.markRead())
    await world.finish(old.close())
    expect(await storedTexts(world)).to.include('ben-secret')
    world.browser.archiveMs = 100
    const channel = await open({ ...obeying, pageSize: 1 })
    expect(await world.finish(channel.get(id))).to.include({ isDeleted: true })
    await expectErased(world)
  })

  test('erases the edits that the storage had before the app knew them', async (world, open) => {
    const id = keepSecret(world)
    keep(world, 'cat-between', 30 * MINUTE)
    keep(world, 'cat-after', MINUTE)
    await open({
      ...obeying,
      deletion: deleteForEveryone({ isDeletion: () => false, placeholder: '' })
    })
    await world.pass(MINUTE)
    world.crash()
    await open({ ...obeying, pageSize: 1 })
    await world.publish(`ben-gone deletes ${id}`)
    await expectErased(world)
  })

  test('reports the connection while the codec waits', async (world, open) => {
    const channel = await open({
      ...obeying,
      codec: { ...signed, decode: () => new Promise(() => {}) }
    })
    await world.pass(5 * SECOND)
    await world.publish('ben-post')
    world.browser.isOffline = true
    await world.pass(10 * MINUTE)
    expect(channel.status.connection).to.equal('offline')
  })

  test('hides the text while the storage fails, and erases it afterwards', async (world, open) => {
    const id = keepSecret(world)
    const channel = await open(obeying)
    await world.pass(5 * SECOND)
    const { archive } = world.browser
    const { updateReceipts } = archive
    archive.updateReceipts = () => Promise.reject(new StorageFullError())
    await world.publish(`ben-gone deletes ${id}`)
    await world.publish('cat-after')
    expect(shown(channel)).to.eql([GONE, 'cat-after'])
    expect(await storedTexts(world)).to.include('ben-secret')
    archive.updateReceipts = updateReceipts
    await world.pass(MINUTE)
    await expectErased(world)
  })

  test('is finished at the next start, wherever a tab has crashed [slow]', async (world, open) => {
    for (let tasks = 1; tasks < 60; tasks += 2) {
      const channel = await open({ ...obeying, pageSize: 1 })
      const id = await world.finish(channel.send(`ann-secret${tasks}`))
      await world.finish(channel.send(`ann-secret${tasks}b edits ${id}`))
      await world.finish(channel.flush())
      await world.pass(10 * SECOND)
      const remove = world.browser.archive.onAdd(() => {
        world.browser.tabs.forEach((tab) => (tab.tasksLeft = Math.min(tasks, tab.tasksLeft)))
      })
      await world.publish(`ann-gone deletes ${id}`)
      remove()
      world.crash()
      await open({ ...obeying, pageSize: 1 })
      await world.pass(10 * SECOND)
      await expectErased(world)
      world.crash()
    }
  })

  test('keeps a quote from outside the list up to date', async (world, open) => {
    const id = keepSecret(world)
    keep(world, `eve-false edits ${id}`, 30 * MINUTE)
    keep(world, 'cat-after', MINUTE)
    await open(obeying)
    await world.pass(MINUTE)
    world.crash()
    const channel = await open({ ...obeying, pageSize: 1 })
    const quotes = new Set<string>()
    const quote = async () => quotes.add(describeMessage((await channel.get(id))!))
    await world.finish(quote())
    await world.pass(MINUTE)
    channel.onChange(() => {
      quote().catch(() => {})
    })
    await world.publish(`ben-third edits ${id}`)
    await world.publish(`ben-gone deletes ${id}`)
    expect([...quotes]).to.eql([
      'ben-secret ben-secret2 …',
      'ben-secret ben-secret2 ben-third …',
      GONE
    ])
  })

  test('shows the placeholder to a channel whose other keys read the deletion', async (world, open) => {
    const id = keepSecret(world)
    const inbox = await open(obeying)
    await world.finish(inbox.synced())
    const edit = inbox.messages[0]!.related![0]!
    await world.publish(`cat-gone deletes ${id}`)
    await world.publish(`ben-gone deletes ${id}`)
    await expectErased(world)
    const [ben, cat] = [await open(from('ben')), await open(from('cat'))]
    expect([shown(ben), shown(cat)]).to.eql([[GONE], []])
    expect(await world.finish(ben.get(edit.id))).to.include({ isDeleted: true })
  })

  test('shows no placeholder to a channel with other keys', async (world, open) => {
    const id = keep(world, 'ben-secret', HOUR)
    keep(world, `ben-gone deletes ${id}`, MINUTE)
    const channel = await open({ ...obeying, ownSigner: signerOf('ben-x') })
    await world.pass(5 * SECOND)
    expect(channel.messages[0]).to.include({ isDeleted: true, isOwn: true })
    const codec = { ...signed, keyId: 'other', decode: () => expect.fail() }
    expect(shown(await open({ ...obeying, codec }))).to.eql([])
  })

  test('refuses wrong options', async (_, open) => {
    const isDeletion = () => true
    for (const options of [
      undefined,
      { isDeletion },
      { placeholder: '' },
      { isDeletion, placeholder: '', isEdit: 1 }
    ]) {
      expect(() => deleteForEveryone(options as never))
        .to.throw()
        .with.property('code', 'ERR_INVALID_ARGUMENT')
    }
    for (const options of [{ deletion }, { about, deletion: { isDeletion } as never }]) {
      expect(await open(options).catch((one: unknown) => one)).to.include({
        code: 'ERR_INVALID_ARGUMENT'
      })
    }
  })
})
