// The titles name the claims under "Who can do what" in docs/more/security.md.
import { expect } from 'chai'
import { type Channel, type Codec, text } from 'waku-light/channel'
import { createKey, createKeyPair, encrypted } from 'waku-light/encryption'
import { toPubsubTopic, type WakuMessage } from 'waku-light/message'
import { encodeText, toHex } from '../../../src/base/lib/bytes.ts'
import { createIdentity } from '../../../src/base/message/identity.ts'
import { NETWORK } from '../../helpers/fake-peers.ts'
import { respell, seal, unseal } from '../encryption/key-holder.ts'
import { Browser } from './simulated-browser.ts'
import {
  HOUR,
  MINUTE,
  numbered,
  type Options,
  SECOND,
  TOPIC,
  textsOf,
  World
} from './simulated-world.ts'

const OTHER_TOPIC = '/app/1/other/text'
const key = createKey()
const ada = createKeyPair()
const KINDS = {
  plain: text(),
  encrypted: encrypted(text(), { key }),
  signed: encrypted(text(), { key, signingKey: ada.privateKey })
}
type Kind = keyof typeof KINDS

/** A channel of one kind, in which the test plays the author and everybody who copies her messages. */
class Room extends World {
  readonly #codec: Codec<string>
  /** Messages are decoded ahead, because WebCrypto does not wait for simulated time. */
  readonly #decoded = new Map<string, ReturnType<Codec<string>['decode']>>()

  constructor(kind: Kind) {
    super()
    this.#codec = KINDS[kind]
  }

  /** Encodes a message as a channel does. */
  async write(data: string, clockMs = 0): Promise<WakuMessage> {
    const timestamp = this.ago(-clockMs)
    const content = await this.#codec.encode(data, { contentTopic: TOPIC, writtenAt: timestamp })
    const { meta } = createIdentity(content, createKey(), this.time.nowMs + clockMs)
    const payload = new Uint8Array(content.payload)
    return { ...content, payload, contentTopic: TOPIC, meta, timestamp }
  }

  /** Publishes a message, dated now unless the changes say otherwise. */
  async post(message: WakuMessage, changes: Partial<WakuMessage> = {}): Promise<WakuMessage> {
    const posted = { ...message, timestamp: this.ago(0), ...changes }
    const decoding = (async () => await this.#codec.decode(posted))()
    this.#decoded.set(toKey(posted), decoding)
    await decoding.catch(() => {})
    await this.publish('', posted)
    return posted
  }

  async say(data: string): Promise<WakuMessage> {
    return await this.post(await this.write(data))
  }

  async read(
    options: Options = {},
    browser = this.browser,
    topic = TOPIC
  ): Promise<Channel<string>> {
    const decode: Codec<string>['decode'] = (message) =>
      this.#decoded.get(toKey(message)) ?? text().decode(message)
    const codec = { ...text(), decode }
    const channel = await this.open({ codec, ...options }, browser.openTab(), topic)
    await this.finish(channel.synced())
    return channel
  }

  /** Returns what a reader who was there shows, at once and after a comparison, and then a new tab and a newcomer. */
  async showEverywhere(live: Channel<string>): Promise<unknown[]> {
    const before = show(live)
    await this.finish(live.synced())
    const others = [await this.read(), await this.read({}, new Browser('new', this.time))]
    return [before, ...[live, ...others].map(show)]
  }
}

function toKey({ payload, version = 0, contentTopic }: WakuMessage): string {
  return `${contentTopic} ${version} ${toHex(payload)}`
}

function show({ messages }: Channel<string>): unknown {
  return messages.map(({ id, data, sentAt, isOwn, isLate, signer }) => ({
    id,
    data,
    sentAt,
    isOwn,
    isLate,
    signer
  }))
}

function consume(channel: Channel<string>): string[] {
  const consumed: string[] = []
  channel.consume('bot', ({ data }) => consumed.push(data)).catch(() => {})
  return consumed
}

function test(title: string, kinds: readonly Kind[], run: (room: Room) => Promise<void>): void {
  for (const kind of kinds) {
    it(`${title} (${kind})`, async () => {
      const room = new Room(kind)
      await run(room).finally(room.end)
    })
  }
}

const ALL = ['plain', 'encrypted', 'signed'] as const

describe('what others cannot do to a channel', () => {
  test('read a message, or write one, without the key', ['encrypted', 'signed'], async (room) => {
    const chat = await room.read()
    const message = await room.say('the secret')
    expect(toHex(message.payload)).not.to.contain(toHex(encodeText('secret')))
    await room.post(message, { payload: encodeText('plain'), version: 0 })
    await room.post(message, { payload: message.payload.with(3, message.payload[3]! ^ 1) })
    await room.post(message, await seal(await unseal(message.payload, key), createKey()))
    expect(textsOf(chat)).to.deep.equal(['the secret'])
    expect(chat.status.undecodable).to.equal(3)
  })

  test('write with the signer of somebody else', ['signed'], async (room) => {
    const chat = await room.read()
    const message = await room.say('pay 1')
    const plain = await unseal(message.payload, key)
    await room.post(message, await seal(plain.with(6, 0x39), key, message.payload.slice(-12)))
    const hers = chat.messages.filter(({ signer }) => toHex(signer!) === toHex(ada.publicKey))
    expect(hers.map(({ data }) => data)).to.deep.equal(['pay 1'])
  })

  test('repeat a message as a new one, with its signer', ['signed'], async (room) => {
    const chat = await room.read()
    const consumed = consume(chat)
    const message = await room.say('pay')
    const plain = await unseal(message.payload, key)
    await room.post(message, await seal(plain, key))
    for (const respelled of respell(plain)) {
      await room.post(message, await seal(respelled, key, message.payload.slice(-12)))
    }
    expect([textsOf(chat), consumed]).to.deep.equal([['pay'], ['pay']])
  })

  test('repeat a message on another content topic', ['encrypted', 'signed'], async (room) => {
    const chat = await room.read({}, room.browser, OTHER_TOPIC)
    await room.post(await room.say('pay'), { contentTopic: OTHER_TOPIC })
    expect([textsOf(chat), chat.status.undecodable]).to.deep.equal([[], 1])
  })

  test('put other content under the id of a message', ['plain'], async (room) => {
    const message = await room.write('yes')
    const payload = Uint8Array.of(...message.meta!.subarray(0, 20), ...message.payload)
    await room.post(message, { payload, version: 1 })
    await room.post(message)
    const codec: Codec<string> = { ...text(), decode: (one) => ({ data: toHex(one.payload) }) }
    const chat = await room.read({ codec })
    expect(textsOf(chat)).to.deep.equal([payload, message.payload].map(toHex))
  })

  test('put other content under the id of a message', ['encrypted', 'signed'], async (room) => {
    const chat = await room.read()
    const consumed = consume(chat)
    const message = await room.write('yes')
    await room.post(message, { version: 2 })
    await room.post(message, { payload: message.payload.slice(1) })
    await room.post(message, { ephemeral: true })
    await room.post(message)
    expect([textsOf(chat), consumed]).to.deep.equal([['yes'], ['yes']])
  })

  test('have a message listed, counted or consumed twice', ALL, async (room) => {
    const chat = await room.read()
    const consumed = consume(chat)
    const message = await room.say('pay')
    const meta = message.meta!.with(27, message.meta![27]! ^ 1)
    await room.post(message)
    await room.post(message, { meta })
    await room.post(message, { rateLimitProof: Uint8Array.of(1) })
    await room.post(message, { ephemeral: true })
    await room.post(message, { timestamp: room.ago(-HOUR) })
    await room.post(message, { timestamp: undefined })
    room.network.publish(message, `${toPubsubTopic(TOPIC, NETWORK)}0`)
    await room.finish(chat.synced())
    expect([textsOf(chat), consumed, chat.status.unread]).to.deep.equal([['pay'], ['pay'], 1])
  })

  test('have a message reported twice by onEphemeral', ALL, async (room) => {
    const reported: string[] = []
    ;(await room.read()).onEphemeral(({ data }) => reported.push(data))
    const message = await room.post(await room.write('typing'), { ephemeral: true })
    await room.post(message)
    expect(reported).to.deep.equal(['typing'])
  })

  test('make their text your own message, or take yours from you', ['plain'], async (room) => {
    const chat = await room.open({
      codec: { ...text(), decode: ({ payload }) => ({ data: toHex(payload) }) }
    })
    await room.finish(chat.send('mine').then(() => chat.flush()))
    const { message } = room.network.nodes.flatMap(({ archive }) => archive.rows)[0]!
    const meta = message.meta!
    const payload = Uint8Array.of(...meta.subarray(0, 20), ...message.payload)
    await room.post(message, { meta: meta.with(27, meta[27]! ^ 1) })
    await room.post(message, { payload: encodeText('theirs') })
    await room.post(message, { payload, version: 1 })
    expect(chat.messages.map(({ isOwn, status }) => [isOwn, status])).to.deep.equal([
      [true, 'stored'],
      [false, undefined],
      [false, undefined]
    ])
  })

  test('move a message later, or before its time of writing', ALL, async (room) => {
    const chat = await room.read()
    const [yes, no] = [await room.say('yes'), await room.say('no')]
    const expected = show(chat)
    await room.post(no, { timestamp: yes.timestamp! - 1n })
    await room.post(yes)
    await room.pass(MINUTE)
    await room.post(yes)
    expect(await room.showEverywhere(chat)).to.deep.equal(Array(4).fill(expected))
  })

  test('move a message later: one whose author had a clock that was ahead', ALL, async (room) => {
    const chat = await room.read()
    const yes = await room.post(await room.write('yes', 30 * SECOND))
    await room.say('no')
    const expected = show(chat)
    await room.pass(2 * MINUTE)
    await room.post(yes)
    expect(await room.showEverywhere(chat)).to.deep.equal(Array(4).fill(expected))
  })

  for (const [where, maxMessages] of [
    ['before the page', 100],
    ['that was pruned', 3]
  ] as const) {
    test(`move a message later: one ${where}`, ['plain', 'signed'], async (room) => {
      const options = { pageSize: 3, maxMessages }
      await room.read(options)
      const old = await room.say('old')
      const texts = numbered('text', 6)
      for (const data of texts) {
        await room.say(data)
      }
      await room.pass(5 * MINUTE)
      const chat = await room.read(options)
      await room.post(old)
      await room.finish(chat.synced())
      expect(textsOf(chat)).to.deep.equal(texts.slice(-3))
      room.crash()
      const reloaded = await room.read({ ...options, pageSize: 5 })
      expect(textsOf(reloaded).at(-1)).to.equal('text 5')
      await room.finish(reloaded.loadOlder(Infinity))
      expect(textsOf(reloaded)).to.deep.equal(['old', ...texts])
    })
  }

  test('move a message later: one that you sent', ['plain'], async (room) => {
    const chat = await room.read()
    await room.finish(Promise.all([chat.send('yes'), chat.send('no')]).then(() => chat.flush()))
    const expected = show(chat)
    for (const { message } of room.network.nodes[0]!.archive.rows.toReversed()) {
      await room.post(message)
    }
    await room.finish(chat.synced())
    expect(show(chat)).to.deep.equal(expected)
    expect(textsOf(await room.read({}, new Browser('new', room.time)))).to.deep.equal(['yes', 'no'])
  })

  test('move a message that had to wait', ['encrypted', 'signed'], async (room) => {
    const chat = await room.read()
    const waiting = await room.write('waiting')
    await room.pass(HOUR)
    await room.post(waiting)
    const expected = show(chat)
    await room.post(waiting, { timestamp: room.ago(15 * SECOND) })
    expect(await room.showEverywhere(chat)).to.deep.equal(Array(4).fill(expected))
  })

  test(
    'make their text your own message, on this topic or another',
    ['encrypted', 'signed'],
    async (room) => {
      const chat = await room.read()
      const other = await room.read({}, room.browser, OTHER_TOPIC)
      const secret = (await room.browser.archive.getMark('waku-light/channel/secret')) as Uint8Array
      const mine = await room.write('mine')
      const { meta } = createIdentity(mine, secret, room.time.nowMs)
      await room.post(mine, { meta })
      await room.post(mine, { meta: undefined })
      await room.post(mine, { meta, contentTopic: OTHER_TOPIC })
      await room.post(await room.write('theirs'), { meta })
      expect(chat.messages.map(({ isOwn }) => isOwn)).to.deep.equal([true, false])
      expect(other.messages).to.deep.equal([])
    }
  )

  test('give a message a wrong hash', ['plain'], async (room) => {
    await room.say('yes')
    const { rows } = room.network.nodes[0]!.archive
    Object.assign(rows[0]!, { message: { ...rows[0]!.message, payload: encodeText('no') } })
    const chat = await room.open()
    await room.pass(MINUTE)
    expect(textsOf(chat)).to.deep.equal(['yes'])
  })
})

describe('a message that its author sends again', () => {
  /** Makes the store nodes miss the next message. */
  function lose(room: Room): void {
    for (const { archive } of room.network.nodes) {
      Object.assign(archive, { add: () => Reflect.deleteProperty(archive, 'add') })
    }
  }

  for (const maxMessages of [100, 3]) {
    test(
      `stands where store nodes have it, for a reader who keeps ${maxMessages}`,
      ['plain'],
      async (room) => {
        const options = { pageSize: 3, maxMessages }
        const live = await room.read(options)
        lose(room)
        const lost = await room.say('lost')
        const texts = numbered('text', 6)
        for (const data of texts) {
          await room.say(data)
        }
        await room.pass(5 * MINUTE)
        await room.post(lost)
        await room.finish(live.synced())
        const readers = [
          live,
          await room.read(options),
          await room.read(options, new Browser('new', room.time))
        ]
        for (const chat of readers) {
          if (maxMessages > texts.length) {
            expect(textsOf(chat).at(-1)).to.equal('lost')
          }
          await room.finish(chat.loadOlder(Infinity))
          expect(textsOf(chat)).to.deep.equal([...texts, 'lost'])
        }
      }
    )
  }

  test('shows if the first attempt had a wrong clock', ['plain'], async (room) => {
    const chat = await room.read({ pageSize: 2, maxMessages: 2 })
    const message = await room.write('again', -HOUR)
    await room.post(message, { timestamp: message.timestamp })
    for (const data of numbered('text', 3)) {
      await room.say(data)
    }
    await room.post(message)
    expect(textsOf(chat)).to.deep.equal(['text 2', 'again'])
  })
})
