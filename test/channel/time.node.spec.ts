import { expect } from 'chai'
import { type Channel, openChannel, text } from 'waku-light/channel'
import { messageHash } from 'waku-light/message'
import { Random } from '../fuzz/random.ts'
import { SimulatedTime } from '../helpers/simulated-time.ts'
import { Browser, simulateGlobals } from './simulated-browser.ts'
import { Link, Network } from './simulated-network.ts'

const MINUTE = 60_000
const DAY = 1_440 * MINUTE
/** How long a message of the simulated network takes, rounded up to seconds. */
const MAX_DELAY_MS = 2_000
const START_MS = 1_700_000_000_000
const TOPIC = '/app/1/chat/text'
const PUBSUB_TOPIC = '/waku/2/rs/1/0'

describe('openChannel, as time passes', () => {
  let time: SimulatedTime
  let network: Network
  let restore: () => void

  beforeEach(() => {
    time = new SimulatedTime(START_MS)
    const random = new Random(1)
    network = new Network(time, random, MINUTE)
    network.faultRate = 0
    restore = simulateGlobals(time, random)
  })
  afterEach(() => restore())

  const pass = (ms: number): Promise<void> => time.runUntil(time.nowMs + ms)

  /** Closes all tabs for some time. */
  async function leave(browser: Browser, ms: number): Promise<void> {
    browser.tabs.forEach((tab) => tab.crash())
    await pass(ms)
  }

  /** Opens a channel in a new tab, and waits for a minute. */
  async function open(browser: Browser): Promise<Channel<string>> {
    const tab = browser.openTab()
    const opening = tab.run(() =>
      openChannel(TOPIC, {
        codec: text(),
        storage: browser.name,
        connect: async () => {
          if (browser.isOffline) {
            throw new Error('offline')
          }
          return Link.connect(tab, network)
        },
        platform: {
          sessions: tab.sessions,
          locks: browser.locks.of(tab),
          openStorage: tab.openStorage
        }
      })
    )
    await pass(MINUTE)
    return await opening
  }

  it('gives up on a message after 30 days without a connection, and sends it when asked to', async () => {
    const ann = new Browser('ann', time)
    ann.isOffline = true
    const before = await open(ann)
    const sending = before.send('hello')
    await pass(MINUTE)
    const id = await sending
    await leave(ann, 29 * DAY)
    expect((await open(ann)).messages).to.have.nested.property('[0].status', 'sending')
    await leave(ann, DAY)
    expect((await open(ann)).messages[0]).to.include({ id, status: 'failed', reason: 'too-old' })

    await leave(ann, 0)
    ann.isOffline = false
    const after = await open(ann)
    const ben = await open(new Browser('ben', time))
    const retrying = after.retry(id)
    await pass(10 * MINUTE)
    await retrying
    expect(after.messages).to.have.length(1)
    expect(after.messages[0]).to.include({ id, status: 'stored' })
    expect(ben.messages.map((message) => message.id)).to.deep.equal([id])
  })

  it('keeps 10,000 messages for 90 days, and shows 50 at first', async () => {
    const ann = new Browser('ann', time)
    ann.isOffline = true
    const put = async (agesMs: readonly number[]): Promise<void> => {
      const messages = agesMs.map((ageMs) => {
        const timestamp = BigInt(time.nowMs - ageMs) * 1_000_000n
        const message = { contentTopic: TOPIC, payload: new Uint8Array([1]), timestamp }
        return {
          ...message,
          pubsubTopic: PUBSUB_TOPIC,
          messageHash: messageHash(PUBSUB_TOPIC, message)
        }
      })
      await ann.archive.putMany(messages)
    }
    await put([91 * DAY, 89 * DAY, ...Array.from({ length: 60 }, (_, index) => index * MINUTE)])
    const channel = await open(ann)
    expect(channel.messages).to.have.length(50)
    expect(await ann.archive.count()).to.equal(61)
    await put(Array.from({ length: 10_000 }, (_, index) => index))
    await pass(60 * MINUTE)
    expect(await ann.archive.count()).to.equal(10_000)
  })

  it('corrects the times of messages if the clock is wrong', async () => {
    const ann = new Browser('ann', time)
    ann.clockMs = 45_000 // Store nodes refuse messages that are more than 20 s off.
    const channel = await open(ann)
    const ben = await open(new Browser('ben', time))
    for (const data of ['one', 'two', 'three']) {
      const sending = ben.send(data)
      await pass(2 * MINUTE)
      await sending
    }
    // A message that takes longer makes the clock look further ahead.
    expect(channel.status.clockSkewMs).to.be.within(45_000, 45_000 + MAX_DELAY_MS)
    const sentMs = time.nowMs
    const [tab] = ann.tabs
    const sending = tab?.run(() => channel.send('hello')) // Only code of the tab has the wrong clock.
    await pass(5 * MINUTE)
    await sending
    const message = channel.messages.at(-1)
    expect(message).to.include({ data: 'hello', status: 'stored' })
    expect(message?.sentAt.getTime()).to.be.closeTo(sentMs, MAX_DELAY_MS)
  })
})
