import { secp256k1 } from '@noble/curves/secp256k1.js'
import { expect } from 'chai'
import {
  type Codec,
  createFeed,
  type Feed,
  type FeedOptions,
  json,
  StoreClient,
  text
} from 'waku-light'
import { encrypted } from 'waku-light/encryption'
import { FilterClient } from 'waku-light/filter'
import type { LightNode } from 'waku-light/node'
import { createPoster, deletePendingPosts } from 'waku-light/post'
import { z } from 'zod'
import { PendingList } from '../../src/extras/post/pending-list.ts'
import { PosterMemory } from '../../src/extras/post/poster-memory.ts'
import { WaitingList } from '../../src/extras/post/waiting-list.ts'
import { runs, seed } from '../helpers/property.ts'
import { FAULTS, ROOM, Setting } from './bad-nodes.ts'
import { Random } from './random.ts'
import type { WorldInit } from './world.ts'

/** A feed hangs without an error, and the first posts arrive while it looks for older history. */
const RARE_SEEDS = [6, 39]
const OTHER_ROOM = '/nodes/1/other/text'
const OLD_POST = new TextEncoder().encode('old')
const SECRET = { key: new Uint8Array(32).fill(1) }

describe('a poster, in a simulation', () => {
  let setting: Setting
  afterEach(() => setting.close())

  type Options = Partial<FeedOptions<unknown>> & {
    topics?: string[]
    storage?: string | false
    account?: string | null
    /** The room that the user comes back to. */
    before?: { feed: Feed<unknown>; known: Map<string, unknown>; glitches: Set<unknown> }
    /** Whether its feed is still there, as `useFeed` keeps it for some time. */
    keepsFeed?: boolean
  }

  /** Shows a feed with its poster, and notes each moment at which a post is in both lists or in neither. */
  function visit(node: LightNode | undefined, given: Options = {}) {
    const {
      topics = [ROOM],
      storage = false,
      account = null,
      before,
      keepsFeed,
      ...options
    } = given
    const codec = text() as Codec<unknown>
    const store = node && new StoreClient(node)
    const feed =
      before && keepsFeed
        ? before.feed
        : createFeed(store, { contentTopics: topics }, { codec, ...options })
    const poster = createPoster(feed, { storage, account })
    const { known = new Map<string, unknown>(), glitches = new Set<unknown>() } = before ?? {}
    if (before && !keepsFeed) {
      before.feed.getState().messages.forEach(({ id }) => known.delete(id)) // A feed has listed these.
    }
    const pending = () => poster.getState().pending
    const check = (): void => {
      const ids = feed.getState().messages.map(({ id }) => id)
      pending().forEach(({ key, data }) => known.set(key, data))
      const keys = [...pending().map(({ key }) => key), ...ids]
      for (const [key, data] of known) {
        if (keys.filter((one) => one === key).length !== 1) glitches.add(data)
      }
    }
    const stops = [feed.subscribe(check), poster.subscribe(check)]
    const leave = async () => stops.splice(0).forEach((stop) => stop())
    setting.keep({ close: leave })
    return {
      ...poster,
      /** Like `post`, but lets no time pass. */
      write: (...args: Parameters<typeof poster.post>) =>
        Promise.race([poster.post(...args), setting.world.clock.pass(0)]),
      feed,
      known,
      glitches,
      leave,
      pending,
      statuses: () => pending().map(({ status, error }) => error?.code ?? status),
      listed: () => feed.getState().messages.map(({ data }) => data)
    }
  }

  async function start(options?: Options, init?: Partial<WorldInit>, nodeCount = 1) {
    setting = new Setting(nodeCount, { reportsClock: true, ...init })
    const { world } = setting
    const node = setting.keep(await world.createNode())
    const room = visit(node, options)
    const pass = (ms: number) => world.clock.pass(ms)
    const stored = () =>
      world.network.archive.rows.flatMap(({ message }) =>
        message.contentTopic.includes('history') ? [] : Buffer.from(message.payload).toString()
      )
    await pass(2_000)
    return { world, node, room, pass, stored }
  }

  const seeds = Array.from({ length: runs(50) }, (_, run) => seed + run)
  for (const one of new Set([...RARE_SEEDS, ...seeds])) {
    it(`stores and lists each post once, whatever fails (seed ${one}) [long]`, async () => {
      const random = new Random(one)
      const nodeCount = random.integer(1, 2)
      const skewMs = random.pick([0, 0, 60_000, -3_600_000])
      const codec = random.chance(0.3) ? encrypted(text(), SECRET) : text()
      const { world, node, pass, stored } = await start(
        { topics: [OTHER_ROOM] },
        { skewMs },
        nodeCount
      )
      const filter = random.chance(0.5) ? new FilterClient(node) : undefined
      const options = { codec, filter, pageSize: 100 }
      const history = Array.from({ length: 110 }, (_, age) => 3_600_000 * (2 + age))
      history.forEach((ageMs) => world.network.publish(ROOM, OLD_POST, ageMs))
      let room = visit(node, options)
      /** Leaves the room for some time. It may come back to a new feed, or to a page of older history. */
      const comeBack = async (awayMs: number, around?: Date): Promise<void> => {
        await room.leave()
        await pass(awayMs)
        const keepsFeed = !around && !room.feed.internals().around && random.chance(0.5)
        room = visit(node, { ...options, around, before: room, keepsFeed })
      }
      const texts: string[] = []
      for (let step = 0; step < 25; step++) {
        const action = random.pick(['post', 'post', 'retry', 'fault', 'sleep', 'leave'])
        if (action === 'post') {
          texts.push(random.pick(['+1', `post ${step}`]))
          await room.write(texts.at(-1))
        } else if (action === 'retry') {
          room.pending().forEach(({ retry }) => retry())
        } else if (action === 'fault') {
          const fault = random.pick(Object.values(FAULTS))
          fault(world, random.integer(0, nodeCount - 1), random.pick([500, 10_000, 60_000]))
        } else if (action === 'leave') {
          await comeBack(random.pick([0, 300, 5_000]), random.chance(0.3) ? new Date(0) : undefined)
        } else if (random.chance(0.3)) {
          world.apply({ kind: 'sleep', forMs: 600_000 })
        }
        await pass(random.pick([0, 30, 70, 300, 5_000, 30_000]))
      }
      await comeBack(0)
      await world.passUntil(() => room.pending().length === 0, 900_000)
      await pass(60_000)
      expect([room.statuses(), [...room.glitches]]).to.deep.equal([[], []])
      expect(room.listed().filter((data) => data !== 'old')).to.have.members(texts)
      expect(stored()).to.have.length(history.length + texts.length)
    })
  }

  it('shows a post at once, and keeps the order of a slow codec', async () => {
    const plain = text()
    const encode = (data: string) =>
      data === 'slow'
        ? setting.world.clock.sleep(500).then(() => plain.encode(data))
        : plain.encode(data)
    const { room, pass } = await start({ codec: { ...plain, encode } })
    const posting = ['a', 'slow', 'a'].map((data) => room.write(data))
    expect(room.pending().map(({ data, status }) => `${String(data)} ${status}`)).to.deep.equal([
      'a sending',
      'a sending'
    ])
    expect(room.getState()).to.equal(room.getState())
    await Promise.all([...posting, pass(3_000)])
    expect([room.listed(), room.statuses()]).to.deep.equal([['a', 'slow', 'a'], []])
  })

  it('shows a post whose codec hangs, and goes on when it is discarded', async () => {
    const plain = text()
    const encode = (data: string) =>
      data === 'hangs' ? new Promise<never>(() => {}) : plain.encode(data)
    const { room, pass } = await start({ codec: { ...plain, encode } })
    const posting = ['hangs', 'next'].map((data) => room.write(data))
    await pass(2_000)
    expect(room.pending().map(({ data }) => data)).to.deep.equal(['hangs', 'next'])
    room.pending()[0]!.discard()
    await Promise.all([...posting, pass(3_000)])
    expect([room.listed(), room.statuses()]).to.deep.equal([['next'], []])
  })

  it('waits in an outage, and sends what is not discarded after its author has left', async () => {
    const { world, node, room, pass, stored } = await start()
    FAULTS.down(world, 0, 60_000)
    await pass(1_000)
    for (const data of ['a', 'b', 'c']) await room.write(data)
    room.pending()[0]!.discard()
    expect(room.statuses()).to.deep.equal(['waiting', 'waiting'])
    await room.leave()
    expect(visit(node).statuses()).to.deep.equal(['waiting', 'waiting'])
    expect(visit(node, { topics: [OTHER_ROOM] }).statuses()).to.deep.equal([])
    await pass(120_000)
    expect(stored()).to.deep.equal(['b', 'c'])
  })

  it('fails only the post that is invalid, too large or without a topic', async () => {
    const codec = json(z.string().min(2)) as Codec<unknown>
    const { room, pass } = await start({ codec, topics: [ROOM, OTHER_ROOM] })
    for (const data of ['x', 'x'.repeat(200_000), 'fine']) {
      await room.write(data, { contentTopic: OTHER_ROOM })
    }
    await room.write('where?')
    await room.write('there', { contentTopic: '/nodes/1/unread/text' })
    room.pending().forEach(({ retry }) => retry())
    await pass(5_000)
    const invalid = 'ERR_INVALID_ARGUMENT'
    expect(room.statuses()).to.deep.equal([invalid, 'ERR_MESSAGE_TOO_LARGE', invalid, invalid])
    expect(room.pending()[0]!.error?.issues).to.have.length(1)
    expect([room.listed(), [...room.glitches]]).to.deep.equal([['fine'], []])
    room.pending().forEach(({ discard }) => discard())
    expect(room.pending()).to.deep.equal([])
  })

  it('fails the post that a full storage has no room for, and takes it later', async () => {
    const { world, room, pass } = await start()
    FAULTS.down(world, 0, 600_000)
    await Promise.all(Array.from({ length: 113 }, () => room.write('x'.repeat(149_000))))
    expect(room.statuses().indexOf('ERR_LIMIT_EXCEEDED')).to.equal(112)
    room.pending()[1]!.discard()
    await pass(100)
    room.pending().at(-1)!.retry()
    await pass(100)
    expect(new Set(room.statuses())).to.deep.equal(new Set(['waiting']))
  })

  /** Replies from a page of older history. */
  async function replyToOldPost(nodeCount = 1) {
    const started = await start({ topics: [OTHER_ROOM] }, {}, nodeCount)
    const { world, node } = started
    for (let age = 1; age <= 30; age++) world.network.publish(ROOM, setting.payload(), age * 60_000)
    const room = visit(node, { around: new Date(0), pageSize: 5 })
    expect(await world.waitFor(room.post('new'), 3_000)).to.equal('stored')
    return { ...started, room }
  }

  it('keeps a reply to older history as stored, until the feed at its anchor lists it', async () => {
    const { node, room, pass } = await replyToOldPost()
    await pass(300_000)
    expect([room.statuses(), room.listed().length]).to.deep.equal([['stored'], 5])
    const { anchor, key } = room.pending()[0]!
    const linked = visit(node, { around: anchor, pageSize: 5 })
    await pass(1_000)
    expect(linked.feed.getState().messages.at(-1)).to.include({ anchor, id: key })
    expect([room.statuses(), linked.statuses(), [...linked.glitches]]).to.deep.equal([[], [], []])
  })

  it('drops such a reply once it is removed, but not while a node that may have it is down', async () => {
    const { world, node, room, pass } = await replyToOldPost(2)
    FAULTS.down(world, 1, 100_000)
    world.network.archive.remove('new')
    visit(node, { around: new Date(0), pageSize: 5 }) // It asks before its feed knows of the outage.
    await pass(100_000)
    expect(room.statuses()).to.deep.equal(['stored'])
    await pass(180_000)
    expect(room.statuses()).to.deep.equal([])
  })

  it('asks less and less often whether such a reply was removed', async () => {
    const { room, pass } = await replyToOldPost()
    const store = room.feed.internals().store!
    const { has } = store
    let lookups = 0
    Object.assign(store, {
      has: (...args: Parameters<typeof has>) => (lookups++, has.apply(store, args))
    })
    await pass(600_000)
    expect([room.statuses(), lookups]).to.deep.equal([['stored'], 4])
  })

  it("keeps a hook's post as failed if the account comes after 30 s", async () => {
    const { world, room, pass, stored } = await start()
    const [origin, memory] = [room.feed.internals(), new PosterMemory()]
    const waiting = new WaitingList(
      origin,
      { storage: 'late', account: undefined },
      new Error(),
      memory
    )
    expect(await world.waitFor(waiting.post('a'), 31_000)).to.equal('failed')
    const list = new PendingList(origin, { storage: 'late', account: 'author' }, memory)
    const leave = list.watch(() => {})
    await pass(5_000)
    const { pending } = list.select(room.feed.getState())
    expect([pending.map(({ status }) => status), stored()]).to.deep.equal([['failed'], []])
    pending[0]!.retry()
    await pass(5_000).finally(leave)
    expect(stored()).to.deep.equal(['a'])
  })

  it('drops a stored post that its own feed cannot decode', async () => {
    const decode = () => Promise.reject(new Error('for somebody else'))
    const { node, room, pass } = await start({ codec: { ...text(), decode } })
    await room.write('a')
    expect(room.statuses()).to.deep.equal(['sending'])
    await pass(3_000)
    expect([room.statuses(), visit(node).statuses()]).to.deep.equal([[], []])
  })

  it('keeps no more than 16 MiB of stored posts for a later feed', async () => {
    const { world, node, room } = await start({}, { kbit: 1_000_000 })
    await room.leave()
    for (let count = 0; count < 114; count++) {
      await world.waitFor(room.post(String(count).padEnd(149_000)), 5_000)
      room.pending()
    }
    expect(room.pending()).to.have.length(112)
    const kept = visit(node)
      .pending()
      .map(({ data }) => Number(data))
    expect([kept[0], kept.length]).to.deep.equal([2, 112])
  })

  for (const storage of [false, 'resolving'] as const) {
    it(`resolves once a post that is not saved is stored or has failed, or after 30 s (storage: ${storage})`, async () => {
      const { world, room, stored } = await start({ storage })
      await room.leave()
      const post = async (data: unknown) => {
        let status
        const tookMs = await setting.time(async () => (status = await room.post(data)))
        return [status, Math.round(tookMs / 1_000)]
      }
      expect([await post('a'), stored()]).to.deep.equal([['stored', 0], ['a']])
      expect(await post(1)).to.deep.equal(['failed', 0])
      FAULTS.down(world, 0, 60_000)
      expect(await post('b')).to.deep.equal(['waiting', 30])
    })
  }

  it('keeps a stored post until a failing feed lists it, but not one that was removed', async () => {
    const { world, node, room, pass } = await start()
    const other = setting.keep(await world.createNode({ privateKey: undefined }))
    const blind = visit(node, { topics: [OTHER_ROOM], storage: 'shared' })
    const writer = visit(other, { topics: [OTHER_ROOM], storage: 'shared' })
    await pass(1_000)
    node.removeServiceNode(setting.addresses[0]!)
    await Promise.all([writer.write('kept'), room.leave()])
    await pass(100_000)
    expect([writer.listed(), blind.pending().length]).to.deep.equal([['kept'], 1])
    world.network.archive.remove('kept')
    node.addServiceNode(setting.addresses[0]!)
    await pass(70_000)
    expect([blind.listed(), blind.statuses()]).to.deep.equal([[], []])
  })

  it('is done with a post that was stored and removed while nobody had subscribed', async () => {
    const { world, room, pass } = await start()
    await room.write('a')
    await room.leave()
    await pass(10_000)
    world.network.archive.remove('a')
    expect(room.statuses()).to.deep.equal(['stored'])
    const leave = room.subscribe(() => {})
    await pass(2_000).finally(leave)
    expect([room.listed(), room.statuses()]).to.deep.equal([[], []])
  })

  it('sends a post that a dead link has swallowed with a new timestamp', async () => {
    const { world, room, pass, stored } = await start()
    FAULTS.silent(world, 0, 60_000)
    await room.write('a')
    await pass(180_000)
    expect([room.listed(), room.statuses(), stored()]).to.deep.equal([['a'], [], ['a']])
  })

  it('stores a large post once after a lost answer and an outage', async () => {
    const { world, room, pass, stored } = await start({}, { reportsClock: false })
    await room.write('a'.repeat(20_000))
    await world.passUntil(() => stored().length > 0, 1_000, 5)
    FAULTS.silent(world, 0, 0) // The answer is on its way.
    FAULTS.down(world, 0, 150_000)
    await pass(180_000)
    expect([stored().length, room.statuses()]).to.deep.equal([1, []])
  })

  /** Publishes a post while the node answers no query, and doesn't say that it has stored it. */
  async function postUnconfirmed(forMs: number) {
    const started = await start({}, { reportsClock: false })
    const { world, room, pass } = started
    world.apply({
      kind: 'refusal',
      nodes: [0],
      service: 'store',
      by: 'count',
      perTenSeconds: 0,
      forMs
    })
    await room.write('a')
    await pass(1_000)
    return started
  }

  it('lists a post for a public key once, if a stranger replays it under its second id', async () => {
    const { world, node, stored } = await start()
    const privateKey = SECRET.key
    const publicKey = secp256k1.getPublicKey(new Uint8Array(32).fill(2), false)
    const codec = encrypted(text(), { privateKey, publicKey })
    const { archive } = world.network
    const add = archive.add.bind(archive)
    let offsetNs = 1_000_000n // Every other replay comes before its original.
    archive.add = (message, pubsubTopic) => {
      const payload = message.payload.slice()
      payload.set(secp256k1.Point.fromBytes(payload.slice(0, 65)).negate().toBytes(false))
      const timestamp = message.timestamp! + (offsetNs *= -1n)
      add({ ...message, payload, timestamp }, pubsubTopic)
      return add(message, pubsubTopic)
    }
    const room = visit(node, { codec, pageSize: 24 }) // The feed may start again from one page.
    const texts = Array.from({ length: 12 }, (_, index) => `post ${index}`)
    for (const data of texts) await world.waitFor(room.write(data), 10_000)
    await room.leave() // So the feed learns of both copies at once.
    await world.passUntil(() => stored().length === 2 * texts.length, 60_000)
    const leave = room.subscribe(() => {})
    await world.passUntil(() => room.listed().includes(texts.at(-1)), 60_000, 20).finally(leave)
    expect(room.listed()).to.have.members(texts)
    expect(room.statuses()).to.deep.equal([])
  })

  it('makes no second copy of an unconfirmed post, however often it is retried', async () => {
    const { room, pass, stored } = await postUnconfirmed(60_000)
    for (let click = 0; click < 90; click++) {
      room.pending()[0]?.retry()
      await pass(1_000)
    }
    expect([room.listed(), stored()]).to.deep.equal([['a'], ['a']])
  })

  it('is done with a stored post at once if it is older than the loaded pages', async () => {
    const { world, node, room, pass } = await postUnconfirmed(5_000)
    await room.leave()
    for (let count = 0; count < 5; count++) world.network.publish(ROOM, setting.payload())
    const later = visit(node, { pageSize: 2 })
    expect(later.statuses()).to.deep.equal(['sending'])
    await pass(25_000)
    expect([later.listed().length, later.statuses()]).to.deep.equal([2, []])
  })

  it("doesn't keep a post as failed once a feed has listed it", async () => {
    const { world, node, room, pass } = await postUnconfirmed(60_000)
    world.apply({ kind: 'sleep', forMs: 86_400_000 })
    await pass(55_000)
    expect(room.statuses()).to.deep.equal(['ERR_NOT_STORED'])
    await pass(120_000)
    expect([room.listed(), visit(node).statuses()]).to.deep.equal([['a'], []])
  })

  it('works out the status of each post a few times, however many are pending', async () => {
    const { world, node, room, pass } = await start()
    FAULTS.down(world, 0, 600_000)
    await pass(1_000)
    let reads = 0
    Object.defineProperty(node.servicePeers, 'isConnected', { get: () => ++reads < 0 })
    await room.leave() // Its check reads all posts after each change.
    const leave = room.subscribe(() => {})
    for (let count = 0; count < 300; count++) await room.write('a')
    leave()
    expect(room.pending()).to.have.length(300)
    expect(reads).to.be.below(300 * 30)
  })

  it('writes nothing when its state is read', async () => {
    const { world, node, room, pass } = await postUnconfirmed(60_000)
    await room.leave()
    world.apply({ kind: 'sleep', forMs: 86_400_000 })
    await pass(55_000)
    const leave = room.feed.subscribe(() => {})
    await pass(120_000).finally(leave)
    expect([room.listed(), room.statuses()]).to.deep.equal([['a'], []])
    await pass(1_000)
    expect(visit(node).statuses()).to.deep.equal(['ERR_NOT_STORED'])
  })

  it('fails after a day, and can then be retried', async () => {
    const { world, room, pass, stored } = await start()
    FAULTS.down(world, 0, 5_000)
    await room.write('old')
    await pass(1_000)
    world.apply({ kind: 'sleep', forMs: 86_400_000 })
    await pass(60_000)
    expect([room.statuses(), stored()]).to.deep.equal([['ERR_NOT_STORED'], []])
    room.pending()[0]!.retry()
    await pass(5_000)
    expect([room.listed(), room.statuses()]).to.deep.equal([['old'], []])
  })

  it('fails soon if a node drops its wrong timestamp without a word', async () => {
    const { room, pass } = await start({}, { skewMs: 60_000, reportsClock: false })
    await room.write('a')
    await pass(90_000)
    expect(room.statuses()).to.deep.equal(['ERR_NOT_STORED'])
    expect(room.pending()[0]!.error?.message).to.include("this device's clock")
  })

  it('fails the posts of a closed light node, unless a storage keeps them for the next one', async () => {
    const { world, node, room, pass, stored } = await start()
    const saving = visit(node, { storage: 'next' })
    FAULTS.down(world, 0, 10_000)
    await Promise.all([room.write('lost'), saving.write('a'), pass(1_000)])
    await world.waitFor(node.close(), 5_000)
    await Promise.all([room.write('late'), saving.write('b'), pass(10_000)])
    await visit(undefined, { storage: 'next' }).write('c')
    expect(room.statuses()).to.deep.equal(['ERR_CLOSED', 'ERR_CLOSED'])
    room.pending().forEach(({ discard }) => discard())
    await pass(100)
    expect(room.pending()).to.deep.equal([])
    expect(saving.statuses()).to.deep.equal(['waiting', 'waiting', 'waiting'])
    expect(saving.getState().error).to.include({ code: 'ERR_STORAGE', reason: 'unavailable' })
    visit(setting.keep(await world.createNode()), { storage: 'next' })
    await pass(10_000)
    expect(stored()).to.deep.equal(['a', 'b', 'c'])
  })

  it('sends nothing from before a logout, and shows nothing of another key', async () => {
    const { world, node, pass, stored } = await start()
    const room = visit(node, { storage: 'logout', codec: encrypted(text(), SECRET) })
    FAULTS.down(world, 0, 10_000)
    await world.waitFor(room.write('saved'), 1_000)
    const stranger = visit(node, { storage: 'logout' })
    expect([room.pending().length, stranger.pending().length]).to.deep.equal([1, 0])
    await world.waitFor(Promise.all([room.write('encoding'), deletePendingPosts('logout')]), 1_000)
    expect(room.pending()).to.deep.equal([])
    await stranger.write('next')
    await pass(60_000)
    expect(stored()).to.deep.equal(['next'])
  })

  for (const storage of [false, 'accounts'] as const) {
    it(`shows and sends a post only while its author uses the light node (storage: ${storage})`, async () => {
      const { world, node, room, pass, stored } = await start({ storage, account: 'first' })
      FAULTS.down(world, 0, 60_000)
      await room.write('private')
      await room.leave()
      const second = visit(node, { storage: storage && 'accounts too', account: 'second' })
      await second.write('next')
      expect(second.pending().map(({ data }) => data)).to.deep.equal(['next'])
      await pass(180_000)
      expect([stored(), room.statuses()]).to.deep.equal([['next'], ['waiting']])
      visit(node, { storage, account: 'first' })
      await pass(60_000)
      expect(stored()).to.deep.equal(['next', 'private'])
    })
  }

  for (const end of ['closed', 'dead']) {
    it(`goes back to the first light node if a later one is ${end}`, async () => {
      const { world, room, pass, stored } = await start({ storage: end })
      FAULTS.down(world, 0, 10_000)
      await room.write('a')
      const later = setting.keep(await world.createNode({ serviceNodes: [] }))
      visit(later, { storage: end, topics: [OTHER_ROOM] })
      if (end === 'closed') await world.waitFor(later.close(), 5_000)
      await pass(120_000)
      expect(stored()).to.deep.equal(['a'])
    })
  }

  it("doesn't send a post through an earlier light node while its own is offline", async () => {
    const { world, pass, stored } = await start({ storage: 'own node' })
    const later = setting.keep(await world.createNode({ serviceNodes: [] }))
    const room = visit(later, { storage: 'own node' })
    await room.write('a')
    await pass(120_000)
    expect([room.statuses(), stored()]).to.deep.equal([['waiting'], []])
  })

  it('waits no longer than 30 s for a codec, if it turns out that nothing is saved', async () => {
    const { node } = await start()
    const codec = { ...text(), encode: () => new Promise<never>(() => {}) }
    const tookMs = await setting.time(() => visit(node, { codec, storage: 'hanging' }).post('a'))
    expect(tookMs).to.be.closeTo(30_000, 100)
  })

  it('sends for several accounts at once, and deletes the posts of one', async () => {
    const { world, node, pass, stored } = await start()
    FAULTS.down(world, 0, 10_000)
    for (const account of ['1', '2', null]) {
      await visit(node, { storage: 'several', account }).write(`by ${account}`)
    }
    await deletePendingPosts('several', { account: 1 })
    await pass(60_000)
    expect(stored()).to.have.members(['by 2', 'by null'])
    const error = await deletePendingPosts('several', { account: undefined } as never).catch(String)
    expect(error).to.include('account is undefined')
  })

  it('refuses a missing storage or account, an unknown option, and a feed of somebody else', async () => {
    const { node } = await start()
    const feed = createFeed(new StoreClient(node), { contentTopics: [ROOM] }, { codec: text() })
    const refuses = (options: unknown, words: string) =>
      expect(() => createPoster(feed, options as never)).to.throw(words)
    for (const options of [undefined, {}, { storage: '' }, { storage: true }]) {
      refuses(options, 'storage must be a name')
    }
    for (const account of [undefined, '', 'undefined', 'null', 'id-[object Object]', NaN, {}]) {
      refuses({ storage: 'a', account }, "must be the user's id")
    }
    refuses({ storage: 'a' }, 'account is missing')
    refuses({ storage: 'chat-undefined', account: null }, 'storage contains "undefined"')
    refuses({ storage: 'a', codec: 1 }, 'codec is not')
    createPoster(feed, { storage: 'a', account: 'ada.null@example.com' })
    expect(() =>
      createPoster({ ...feed, internals: undefined } as never, { storage: false })
    ).to.throw('feed must be')
  })
})
