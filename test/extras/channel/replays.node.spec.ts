import { secp256k1 } from '@noble/curves/secp256k1.js'
import { expect } from 'chai'
import { type Channel, type Codec, text } from 'waku-light/channel'
import { createKeyPair, encrypted } from 'waku-light/encryption'
import type { WakuMessage } from 'waku-light/message'
import { toHex } from '../../../src/base/lib/bytes.ts'
import { DAY, HOUR, MINUTE, numbered, TOPIC, textsOf, World } from './simulated-world.ts'

describe('a replay of an encrypted message', () => {
  let world: World
  beforeEach(() => {
    world = new World()
  })
  afterEach(() => world.end())

  /** Encrypts a message, and alters its ephemeral key. Decrypts both ahead, because WebCrypto does not wait for simulated time. */
  async function write(ageMs?: number): Promise<{ codec: Codec<string>; copies: WakuMessage[] }> {
    const { privateKey, publicKey } = createKeyPair()
    const real = encrypted(text(), { privateKey, publicKey })
    const context =
      ageMs === undefined
        ? undefined
        : { contentTopic: TOPIC, writtenAt: world.ago(ageMs), maxPayloadBytes: 1_000 }
    const original = new Uint8Array((await real.encode('pay', context)).payload)
    const altered = original.slice()
    altered.set(secp256k1.Point.fromBytes(original.subarray(0, 65)).negate().toBytes(false))
    const copies = [original, altered].map((payload) => ({
      contentTopic: TOPIC,
      payload,
      version: 1
    }))
    const contents = new Map(
      await Promise.all(
        copies.map(async (copy) => [toHex(copy.payload), await real.decode(copy)] as const)
      )
    )
    return {
      copies,
      codec: {
        ...text(),
        decode: (message) => contents.get(toHex(message.payload)) ?? text().decode(message)
      }
    }
  }

  async function countPayments(channel: Channel<string>): Promise<number> {
    let count = 0
    const consuming = channel.consume('bank', ({ data }) => data === 'pay' && count++)
    await world.pass(MINUTE)
    await world.finish(Promise.all([channel.close(), consuming]))
    return count
  }

  it('is recognised without a time of writing, also after the original was pruned', async () => {
    const { codec, copies } = await write()
    const options = { codec, pageSize: 3, maxMessages: 5 }
    await world.publish('', copies[0])
    expect(await countPayments(await world.open(options))).to.equal(1)
    const texts = numbered('text', 10)
    world.store(texts, 1_000)
    const chat = await world.open(options)
    await world.pass(5 * MINUTE)
    expect(await world.browser.archive.count()).to.equal(10)
    await world.finish(chat.markRead())
    for (const copy of copies) {
      await world.publish('', copy)
      await world.publish('', { ...copy, timestamp: world.ago(-HOUR) })
    }
    expect(textsOf(chat)).to.deep.equal(texts.slice(-5))
    expect(chat.status.unread).to.equal(0)
    const reloaded = await world.open(options)
    expect(textsOf(reloaded)).to.deep.equal(texts.slice(-3))
    await world.finish(reloaded.loadOlder(Infinity))
    expect(textsOf(reloaded)).to.deep.equal(['pay', ...texts])
    expect(await countPayments(chat)).to.equal(0)
  })

  it('stands at its time of writing for a newcomer, like a message that has waited offline', async () => {
    const { codec, copies } = await write(29 * DAY)
    world.store(numbered('text', 60), HOUR)
    for (const copy of copies) {
      await world.publish('', copy)
    }
    const chat = await world.open({ codec })
    await world.finish(chat.synced())
    expect(textsOf(chat).lastIndexOf('pay')).to.equal(0)
    expect(chat.messages[0]?.isLate).to.equal(true)
    expect(await countPayments(chat)).to.equal(1)
  })
})
