import { expect } from 'chai'
import type { Channel } from 'waku-light/channel'
import { hasErrorCode } from 'waku-light/errors'
import { stored } from '../archive/messages.ts'
import { countServed } from '../resume/served.ts'
import { refusePushes } from './owed-world.ts'
import { about, signed, slow } from './related-texts.ts'
import { keep, prepare, shown } from './related-world.ts'
import { Browser } from './simulated-browser.ts'
import {
  DAY,
  HOUR,
  inBothRoles,
  MINUTE,
  numbered,
  SECOND,
  textsOf,
  type World
} from './simulated-world.ts'

const related = { codec: signed, about }
const MISSING = 'f'.repeat(32)

/** Stores posts, each with some reactions, and returns their ids. */
function keepPosts(
  world: World,
  count: number,
  reactions: number,
  ageMs: number,
  stepMs = SECOND
): string[] {
  return Array.from({ length: count }, (_, index) => {
    const postAgeMs = ageMs + (count - index) * stepMs
    const id = keep(world, `ben-${index}`, postAgeMs)
    for (let one = 1; one <= reactions; one++) {
      keep(world, `cat-${one} likes ${id}`, postAgeMs - one)
    }
    return id
  })
}

function flood(
  world: World,
  count: number,
  ageMs: number,
  toTarget: (index: number) => string
): void {
  for (let index = 0; index < count; index++) {
    keep(world, `eve${index}-x likes ${toTarget(index)}`, ageMs - index)
  }
}

async function scrollBack(world: World, channel: Channel<string>): Promise<void> {
  while ((await world.finish(channel.loadOlder())) === 'more');
}

inBothRoles('a channel with the option about', (test) => {
  test('shows related messages at their target in any order of arrival, also in other tabs and after a reload', async (world, open) => {
    const [channel, other] = [await open(related), await open(related)]
    await world.finish(channel.synced())
    const { id, ...post } = prepare(world, 'ben-post')
    await world.publish(`cat-2 likes ${id}`, { timestamp: world.ago(-2) })
    expect(shown(channel)).to.eql([])
    world.network.publish(post)
    await world.publish(`ben-3 edits ${id}`)
    await world.publish(`cat-1 likes ${id}`, { timestamp: post.timestamp! + 1n })
    for (const one of [channel, other]) {
      expect(shown(one)).to.eql(['ben-post cat-1 cat-2 ben-3'])
      expect(one.status.unread).to.equal(1)
    }
    world.crash()
    const next = await open({ ...related, pageSize: 1 })
    expect(shown(next)).to.eql(['ben-post cat-1 cat-2 ben-3'])
    expect(next.status.unread).to.equal(1)
  })

  test('changes only the objects that a related message changes', async (world, open) => {
    const [id] = keepPosts(world, 2, 1, MINUTE)
    const channel = await open(related)
    await world.pass(MINUTE)
    const before = channel.messages
    await world.publish(`cat-x likes ${MISSING}`)
    expect(channel.messages).to.have.ordered.members([...before])
    await world.publish(`cat-x likes ${id}`)
    expect(channel.messages[0]!.related).to.have.length(2)
    expect(before[0]!.related).to.have.length(1)
    expect(channel.messages[1]).to.equal(before[1])
  })

  test('shows an own one at once with its status, and takes it back when it is cancelled', async (world, open) => {
    const [id] = keepPosts(world, 1, 0, MINUTE)
    const channel = await open(related)
    await world.finish(channel.synced())
    world.browser.isOffline = true
    await world.finish(channel.send(`ann-1 likes ${id}`))
    const second = await world.finish(channel.send(`ann-2 likes ${id}`))
    const statuses = () => channel.messages[0]!.related!.map(({ status }) => status)
    expect(statuses()).to.eql(['sending', 'sending'])
    await world.finish(channel.cancel(second))
    world.browser.isOffline = false
    await world.finish(channel.flush())
    expect(statuses()).to.eql(['stored'])
  })

  test('gives consumers and loops every message', async (world, open) => {
    const [id] = keepPosts(world, 1, 1, MINUTE)
    const channel = await open(related)
    await world.finish(channel.synced())
    const handled: string[] = []
    channel.consume('bot', ({ data }) => handled.push(data)).catch(() => {})
    const next = channel[Symbol.asyncIterator]().next()
    await world.publish(`cat-2 likes ${MISSING}`)
    expect(handled).to.eql(['ben-0', `cat-1 likes ${id}`, `cat-2 likes ${MISSING}`])
    expect((await world.finish(next)).value.data).to.equal(handled[2])
  })

  test('changes nothing without the option, and counts the unread ones again with it', async (world, open) => {
    keepPosts(world, 1, 3, MINUTE)
    for (const [options, count] of [
      [{}, 4],
      [{ about }, 1],
      [{}, 4]
    ] as const) {
      const channel = await open(options)
      await world.finish(channel.synced())
      expect([channel.messages.length, channel.status.unread]).to.eql([count, count])
      expect('related' in channel.messages[0]!).to.equal(count === 1)
      await world.finish(channel.close())
    }
  })

  for (const stepMs of [SECOND, HOUR]) {
    test(`fills pages with posts that are ${stepMs / SECOND} s apart, each with all of its reactions`, async (world, open) => {
      keepPosts(world, 70, 10, MINUTE, stepMs)
      const channel = await open({ ...related, pageSize: 25 })
      await world.pass(20 * SECOND)
      for (const count of [25, 50, 70]) {
        expect(textsOf(channel)).to.eql(
          numbered('ben', 70)
            .slice(-count)
            .map((one) => one.replace(' ', '-'))
        )
        expect(
          channel.messages.every((one) => one.related!.length === 10 && !one.mayLackRelated)
        ).to.equal(true)
        await world.finish(channel.loadOlder())
      }
    })
  }

  test('fills a page that an earlier visit has left short, but not with what is too old to keep', async (world, open) => {
    keepPosts(world, 70, 10, 2 * DAY, HOUR)
    for (const [options, count] of [
      [{}, 50],
      [{ about, maxAgeMs: DAY }, 9],
      [{ about }, 50]
    ] as const) {
      const channel = await open(options)
      await world.pass(5 * SECOND)
      expect(channel.messages).to.have.length(count)
      world.crash()
    }
  })

  test('does not read a long undecodable history because of one reaction', async (world, open) => {
    for (let index = 0; index < 500; index++) {
      keep(world, 'junk', DAY + index * HOUR)
    }
    keepPosts(world, 1, 1, MINUTE)
    const channel = await open({ about: (data) => (data === 'junk' ? expect.fail() : about(data)) })
    await world.pass(MINUTE)
    await world.finish(channel.synced())
    expect(shown(channel)).to.eql(['ben-0 cat-1'])
    expect(await world.browser.archive.count()).to.equal(100)
  })

  test('keeps its page in a full storage, and scrolls on from there [slow]', async (world, open) => {
    keepPosts(world, 60, 10, MINUTE)
    const options = { ...related, pageSize: 20, maxMessages: 30 }
    await open(options)
    await world.pass(5 * MINUTE)
    world.crash()
    const channel = await open(options)
    expect(channel.messages).to.have.length(20)
    for (const count of [40, 60]) {
      await world.pass(5 * MINUTE)
      await world.finish(channel.loadOlder())
      expect(channel.messages.filter((one) => one.related!.length === 10)).to.have.length(count)
    }
  })

  test('finds a reaction from a slow clock, which is older than the page', async (world, open) => {
    const ids = keepPosts(world, 10, 0, MINUTE)
    keep(world, `cat-slow likes ${ids[9]}`, MINUTE + 15 * SECOND)
    for (let visit = 0; visit < 2; visit++) {
      const channel = await open({ ...related, pageSize: 1 })
      await world.pass(10 * SECOND)
      expect(shown(channel)).to.eql(['ben-9 cat-slow'])
      world.crash()
    }
  })

  test('finds those of slow clocks at every page while the user scrolls', async (world, open) => {
    for (const [index, id] of keepPosts(world, 40, 0, MINUTE, 10 * SECOND).entries()) {
      keep(world, `cat-slow likes ${id}`, MINUTE + (40 - index) * 10 * SECOND + 35 * SECOND)
    }
    await world.finish((await open(related)).synced())
    world.crash()
    const channel = await open({ ...related, pageSize: 3 })
    do {
      expect(shown(channel).filter((one) => !one.endsWith('cat-slow'))).to.eql([])
    } while ((await world.finish(channel.loadOlder())) === 'more')
  })

  test('saves a message that is still being decoded when it is closed', async (world, open) => {
    const channel = await open({ about, codec: slow(500) })
    const sending = channel.send('ann-last')
    await world.pass(100)
    await world.finish(Promise.all([channel.close(), sending]))
    expect(shown(await open(related))).to.eql(['ann-last'])
  })

  test('does not mark a message that has waited if that time is loaded, also offline', async (world, open) => {
    world.connectError = new Error('offline')
    const ben = await world.open(related, new Browser('ben', world.time).openTab())
    await world.finish(ben.send('ben-waited'))
    await world.pass(5 * SECOND)
    world.connectError = undefined
    await world.finish(ben.flush())
    for (let visit = 0; visit < 2; visit++) {
      const channel = await open(related)
      await world.pass(5 * SECOND)
      expect(shown(channel)).to.eql(['ben-waited'])
      world.crash()
      world.connectError = new Error('offline')
    }
  })

  test('reports no decoding error once somebody else has reacted', async (world, open) => {
    const channel = await open({ about: (data) => (data === 'junk' ? expect.fail() : about(data)) })
    const id = await world.finish(channel.send('ann-post'))
    await world.finish(channel.send(`ann-own likes ${id}`))
    await world.finish(channel.synced())
    await world.publish('junk')
    expect(channel.status.error).to.be.instanceOf(Error)
    await world.publish(`ben-x likes ${id}`)
    expect(channel.status.error).to.equal(undefined)
  })

  test('says why messages wait behind a related one', async (world, open) => {
    refusePushes(world, () => 429)
    const channel = await open(related)
    await world.finish(channel.send(`ann-first likes ${MISSING}`))
    const id = await world.finish(channel.send('ann-post'))
    await world.finish(channel.send(`ann-last likes ${id}`))
    await world.pass(20 * SECOND)
    for (const { reason } of [channel.messages[0]!, channel.messages[0]!.related![0]!]) {
      expect(reason).to.include('waiting for an earlier message')
    }
  })

  test('treats data as undecodable if the function throws or returns no text, and refuses what is no function', async (world, open) => {
    world.store(['post', 'throws', 'number'], MINUTE)
    const strange = (data: string) => (data === 'throws' ? JSON.parse('') : data === 'number' && 7)
    const channel = await open({ about: strange as never })
    await world.finish(channel.synced())
    expect([textsOf(channel), channel.status.undecodable]).to.eql([['post'], 2])
    const error = await open({ about: 'target' as never }).catch((one: unknown) => one)
    expect(hasErrorCode(error, 'ERR_INVALID_ARGUMENT')).to.equal(true)
  })
})

inBothRoles('a flood of related messages', (test) => {
  test('ends a visit early, and loadOlder gets past it [slow]', async (world, open) => {
    keepPosts(world, 3, 1, HOUR)
    flood(world, 7_000, MINUTE, (index) => index.toString(16).padStart(32, '0'))
    const takeServed = countServed(world.network.nodes.map(({ archive }) => archive))
    const first = await open(related)
    await world.pass(MINUTE)
    expect(takeServed().messages).to.be.within(2_000, 2_200)
    expect(shown(first)).to.eql([])
    expect(first.status.completeSince!.getTime()).to.be.above(world.time.nowMs - 3 * MINUTE)
    await scrollBack(world, first)
    expect(shown(first)).to.eql(['ben-0 cat-1', 'ben-1 cat-1', 'ben-2 cat-1'])
    await world.pass(MINUTE)
    world.crash()

    let decoded = 0
    const decode: typeof signed.decode = (message) => {
      decoded++
      return signed.decode(message)
    }
    const second = await open({ about, codec: { ...signed, decode } })
    expect(decoded).to.be.within(2_000, 2_200)
    expect(await world.finish(second.loadOlder())).to.equal('more')
    expect(decoded).to.be.below(4_400)
    await scrollBack(world, second)
    expect(second.messages).to.have.length(3)
  })

  test('that are copies of one ends a visit early too, and looks for their original once [slow]', async (world, open) => {
    const author = await world.open({}, new Browser('eve', world.time).openTab())
    await world.finish(author.send(`eve-x likes ${MISSING}`))
    await world.finish(author.flush())
    await world.finish(author.close())
    await world.pass(HOUR)
    const [original] = world.network.published
    const copies = Array.from({ length: 2_500 }, (_, index) =>
      stored(world.ago(index), '', { ...original, timestamp: world.ago(index) })
    )
    const { archive } = world.browser
    await archive.putMany([stored(0n, '', original), ...copies])
    const { findReceipts } = archive
    let lookUps = 0
    archive.findReceipts = (...args) => {
      lookUps++
      return findReceipts(...args)
    }
    const channel = await open({ about })
    expect(lookUps).to.be.below(10)
    await world.pass(5 * SECOND)
    expect(channel.status.completeSince!.getTime()).to.be.above(world.time.nowMs - MINUTE)
  })

  test("at one message keeps the newest 1,000, the author's and the own ones, and says so [slow]", async (world, open) => {
    const [id, other] = keepPosts(world, 2, 0, HOUR)
    keep(world, `ben-edit edits ${id}`, 30 * MINUTE)
    keep(world, `cat-1 likes ${other}`, 30 * MINUTE)
    const channel = await open(related)
    await world.finish(channel.send(`ann-own likes ${id}`))
    await world.pass(10 * MINUTE)
    flood(world, 1_500, 5 * SECOND, () => id!)
    await world.finish(channel.synced())
    const [flooded, calm] = shown(channel)
    expect(flooded).to.match(/^ben-0 ben-edit ann-own .* eve1499-x …$/)
    expect(channel.messages[0]!.related!.length).to.be.within(900, 1_000)
    expect(calm).to.equal('ben-1 cat-1')
  })

  test('without targets displaces neither posts nor their reactions, and a post that has lost some says so', async (world, open) => {
    const ids = keepPosts(world, 3, 0, HOUR)
    keep(world, `cat-1 likes ${ids[0]}`, 30 * MINUTE)
    keep(world, `cat-1 likes ${ids[2]}`, 30 * MINUTE)
    const channel = await open({ ...related, pageSize: 1, maxListBytes: 20 * 512 })
    await world.pass(MINUTE)
    flood(world, 100, SECOND, () => MISSING)
    await world.finish(channel.synced())
    expect(shown(channel)).to.eql(['ben-2 cat-1'])
    await scrollBack(world, channel)
    expect(shown(channel)).to.eql(['ben-0 …', 'ben-1', 'ben-2 cat-1'])
  })

  test('of large ones stays within maxListBytes', async (world, open) => {
    const [id] = keepPosts(world, 1, 0, MINUTE)
    const channel = await open({ ...related, maxListBytes: 50_000 })
    await world.finish(channel.synced())
    for (let count = 0; count < 8; count++) {
      await world.publish(`eve-${'x'.repeat(10_000)}${count} likes ${id}`)
    }
    expect(channel.messages[0]).to.include({ mayLackRelated: true })
    expect(channel.messages[0]!.related).to.have.length(4)
  })
})

inBothRoles('get', (test) => {
  test('returns messages of the list, and those of the storage without reading the others', async (world, open) => {
    const ids = keepPosts(world, 30, 0, 2 * MINUTE)
    const edit = keep(world, `ben-edit edits ${ids[0]}`, MINUTE)
    const channel = await open({ ...related, pageSize: 2 })
    await world.pass(MINUTE)
    world.browser.archive.walk = () => expect.fail('walks through the archive')
    expect(await world.finish(channel.get(ids[29]!))).to.equal(channel.messages[1])
    const quoted = await world.finish(channel.get(ids[0]!))
    expect(quoted).to.include({ id: ids[0], data: 'ben-0', mayLackRelated: true })
    expect(quoted!.related!.map(({ id }) => id)).to.eql([edit])
    expect(await world.finish(channel.get(edit))).to.include({ id: edit })
    expect(await world.finish(channel.get(MISSING))).to.equal(undefined)
    expect(channel.messages).to.have.length(2)
  })

  test('returns the message as the list would show it, whatever copies there are', async (world, open) => {
    const author = await world.open({}, new Browser('ben', world.time).openTab())
    const id = await world.finish(author.send('original'))
    await world.finish(author.flush())
    const channel = await open({ pageSize: 1 })
    await world.pass(5 * SECOND)
    const [listed] = channel.messages
    for (const ageMs of [19_000, -15_000]) {
      world.network.publish({ ...world.network.published[0]!, timestamp: world.ago(ageMs) })
    }
    await world.pass(MINUTE)
    await world.publish('later')
    await world.pass(5 * MINUTE)
    world.browser.tabs.forEach((tab) => tab.crash())
    const next = await open({ pageSize: 1 })
    expect(textsOf(next)).to.eql(['later'])
    expect(await world.finish(next.get(id))).to.eql(listed)
  })

  test('has no removed message, and rejects a wrong id and a closed channel', async (world, open) => {
    const [id] = keepPosts(world, 3, 0, MINUTE)
    const channel = await open({ pageSize: 1 })
    await world.finish(channel.synced())
    await world.finish(channel.remove(id!))
    expect(await world.finish(channel.get(id!))).to.equal(undefined)
    expect(await world.failure(channel.get(undefined as never))).to.include({
      code: 'ERR_INVALID_ARGUMENT'
    })
    await world.finish(channel.close())
    expect(await world.failure(channel.get(id!))).to.include({ code: 'ERR_CLOSED' })
  })
})
