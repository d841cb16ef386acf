import { expect } from 'chai'
import { type Codec, text } from 'waku-light/channel'
import { toPubsubTopic } from 'waku-light/message'
import { NETWORK } from '../../helpers/fake-peers.ts'
import { countServed, type Served } from '../resume/served.ts'
import { HOUR, MINUTE, numbered, SECOND, TOPIC, textsOf, World } from './simulated-world.ts'

const COUNT = 800
const TEXTS = numbered('old', COUNT)

describe('the first visit to a busy channel', () => {
  let world: World
  let takeServed: () => Served

  beforeEach(() => {
    world = new World()
    const archives = world.network.nodes.map(({ archive }) =>
      Object.assign(archive, { maxPage: 100 })
    )
    takeServed = countServed(archives)
  })
  afterEach(() => world.end())

  /** Gives the nodes messages that end now. */
  function store(texts: readonly string[], stepMs: number, contentTopic = TOPIC): void {
    for (const [index, data] of texts.entries()) {
      const timestamp = world.ago((texts.length - index) * stepMs)
      const message = { contentTopic, payload: new TextEncoder().encode(data), timestamp }
      for (const { archive } of world.network.nodes) {
        archive.add(message, toPubsubTopic(contentTopic, NETWORK))
      }
    }
  }

  for (const [span, stepMs, fetched] of [
    ['hour', 4_000, 200],
    ['seconds', 5, 300]
  ] as const) {
    describe(`with all messages in the last ${span}`, () => {
      beforeEach(() => store(TEXTS, stepMs))

      it('fetches only the newest, also later and at the second visit, until somebody scrolls [slow]', async () => {
        const first = await world.open()
        await world.finish(first.synced())
        expect(textsOf(first)).to.deep.equal(TEXTS.slice(-50))
        expect(first.status.gaps).to.deep.equal([])
        expect(first.status.completeSince).to.be.within(
          new Date(world.time.nowMs - HOUR),
          first.messages[0]!.sentAt
        )
        await world.pass(100 * MINUTE)
        const { messages, hashes } = takeServed()
        expect(messages).to.equal(fetched)
        expect(hashes).to.be.at.most(8 * fetched)

        world.crash()
        const second = await world.open()
        await world.pass(10 * MINUTE)
        expect(takeServed()).to.include({ messages: 0, hashes: 0 })
        while ((await world.finish(second.loadOlder(500))) === 'more');
        expect(textsOf(second)).to.deep.equal(TEXTS)
      })

      for (const delayMs of [0, 10 * SECOND]) {
        it(`gives a consumer that starts after ${delayMs} ms everything, oldest first`, async () => {
          const channel = await world.open()
          await world.pass(delayMs)
          const handled: string[] = []
          channel.consume('bot', ({ data }) => handled.push(data)).catch(() => {})
          await world.pass(MINUTE)
          expect(handled).to.deep.equal(TEXTS)
        })
      }
    })
  }

  it('fetches everything that a returning visitor has missed, and no more of the past [slow]', async () => {
    store(TEXTS, 5)
    await world.open()
    await world.pass(5 * SECOND)
    world.crash()
    await world.pass(HOUR)
    store(numbered('missed', 500), SECOND)
    const channel = await world.open()
    await world.pass(MINUTE)
    expect(channel.status).to.deep.include({ gaps: [], unread: 800 })
  })

  it('fills a large page', async () => {
    store(TEXTS, SECOND)
    const channel = await world.open({ pageSize: 300 })
    await world.pass(10 * SECOND)
    expect(textsOf(channel)).to.deep.equal(TEXTS.slice(-300))
    expect(takeServed().messages).to.equal(500)
  })

  it('fills the page although the newest messages are undecodable', async () => {
    store([...TEXTS, ...numbered('junk', 420)], SECOND)
    const codec: Codec<string> = {
      ...text(),
      decode: ({ payload }) => {
        const data = new TextDecoder().decode(payload)
        if (data.startsWith('junk')) {
          throw new Error('junk')
        }
        return { data }
      }
    }
    const channel = await world.open({ codec })
    await world.pass(10 * SECOND)
    expect(textsOf(channel)).to.deep.equal(TEXTS.slice(-50))
    expect(takeServed().messages).to.equal(500)
  })

  it('does not list what it has left out in a request for another topic', async () => {
    const other = '/app/1/other/text'
    store(TEXTS, 5)
    store(numbered('other', 3), MINUTE, other)
    const tab = world.browser.openTab()
    await Promise.all([world.open({}, tab), world.open({}, tab, other)])
    await world.pass(5 * MINUTE)
    expect(takeServed().messages).to.be.below(COUNT * 0.75)
  })

  it('soon finds a message that was on its way when somebody scrolled past its time', async () => {
    store(TEXTS, 5)
    const channel = await world.open()
    await world.finish(channel.loadOlder(600))
    world.store(['slow'], Number(world.ago(0) / 1_000_000n) - channel.messages[9]!.sentAt.getTime())
    await world.pass(2 * MINUTE)
    expect(textsOf(channel)).to.include('slow')
  })

  it('makes nothing unread by scrolling back', async () => {
    store(TEXTS, 4_000)
    const channel = await world.open()
    await world.pass(MINUTE)
    await world.finish(channel.markRead())
    await world.finish(channel.loadOlder(400))
    await world.pass(SECOND)
    expect(channel.status.unread).to.equal(0)
  })

  it('lets a bot that dies during a burst find a message from a slow clock [slow]', async () => {
    store(TEXTS, 5)
    const handled: string[] = []
    const handle = ({ data }: { data: string }): unknown => handled.push(data)
    const first = await world.open()
    await world.pass(3 * SECOND)
    first.consume('bot', handle).catch(() => {})
    await world.pass(4 * SECOND)
    world.crash()
    await world.publish('slow', { timestamp: world.ago(10 * SECOND) })
    await world.pass(5 * MINUTE)
    await world.publish('later')
    ;(await world.open()).consume('bot', handle).catch(() => {})
    await world.pass(MINUTE)
    expect(handled.slice(-2)).to.deep.equal(['slow', 'later'])
  })

  it('does not begin in the future if a flood is dated ahead', async () => {
    world.store(numbered('ahead', 350), -19 * SECOND)
    store(numbered('old', 10), MINUTE)
    const channel = await world.open({ pageSize: 5 })
    await world.pass(5 * SECOND)
    expect(channel.status.checkedUntil?.getTime()).to.be.at.most(world.time.nowMs)
    world.store(['not pushed'], 0)
    await world.pass(2 * MINUTE)
    expect(await world.browser.archive.count()).to.equal(361)
  })
})
