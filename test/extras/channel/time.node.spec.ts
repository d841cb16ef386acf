import { expect } from 'chai'
import { type Channel, type Codec, openChannel, text } from 'waku-light/channel'
import { messageHash, toPubsubTopic, type WakuMessage } from 'waku-light/message'
import {
  decodeLightPushRequest,
  decodeWakuMessage,
  encodeLightPushResponse,
  LIGHT_PUSH_3_PROTOCOL
} from 'waku-light/wire'
import { Random } from '../../fuzz/random.ts'
import { FakeClock } from '../../helpers/fake-clock.ts'
import { NETWORK } from '../../helpers/fake-peers.ts'
import { encodePushFrame } from '../filter/scripted-nodes.ts'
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
  let time: FakeClock
  let network: Network
  let restore: () => void
  const writtenAtsMs: number[] = []
  const codec: Codec<string> = {
    ...text(),
    encode(data, context) {
      writtenAtsMs.push(Number(context!.writtenAt / 1_000_000n))
      return text().encode(data)
    }
  }

  beforeEach(() => {
    time = new FakeClock({ startMs: START_MS })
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
        codec,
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
    const [tab] = ann.tabs
    const sending = tab!.run(() => before.send('hello')) // so that its timers end with the tab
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

  it('keeps 10,000 messages for 90 days, and shows 50 at first [slow]', async () => {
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

  it('dates a message after the stored ones in a second tab whose clock is an hour behind', async () => {
    network.isListed = true
    const ben = await open(new Browser('ben', time))
    const asking = ben.send('question')
    await pass(MINUTE)
    await asking
    const ann = new Browser('ann', time)
    ann.clockMs = -60 * MINUTE
    await open(ann)
    const second = await open(ann)
    const answering = [...ann.tabs][1]!.run(() => second.send('answer'))
    await pass(MINUTE)
    await answering
    const [question] = ben.messages
    expect(writtenAtsMs.at(-1)).to.equal(question!.sentAt.getTime() + 1)
  })

  describe('with a stranger', () => {
    const pubsubTopic = toPubsubTopic(TOPIC, NETWORK)

    /** Messages that are two seconds apart. */
    const createMessages = (offsetMs: number, count = 3): WakuMessage[] =>
      Array.from({ length: count }, (_, index) => ({
        contentTopic: TOPIC,
        payload: new TextEncoder().encode(`${offsetMs} ${index}`),
        timestamp: BigInt(time.nowMs + offsetMs + index * 2_000) * 1_000_000n
      }))

    function store(messages: readonly WakuMessage[]): void {
      for (const { archive } of network.nodes) {
        messages.forEach((message) => archive.add(message, pubsubTopic))
      }
    }

    async function push(messages: readonly WakuMessage[]): Promise<void> {
      for (const message of messages) {
        for (const node of network.nodes) {
          node.subscribers.forEach((link) => link.push(node, encodePushFrame(message, pubsubTopic)))
        }
        await pass(2_000)
      }
    }

    /** Old messages reach the store nodes only as they are pushed, which looks exactly like a clock that is ahead. */
    async function feignSkew(ms: number): Promise<void> {
      const messages = createMessages(-ms, 9)
      await push(messages)
      store(messages)
      await pass(MINUTE)
    }

    /** Returns the status of a message some time after it was sent. */
    async function send(browser: Browser, channel: Channel<string>, ms: number): Promise<unknown> {
      const [tab] = browser.tabs
      const sending = tab?.run(() => channel.send('hello'))
      await pass(ms)
      const id = await sending
      return channel.messages.find((message) => message.id === id)?.status
    }

    for (const ageMs of [25_000, 10 * MINUTE, 60 * MINUTE]) {
      it(`keeps its time if messages are published again after ${ageMs / 1_000} s`, async () => {
        const ann = new Browser('ann', time)
        const opening = open(ann)
        const old = createMessages(-ageMs)
        store(old)
        const channel = await opening
        await push(old)
        await pass(2 * MINUTE)
        expect(channel.status.clockSkewMs).to.equal(undefined)
        expect(await send(ann, channel, 10_000)).to.equal('stored')
      })
    }

    it('is stored at once among fresh messages that are dated 20 s back', async () => {
      const ann = new Browser('ann', time)
      const channel = await open(ann)
      for (let count = 0; count < 40; count++) {
        createMessages(-20_000, 1).forEach((message) => network.publish(message))
        await pass(2_000)
      }
      expect(channel.status.clockSkewMs).to.equal(10_000)
      for (let count = 0; count < 5; count++) {
        expect(await send(ann, channel, 10_000)).to.equal('stored')
      }
    })

    it('sends with its own clock if the corrected time is not stored, and ends the correction', async () => {
      const ann = new Browser('ann', time)
      const channel = await open(ann)
      await feignSkew(30 * MINUTE)
      expect(channel.status.clockSkewMs).to.equal(30 * MINUTE)
      expect(await send(ann, channel, 40_000)).to.equal('stored')
      await pass(MINUTE)
      await feignSkew(50_000)
      expect(channel.status.clockSkewMs).to.equal(undefined)
      expect(await send(ann, channel, 10_000)).to.equal('stored')
    })

    it('shows live messages at their time while the skew is false', async () => {
      const channel = await open(new Browser('ann', time))
      await feignSkew(30 * MINUTE)
      const sentMs = time.nowMs
      await push(createMessages(0, 1))
      expect(channel.messages.at(-1)?.sentAt.getTime()).to.equal(sentMs)
    })

    /** Lets the nodes refuse messages that are more than 20 s off, as those with rate limit proofs do. */
    function refuseMisdated(statusCode: number): void {
      const answer = network.answer.bind(network)
      network.answer = async (node, link, request) => {
        if (request.protocol === LIGHT_PUSH_3_PROTOCOL) {
          const { requestId, message } = decodeLightPushRequest(request.bytes)
          const sentMs = Number(decodeWakuMessage(message).timestamp! / 1_000_000n)
          if (Math.abs(sentMs - time.nowMs) > 20_000) {
            return encodeLightPushResponse({ requestId, statusCode })
          }
        }
        return await answer(node, link, request)
      }
    }

    for (const statusCode of [420, 500]) {
      it(`is stored in spite of a false skew if nodes refuse wrong times with ${statusCode}`, async () => {
        const ann = new Browser('ann', time)
        const channel = await open(ann)
        await feignSkew(30 * MINUTE)
        refuseMisdated(statusCode)
        expect(await send(ann, channel, 2 * MINUTE)).to.equal('stored')
      })

      it(`returns to the corrected time if nodes refuse its own clock with ${statusCode}`, async () => {
        const ann = new Browser('ann', time)
        ann.clockMs = 30 * MINUTE
        const channel = await open(ann)
        await feignSkew(0)
        refuseMisdated(statusCode)
        const { publish } = network
        network.publish = () => {
          network.publish = publish // Loses one message.
        }
        expect(await send(ann, channel, 2 * MINUTE)).to.equal('stored')
      })
    }

    it('keeps a small correction after one lost message', async () => {
      const ann = new Browser('ann', time)
      ann.clockMs = 3_000
      const channel = await open(ann)
      await feignSkew(0)
      const { publish } = network
      network.publish = () => {
        network.publish = publish // Loses one message.
      }
      expect(await send(ann, channel, 45_000)).to.equal('stored')
    })

    it('corrects more than it has estimated if nothing else is stored', async () => {
      const ann = new Browser('ann', time)
      ann.clockMs = 35_000
      const channel = await open(ann)
      await feignSkew(-12_000)
      expect(channel.status.clockSkewMs).to.equal(10_000)
      expect(await send(ann, channel, 3 * MINUTE)).to.equal('stored')
    })

    it('returns to the corrected time if its own clock is not stored either', async () => {
      const ann = new Browser('ann', time)
      ann.clockMs = 30 * MINUTE
      const channel = await open(ann)
      await feignSkew(0)
      const { publish } = network
      network.publish = () => {
        network.publish = publish // Loses one message.
      }
      expect(await send(ann, channel, 2 * MINUTE)).to.equal('stored')
      expect(channel.status.clockSkewMs).to.equal(30 * MINUTE)
      expect(await send(ann, channel, 10_000)).to.equal('stored')
    })
  })
})
