import { expect } from 'chai'
import { createMemoryArchive } from 'waku-light/archive'
import { openChannel, text } from 'waku-light/channel'
import { encrypted } from 'waku-light/encryption'
import { FilterClient } from 'waku-light/filter'
import { LightPushClient } from 'waku-light/light-push'
import type { LightNode } from 'waku-light/node'
import { createOutbox, memoryStorage } from 'waku-light/outbox'
import { createPoster } from 'waku-light/post'
import { createResume } from 'waku-light/resume'
import { createFeed, StoreClient } from 'waku-light/store'
import { ROOM, Setting } from './bad-nodes.ts'
import type { WorldInit } from './world.ts'

const MS = 1_000_000n
const HOUR_MS = 3_600_000
const CRITERIA = { contentTopics: [ROOM] }
const codec = encrypted(text(), { key: new Uint8Array(32).fill(7) })

type Send = (data: string) => Promise<unknown>

describe('a reply from a device with a wrong clock, in a simulation', () => {
  let setting: Setting
  afterEach(() => setting.close())

  async function start(init: Partial<WorldInit> = {}) {
    setting = new Setting(1, { reportsClock: true, ...init })
    const { world } = setting
    const { network } = world
    const node = setting.keep(await world.createNode())
    const store = new StoreClient(node)
    const lightPush = new LightPushClient(node)
    const wait = <T>(promise: Promise<T>) => world.waitFor(promise, 30_000)
    return {
      world,
      node,
      wait,
      /** Publishes a message of somebody else, and returns its timestamp. */
      async ask(leadMs: number, isStored = true) {
        const writtenAt = BigInt(Date.now() - (init.skewMs ?? 0) + leadMs) * MS
        const context = { contentTopic: ROOM, writtenAt, ephemeral: false }
        const { payload, version } = await codec.encode('question', context)
        const content = { payload: new Uint8Array(payload), version }
        return network.publishAhead({ ...content, contentTopic: ROOM }, leadMs, isStored)
      },
      read: () => wait(store.page(CRITERIA, { codec })),
      push: (fields: object = {}) =>
        wait(lightPush.push({ contentTopic: ROOM, payload: setting.payload(), ...fields })),
      listReads: () => network.exchanges.filter(({ service }) => service === 'store')
    }
  }

  function openFeed(node: LightNode) {
    const feed = createFeed(new StoreClient(node), CRITERIA, {
      codec,
      filter: new FilterClient(node)
    })
    const leave = feed.subscribe(() => {})
    setting.keep({ close: async () => leave() })
    return feed
  }

  const WRITERS: Record<string, (node: LightNode) => Send | Promise<Send>> = {
    push(node) {
      openFeed(node)
      return (data) => new LightPushClient(node).push({ contentTopic: ROOM, data }, { codec })
    },
    async outbox(node) {
      openFeed(node)
      const lightPush = new LightPushClient(node)
      const outbox = setting.keep(await createOutbox({ lightPush, storage: memoryStorage() }))
      return (data) => outbox.enqueue({ contentTopic: ROOM, data }, { codec })
    },
    poster(node) {
      const poster = createPoster(openFeed(node), { account: null, storage: false })
      return (data) => poster.post(data)
    },
    async channel(node) {
      const chat = setting.keep(await openChannel(ROOM, { codec, connect: async () => node }))
      return (data) => chat.send(data)
    }
  }

  for (const [name, open] of Object.entries(WRITERS)) {
    for (const [skewMs, leadMs] of [
      [-15_000, 0],
      [0, 19_900]
    ] as const) {
      it(`follows its question with ${name}, if the clocks are off by ${skewMs} and ${leadMs} ms`, async () => {
        const { world, node, wait, ask, read } = await start({ skewMs })
        await ask(-60_000)
        const send = await wait(Promise.resolve(open(node)))
        await world.clock.pass(5_000)
        await ask(leadMs)
        await world.clock.pass(500)
        await wait(Promise.all(['a', 'b', 'c'].map(send)))
        // These are sent before and after the device's clock passes the question.
        for (const data of 'defghijk') {
          await world.clock.pass(4_000)
          await wait(send(data))
        }
        await world.clock.pass(5_000)
        const messages = (await read()).messages.slice(1)
        expect(messages.map(({ data }) => data)).to.deep.equal(['question', ...'abcdefghijk'])
        const times = messages.map(({ writtenAt }) => writtenAt!)
        expect(times).to.deep.equal(times.toSorted((a, b) => a - b))
        expect(times[1]).to.be.above(times[0]!)
      })
    }
  }

  it('is dated after the question by half the time since it was read, in whole milliseconds', async () => {
    const { world, ask, read, push } = await start()
    const question = await ask(15_000)
    await read()
    await world.clock.pass(6_001)
    const { timestamp } = await push()
    expect(Number((timestamp! - question) / MS)).to.be.within(3_000, 3_300)
    expect(timestamp! % MS).to.equal(0n)
  })

  it('keeps the order of its own messages while the clock catches up', async () => {
    const { world, ask, read, push } = await start()
    await ask(10_000)
    await read()
    const times: bigint[] = []
    for (let count = 0; count < 12; count++) {
      times.push((await push()).timestamp!)
      await world.clock.pass(2_000)
    }
    expect(times).to.deep.equal(times.toSorted((a, b) => Number(a - b)))
    expect(Number(times.at(-1)! / MS)).to.be.below(Date.now())
  })

  it('follows a live message once resume has found it in a store', async () => {
    const { world, node, ask, push } = await start()
    const clients = { node, store: new StoreClient(node), filter: new FilterClient(node) }
    const components = { ...clients, archive: createMemoryArchive() }
    const resume = createResume(components, { ...CRITERIA, name: 'room', intervalMs: 5_000 })
    const following = new AbortController()
    setting.keep({ close: async () => following.abort() })
    await ask(-60_000)
    resume.follow({ signal: following.signal }).catch(() => {})
    await world.clock.pass(2_000)
    const question = await ask(19_000)
    await world.clock.pass(6_000)
    expect((await push()).timestamp! > question).to.equal(true)
  })

  it("keeps the device's time if that is later, or if the stored one is more than 20 s ahead", async () => {
    const { ask, read, push } = await start()
    for (const leadMs of [0, 25_000]) {
      await ask(leadMs)
      await read()
      const { timestamp, attempts } = await push()
      expect(attempts).to.have.length(1)
      expect(Number(timestamp! / MS)).to.be.closeTo(Date.now(), 1_500)
    }
  })

  it("keeps the app's timestamp, and the device's time for other topics and ephemeral messages", async () => {
    const { ask, read, push } = await start()
    await ask(15_000)
    await read()
    const timestamp = BigInt(Date.now()) * MS
    expect(await push({ timestamp })).to.include({ timestamp })
    for (const fields of [{ ephemeral: true }, { contentTopic: '/nodes/1/other/text' }]) {
      expect(Number((await push(fields)).timestamp! / MS)).to.be.closeTo(Date.now(), 1_500)
    }
  })

  it('stays after its own last message if a node refuses a later timestamp', async () => {
    const { ask, read, push } = await start({ skewMs: 2_000 })
    const results = []
    for (const leadMs of [15_000, 21_500, 21_600]) {
      await ask(leadMs)
      await read()
      results.push(await push())
    }
    expect(results.map(({ status, attempts }) => `${status} ${attempts.length}`)).to.deep.equal([
      'published 1',
      'published 2',
      'published 1'
    ])
    const times = results.map(({ timestamp }) => timestamp!)
    expect(times).to.deep.equal([0n, 1n, 2n].map((step) => times[0]! + step))
  })

  it('differs between programs that answer at once, but read at different speeds', async () => {
    const { world, wait, ask } = await start()
    await ask(5_000)
    const times = []
    for (const delayMs of [0, 40]) {
      const node = setting.keep(await world.createNode())
      const answer = async () => {
        await new StoreClient(node).page(CRITERIA)
        return await new LightPushClient(node).push({
          contentTopic: ROOM,
          payload: new Uint8Array(1)
        })
      }
      world.network.delaysMs.set(0, delayMs)
      times.push((await wait(answer())).timestamp)
      world.network.archive.rows.pop()
    }
    expect(times[1]! - times[0]!).to.equal(20n * MS)
  })

  it('stays after the last message of a saved outbox, with a new light node', async () => {
    const { world, node, wait, ask, read } = await start()
    await ask(15_000)
    await read()
    const storage = memoryStorage()
    for (const data of ['first', 'second']) {
      const lightPush = new LightPushClient(
        data === 'first' ? node : setting.keep(await world.createNode())
      )
      const outbox = await wait(createOutbox({ lightPush, storage }))
      await wait(outbox.enqueue({ contentTopic: ROOM, data }, { codec }))
      await world.clock.pass(1_000)
      await wait(outbox.close())
    }
    const { messages } = await read()
    expect(messages.map(({ data }) => data)).to.deep.equal(['question', 'first', 'second'])
  })

  for (const name of ['push', 'channel']) {
    it(`ignores a live message that no store has, with ${name}`, async () => {
      const { world, node, wait, ask, read } = await start()
      const send = await wait(Promise.resolve(WRITERS[name]!(node)))
      await world.clock.pass(5_000)
      await ask(15_000, false)
      await world.clock.pass(500)
      await wait(send('reply'))
      await world.clock.pass(1_000)
      const { messages } = await read()
      expect(messages.map(({ time }) => time <= Date.now())).to.deep.equal([true])
    })
  }

  it('costs a channel one more look-up, and only after a message from the future', async () => {
    const { world, node, wait, ask, listReads } = await start()
    const send = await wait(Promise.resolve(WRITERS.channel!(node)))
    await world.clock.pass(5_000)
    const counts = []
    for (const leadMs of [0, 15_000]) {
      await ask(leadMs)
      await world.clock.pass(500)
      const before = listReads().length
      await wait(send('reply'))
      await world.clock.pass(1_000)
      counts.push(listReads().length - before)
      expect(
        listReads()
          .slice(before)
          .filter(({ isPage }) => isPage)
      ).to.deep.equal([])
    }
    expect(counts[1]).to.equal(counts[0]! + 1)
  })

  it("doesn't slow down a burst in a channel, whose own messages are ahead too", async () => {
    const { world, node, wait, ask } = await start()
    const chat = setting.keep(
      await wait(openChannel(ROOM, { codec: text(), connect: async () => node }))
    )
    const durationsMs = []
    for (const leadMs of [0, 15_000]) {
      await world.clock.pass(5_000)
      await ask(leadMs)
      await world.clock.pass(500)
      const burst = async () => {
        await Promise.all([...'abcdefghijklmnopqrst'].map((data) => chat.send(data)))
        await setting.until(() => chat.messages.every(({ status }) => status !== 'sending'))
      }
      durationsMs.push(await setting.time(burst))
    }
    expect(durationsMs[1]).to.be.below(1.2 * durationsMs[0]!)
  })

  it('costs a reader whose clock is an hour behind few requests in a busy room', async () => {
    const { world, node, wait, ask, listReads } = await start({ skewMs: -HOUR_MS })
    await wait(Promise.resolve(WRITERS.channel!(node)))
    for (let count = 0; count < 100; count++) {
      await world.clock.pass(500)
      await ask(0)
    }
    expect(listReads().length).to.be.below(20)
  })

  it('leaves a channel although the store refuses that request', async () => {
    const { world, node, wait, ask } = await start()
    const send = await wait(Promise.resolve(WRITERS.channel!(node)))
    await world.clock.pass(5_000)
    await ask(15_000)
    await world.clock.pass(500)
    const refusal = { by: 'count', perTenSeconds: 0, forMs: 60_000 } as const
    world.apply({ kind: 'refusal', nodes: [0], service: 'store', ...refusal })
    await wait(send('reply'))
    await world.clock.pass(3_000)
    const { rows } = world.network.archive
    expect(rows.filter(({ message }) => message.contentTopic === ROOM)).to.have.length(2)
  })

  describe('in an encrypted channel', () => {
    async function reply(skewMs: number) {
      const { world, node, wait, ask, read } = await start({ skewMs })
      await ask(-60_000)
      const send = await wait(Promise.resolve(WRITERS.channel!(node)))
      await world.clock.pass(5_000)
      await wait(send('reply'))
      await world.clock.pass(30_000)
      return (await read()).messages
    }

    it('is written after the newest stored message, if the clock is hours behind', async () => {
      const [question, answer] = await reply(-23 * HOUR_MS)
      expect(answer!.writtenAt).to.equal(question!.writtenAt! + 1)
    })

    for (const isStored of [true, false]) {
      it(`is ${isStored ? '' : 'not '}written after a live message an hour ahead that is ${isStored ? 'stored' : 'only relayed'}`, async () => {
        const { world, node, wait, ask, read } = await start({ skewMs: -HOUR_MS })
        const send = await wait(Promise.resolve(WRITERS.channel!(node)))
        await world.clock.pass(5_000)
        const question = await ask(0, isStored)
        await world.clock.pass(2_000)
        await wait(send('reply'))
        await world.clock.pass(5_000)
        const { writtenAt } = (await read()).messages.at(-1)!
        expect(writtenAt! > Number(question / MS)).to.equal(isStored)
      })
    }

    it('follows live messages while the clock is only partly corrected', async () => {
      const { world, node, wait, ask, read } = await start({ skewMs: -24_000 })
      await ask(-60_000)
      const send = await wait(Promise.resolve(WRITERS.channel!(node)))
      for (let count = 0; count < 10; count++) {
        await world.clock.pass(2_000)
        await ask(0)
      }
      await world.clock.pass(1_000)
      await wait(send('reply'))
      await world.clock.pass(5_000)
      expect((await read()).messages.at(-1)).to.include({ data: 'reply' })
    })

    it('is written after a live message that is about another one', async () => {
      const { world, node, wait, ask, read } = await start()
      const options = { codec, about: () => 'a'.repeat(32), connect: async () => node }
      const chat = setting.keep(await wait(openChannel(ROOM, options)))
      await world.clock.pass(5_000)
      await ask(15_000)
      await world.clock.pass(500)
      await wait(chat.send('reply'))
      await world.clock.pass(1_000)
      const [question, answer] = (await read()).messages
      expect(answer!.writtenAt).to.equal(question!.writtenAt! + 1)
    })

    it('is not written more than a day ahead of the clock', async () => {
      const [question, answer] = await reply(-25 * HOUR_MS)
      expect(question!.writtenAt! - answer!.writtenAt!).to.be.above(24 * HOUR_MS)
    })

    it('has no time in its meta, which anybody can read', async () => {
      const [, answer] = await reply(0)
      expect(answer!.meta).to.match(/^776c63310{16}[\da-f]{32}$/)
    })
  })
})
