import { expect } from 'chai'
import type { DecodedPage } from 'waku-light'
import type { Channel, ChannelMessage, Codec } from 'waku-light/channel'
import { toPubsubTopic } from 'waku-light/message'
import { StoreClient } from 'waku-light/store'
import { createIdentity } from '../../../src/base/message/identity.ts'
import { Random } from '../../fuzz/random.ts'
import { NETWORK } from '../../helpers/fake-peers.ts'
import { runs, seed } from '../../helpers/property.ts'
import { about, DELETED, deletion, signed, signerOf } from './related-texts.ts'
import { keep, shown, storedTexts } from './related-world.ts'
import { Browser } from './simulated-browser.ts'
import { Link } from './simulated-network.ts'
import {
  DAY,
  HOUR,
  inBothRoles,
  MINUTE,
  numbered,
  type Options,
  SECOND,
  TOPIC,
  textsOf,
  World
} from './simulated-world.ts'

type List = readonly ChannelMessage<string>[]

const RULES = { codec: signed, about, deletion }

/** Reads the newest page as a server would, and passes it through JSON. */
async function readPage(world: World, size = 20, codec = signed): Promise<DecodedPage<string>> {
  const tab = new Browser('server', world.time).openTab()
  const reading = tab.run(() =>
    new StoreClient(Link.connect(tab, world.network)).page(
      { contentTopics: [TOPIC] },
      { codec, size }
    )
  )
  return JSON.parse(JSON.stringify(await world.finish(reading)))
}

/** Adds a message that no node has. */
function withMore(page: DecodedPage<string>, data: string): DecodedPage<string> {
  const last = page.messages.at(-1)!
  const id = String(page.messages.length).padStart(32, 'f')
  return { ...page, messages: [...page.messages, { ...last, id, data, time: last.time + 1 }] }
}

/** Gives the nodes copies of a channel's message. It was written at the first of the timestamps. */
function keepCopies(world: World, data: string, timestamps: readonly bigint[]): string {
  const payload = new TextEncoder().encode(data)
  const writtenAtMs = Number(timestamps[0]! / 1_000_000n)
  const { id, meta } = createIdentity({ payload }, new Uint8Array(32), writtenAtMs)
  for (const { archive } of world.network.nodes) {
    for (const timestamp of timestamps) {
      archive.add({ contentTopic: TOPIC, payload, meta, timestamp }, toPubsubTopic(TOPIC, NETWORK))
    }
  }
  return id
}

/** As an encrypting codec would, says that `burst0`, `burst1` and so on were written a nanosecond apart. */
function withBurst(start: bigint): Codec<string> {
  return {
    ...signed,
    async decode(message) {
      const content = await signed.decode(message)
      const [, number] = content.data.split('burst')
      return { ...content, writtenAt: number ? start + BigInt(number) : undefined }
    }
  }
}

function record(channel: Channel<string>): List[] {
  const lists = [channel.messages]
  channel.onChange(() => lists.push(channel.messages))
  return lists
}

/** Lets a room grow by posts, reactions, edits and deletions, some of them in one millisecond. */
async function grow(world: World, random: Random, ids: string[], count: number): Promise<void> {
  let timestamp = world.ago(0)
  for (let index = 0; index < count; index++) {
    const kind = ids.length > 0 && random.pick(['', '', '', 'likes', 'edits', 'deletes'])
    const name = `${random.pick(['ann', 'ben'])}-${ids.length}`
    timestamp += random.pick([1n, 50_000_000n])
    ids.push(
      keepCopies(world, kind ? `${name} ${kind} ${random.pick(ids.slice(-9))}` : name, [timestamp])
    )
  }
  await world.pass(MINUTE)
}

/** Returns all that the nodes have, as a channel in another browser lists it. */
async function readAll(world: World): Promise<List> {
  const tab = new Browser('other', world.time).openTab()
  const channel = await world.open({ ...RULES, history: 'all' }, tab)
  await world.finish(channel.synced())
  await world.finish(channel.close())
  return channel.messages
}

async function visitAtRandom(world: World, random: Random): Promise<void> {
  const { browser } = world
  const ids: string[] = []
  const options = { ...RULES, pageSize: random.pick([5, 20, undefined]) }
  await grow(world, random, ids, 1 + random.int(40))
  const isFirstVisit = random.chance(0.5)
  if (!isFirstVisit) {
    const earlier = await world.open(options)
    await world.finish(earlier.synced())
    await world.finish(earlier.close())
  }
  await grow(world, random, ids, random.int(40))
  const initialPage = await readPage(world, random.pick([5, 20, 80]))
  const inPage = (await readAll(world)).filter(({ id }) =>
    initialPage.messages.some((one) => one.id === id)
  )
  await world.pass(random.pick([0, 2 * DAY]))
  const isFresh = random.chance(0.5)
  await grow(world, random, ids, isFresh ? 0 : random.int(40))

  browser.isOffline = true
  browser.clockMs = random.pick([0, 0, HOUR, -HOUR])
  if (random.chance(0.3)) {
    await world.open({}, undefined, '/app/1/other/text')
  }
  const channel = await world.open({ ...options, initialPage })
  const lists = record(channel)
  const gaps = [channel.status.gaps]
  channel.onChange(() => gaps.push(channel.status.gaps))
  const first = channel.messages
  if (isFirstVisit) {
    expect(first, 'the page').to.deep.equal(inPage.slice(-(options.pageSize ?? 80)))
  }
  await world.pass(random.pick([0, 5 * SECOND]))
  browser.isOffline = false
  await world.pass(40 * SECOND)
  expect(channel.status.gaps, 'filled').to.deep.equal([])
  await world.pass(80 * SECOND)

  const all = await readAll(world)
  const last = channel.messages
  const toIds = (list: List) => list.map(({ id }) => id)
  const describeAll = (list: List) => shown({ messages: list } as Channel<string>)
  expect(describeAll(last), 'the end').to.deep.equal(
    describeAll(all.slice(all.length - last.length))
  )
  expect(await storedTexts(world), 'read by the channel').to.include.members(
    last.filter(({ isDeleted }) => !isDeleted).map(({ data }) => data)
  )
  const staying = toIds(first).filter((id) => isFresh || toIds(last).includes(id))
  for (const [index, list] of lists.entries()) {
    const listed = toIds(list)
    expect(listed, 'the order').to.deep.equal(toIds(all).filter((id) => listed.includes(id)))
    const pageAt = all.findIndex(({ id }) => listed.includes(id) && toIds(inPage).includes(id))
    const isMarked = ({ sentAt }: List[number]) =>
      gaps[index]!.some(({ from, to }) => sentAt >= from && sentAt <= to)
    const unmarked = all
      .slice(toIds(all).indexOf(listed[0]!), Math.max(0, pageAt))
      .filter((post) => !listed.includes(post.id) && !isMarked(post))
    expect(toIds(unmarked), 'no unmarked hole before the page').to.deep.equal([])
    expect(listed, 'no flash').to.include.members(staying)
    expect(list.length, 'no bulge').to.be.at.most(Math.max(first.length, last.length))
    const deleted = toIds(lists[index - 1]?.filter(({ isDeleted }) => isDeleted) ?? [])
    const revived = list.filter(({ id, isDeleted }) => !isDeleted && deleted.includes(id))
    expect(revived, 'deleted for good').to.deep.equal([])
    if (isFresh) {
      const fromPage = list.filter(({ id }) => toIds(inPage).includes(id))
      const expected = inPage.filter(({ id }) => listed.includes(id))
      expect(describeAll(fromPage), 'no step back').to.deep.equal(describeAll(expected))
    }
  }
}

describe('an initial page', () => {
  it(`turns into the channel's list without a flash, a duplicate or another order (seed ${seed}) [long]`, async () => {
    for (let run = 0; run < runs(40); run++) {
      const world = new World()
      await visitAtRandom(world, new Random(seed + run))
        .catch((error) => {
          error.message = `FC_SEED=${seed + run}: ${error.message}`
          throw error
        })
        .finally(world.end)
    }
  })
})

inBothRoles('an initial page', (test) => {
  test('is only shown, and goes when the nodes turn out to lack it', async (world, open) => {
    const id = keep(world, 'ann-kept', HOUR)
    const earlier = await open(RULES)
    await world.finish(earlier.synced())
    await world.finish(earlier.markRead())
    await world.finish(earlier.close())
    const initialPage = withMore(withMore(await readPage(world), `ann-x deletes ${id}`), 'ann-gone')
    world.browser.isOffline = true
    const channel = await open({ ...RULES, initialPage })
    const consumed: string[] = []
    channel.consume('all', ({ data }) => consumed.push(data)).catch(() => {})
    const { messages } = channel
    await world.pass(MINUTE)
    expect([textsOf(channel), channel.status.unread]).to.deep.equal([[DELETED, 'ann-gone'], 0])
    expect(channel.messages).to.equal(messages)
    expect(await world.finish(channel.get(messages[1]!.id))).to.equal(messages[1])
    expect(await world.finish(channel.cancel(messages[1]!.id))).to.equal('sent')

    world.browser.isOffline = false
    await world.pass(2 * MINUTE)
    expect([shown(channel), await storedTexts(world), consumed]).to.deep.equal([
      ['ann-kept'],
      ['ann-kept'],
      ['ann-kept']
    ])
  })

  for (const [size, gapCount] of [
    [2, 1],
    [4, 0]
  ] as const) {
    test(`has ${gapCount} gaps after three missed posts, if its size is ${size}`, async (world, open) => {
      keep(world, 'ann-first', 20 * SECOND)
      keep(world, 'ann-second', 10 * SECOND)
      const earlier = await open(RULES)
      await world.finish(earlier.synced())
      await world.finish(earlier.close())
      world.connectError = new Error('offline')
      for (const ageMs of [3, 2, 1]) keep(world, `ben-${ageMs}`, ageMs)
      const channel = await open({ ...RULES, initialPage: await readPage(world, size) })
      expect(channel.status.gaps).to.have.length(gapCount)
      world.connectError = undefined
      await world.pass(2 * MINUTE)
      expect([channel.messages.length, channel.status.gaps]).to.deep.equal([5, []])
    })
  }

  test('outlasts a check of the nodes that is older than it, and is gone after synced', async (world, open) => {
    await world.finish((await open(RULES)).synced())
    world.browser.isOffline = true
    keep(world, 'ann-new', 0)
    const channel = await open({
      ...RULES,
      initialPage: withMore(await readPage(world), 'ann-gone')
    })
    await world.pass(MINUTE)
    expect(textsOf(channel)).to.deep.equal(['ann-new', 'ann-gone'])
    world.browser.isOffline = false
    expect(await world.finish(channel.synced().then(() => textsOf(channel)))).to.deep.equal([
      'ann-new'
    ])
  })

  test('hides what this device has deleted or removed, also if it has kept neither message', async (world, open) => {
    const [deleted, removed, unsent, later] = ['a', 'b', 'c', 'd'].map((name, index) =>
      keep(world, `ann-${name}`, HOUR - index)
    )
    const initialPage = await readPage(world)
    const earlier = await open(RULES)
    await world.finish(earlier.synced())
    const deletionId = await world.finish(earlier.send(`ann-x deletes ${deleted}`))
    await world.pass(MINUTE)
    world.browser.isOffline = true
    await world.finish(earlier.remove(removed!))
    await world.finish(earlier.remove(deletionId))
    await world.finish(earlier.send(`ann-y deletes ${unsent}`))
    await world.finish(earlier.close())
    const { archive } = world.browser
    await archive.updateReceipts(await archive.receipts(), (one) => ({ ...one, prunedAtMs: 1 }))
    expect(textsOf(await open(RULES))).to.deep.equal([])

    const channel = await open({ ...RULES, initialPage })
    expect(textsOf(channel)).to.deep.equal([DELETED, DELETED, 'ann-d'])
    await world.finish(channel.remove(later!))
    expect(textsOf(channel)).to.deep.equal([DELETED, DELETED])
  })

  test('keeps a post in its place while only a later copy has arrived', async (world, open) => {
    keepCopies(world, 'copied', [
      world.ago(HOUR),
      world.ago(HOUR + 10 * SECOND),
      world.ago(HOUR - 30 * SECOND)
    ])
    world.store(['before'], HOUR + SECOND)
    world.store(numbered('post', 15), HOUR - SECOND)
    const lists = record(await open({ initialPage: await readPage(world) }))
    await world.pass(MINUTE)
    const texts = new Set(lists.map((list) => list.map(({ data }) => data).join()))
    expect([...texts]).to.deep.equal([['before', 'copied', ...numbered('post', 15)].join()])
  })

  test('orders by the time of writing, and marks own and possibly replayed posts', async (world, open) => {
    const burst = Array.from({ length: 6 }, (_, index) => `ann-burst${index}`)
    const codec = withBurst(world.ago(2 * HOUR))
    world.store(['ben-old', 'ben-post', ...burst], HOUR)
    const initialPage = await readPage(world, 7, codec)
    world.browser.isOffline = true
    const channel = await open({ ...RULES, codec, initialPage, ownSigner: signerOf('ann-') })
    expect(channel.messages.map((one) => [one.data, one.status, one.mayLackRelated])).to.deep.equal(
      [...burst.map((data) => [data, 'stored', true]), ['ben-post', undefined, undefined]]
    )
  })

  test('loses no post to a new one or to loadOlder, and may be larger than the default pageSize', async (world, open) => {
    const texts = numbered('post', 70)
    world.store(texts, 3 * DAY)
    const initialPage = await readPage(world, 60)
    world.browser.isOffline = true
    const channel = await open({ initialPage })
    const lists = record(channel)
    await world.finish(channel.send('mine'))
    expect(await world.finish(channel.loadOlder(3))).to.equal('offline')
    world.browser.isOffline = false
    await world.pass(2 * MINUTE)
    expect(textsOf(channel).slice(-61)).to.deep.equal([...texts.slice(-60), 'mine'])
    expect(lists.every((list) => list.some(({ data }) => data === 'post 10'))).to.equal(true)
  })

  test('keeps its posts in order while a long answer enters the list, oldest first and in parts', async (world, open) => {
    const codec = withBurst(world.ago(HOUR))
    const burst = Array.from({ length: 30 }, (_, index) => `ann-burst${index}`)
    keep(world, 'ann-old', 2 * HOUR)
    for (const [index, data] of burst.entries()) {
      keepCopies(world, data, [world.ago(HOUR - index), world.ago(HOUR - index) + 1n]) // A copy ends a part.
    }
    const initialPage = await readPage(world, 16, codec)
    const lists = record(await open({ codec, initialPage, pageSize: 10 }))
    await world.pass(MINUTE)
    for (const list of lists) {
      expect(list.slice(-8).map(({ data }) => data)).to.deep.equal(burst.slice(-8))
      expect(list.length).to.be.at.most(10)
    }
  })

  test('keeps a deletion that only a node which is down may have', async (world, open) => {
    const [, second] = world.network.nodes
    const data = `ann-x deletes ${keep(world, 'ann-post', HOUR)}`
    const initialPage = withMore(withMore(await readPage(world), data), 'ann-gone')
    world.store([data], HOUR - SECOND, [second!])
    world.network.restart(second!, 20 * SECOND)
    const channel = await open({ ...RULES, initialPage })
    const lists = record(channel)
    await world.pass(5 * MINUTE)
    expect(lists.filter(([post]) => !post?.isDeleted)).to.deep.equal([])
    expect(textsOf(channel)).to.deep.equal([DELETED])
  })

  test('waits for a dead node for some minutes, but not with a message that does not decode', async (world, open) => {
    keep(world, 'ann-junk', HOUR)
    const initialPage = withMore(await readPage(world), 'ann-gone')
    world.network.restart(world.network.nodes[1]!, DAY)
    const codec = { ...signed, decode: () => Promise.reject(new Error('wrong key')) }
    const channel = await open({ codec, initialPage })
    await world.pass(MINUTE)
    expect(textsOf(channel)).to.deep.equal(['ann-gone'])
    await world.pass(5 * MINUTE)
    expect(textsOf(channel)).to.deep.equal([])
  })

  test('is read back to its oldest post in a quiet room, at a single node', async (world, open) => {
    world.network.nodes[1]!.protocols = []
    world.store(numbered('post', 19), 3 * DAY)
    world.store(['new'], MINUTE)
    const channel = await open({ initialPage: withMore(await readPage(world), 'gone') })
    await world.pass(20 * SECOND)
    expect(textsOf(channel)).to.deep.equal([...numbered('post', 19), 'new'])
  })

  test('takes back a reaction that this device has saved', async (world, open) => {
    const like = keep(world, `ben-x likes ${keep(world, 'ann-post', HOUR)}`, MINUTE)
    await world.finish((await open(RULES)).synced())
    world.browser.isOffline = true
    const initialPage = withMore(await readPage(world), `ben-y deletes ${like}`)
    expect(shown(await open({ ...RULES, initialPage }))).to.deep.equal(['ann-post'])
  })

  test('grows by as many posts as loadOlder asks for in the middle of the first answer', async (world, open) => {
    numbered('post', 40).forEach((data, index) => keep(world, data, HOUR - index))
    let loading: Promise<unknown> | undefined
    const decode: typeof signed.decode = async (message) => {
      const content = await signed.decode(message)
      loading ??= content.data === 'post 33' ? channel.loadOlder(3) : undefined
      return content
    }
    const initialPage = await readPage(world, 10)
    world.browser.isOffline = true
    const channel = await open({ codec: { ...signed, decode }, initialPage, pageSize: 10 })
    world.browser.isOffline = false
    await world.pass(MINUTE)
    expect(textsOf(channel)).to.deep.equal(numbered('post', 40).slice(-13))
  })

  test('costs no repeated requests while the nodes fail', async (world, open) => {
    const { network, browser } = world
    keep(world, 'ann-post', HOUR)
    const initialPage = withMore(await readPage(world), 'ann-new')
    await open()
    const answer = network.answer.bind(network)
    let requests = 0
    network.answer = (...args) => {
      requests++
      return answer(...args)
    }
    const countRequests = async (options: Options) => {
      browser.storeAccess = 'open'
      await world.pass(10 * MINUTE)
      browser.storeAccess = 'silent'
      requests = 0
      const channel = await open(options)
      await world.pass(10 * MINUTE)
      await world.finish(channel.close())
      return requests
    }
    expect(await countRequests({ initialPage })).to.be.at.most(1.5 * (await countRequests({})))
  })

  test('is ignored if it is missing, of another topic, or older than a full list', async (world, open) => {
    world.store(['old'], DAY)
    const initialPage = await readPage(world)
    const messages = initialPage.messages.map((one) => ({ ...one, contentTopic: '/a/1/b/c' }))
    world.browser.isOffline = true
    for (const options of [
      { initialPage: null },
      { initialPage: { messages } },
      { initialPage, pubsubTopic: '/waku/2/rs/9/9' },
      { initialPage, about: (data: string) => JSON.parse(data) }
    ]) {
      expect((await open(options)).messages).to.deep.equal([])
    }
    world.store(numbered('new', 3), HOUR)
    world.browser.isOffline = false
    await world.finish((await open()).synced())
    world.browser.isOffline = true
    expect(textsOf(await open({ initialPage, pageSize: 2 }))).to.deep.equal(['new 1', 'new 2'])
  })

  test('is refused if it is no page of decoded messages', async (world, open) => {
    world.store(['post'], HOUR)
    const page = await readPage(world)
    const [message] = page.messages
    const broken = [null, { payload: [] }, { ...message, time: '1' }, { ...message, signer: 'xy' }]
    const pages = [JSON.stringify(page), Promise.resolve(page), page.messages]
    for (const initialPage of [...pages, ...broken.map((one) => ({ messages: [one] }))]) {
      const error = await open({ initialPage: initialPage as never }).catch((failure) => failure)
      expect(error).to.include({ code: 'ERR_INVALID_ARGUMENT', parameter: 'initialPage' })
    }
  })
})
