import { secp256k1 } from '@noble/curves/secp256k1.js'
import { expect } from 'chai'
import { createKey, createKeyPair, decrypt, encrypt, encrypted } from 'waku-light/encryption'
import { bytes, type Codec } from '../../../src/base/message/codec.ts'
import { identify, replayId } from '../../../src/base/message/identity.ts'

describe('encrypted, against replays', () => {
  const [ada, grace] = [createKeyPair(), createKeyPair()]
  const key = createKey()
  const room = encrypted(bytes(), { key, signingKey: ada.privateKey })
  const author = encrypted(bytes(), { privateKey: ada.privateKey, publicKey: grace.publicKey })
  const recipient = encrypted(bytes(), { privateKey: grace.privateKey, publicKey: ada.publicKey })
  const context = { contentTopic: '/app/1/a/text', writtenAt: 1_800_000_000_000_000_001n }
  const { contentTopic, writtenAt } = context

  async function write(codec: Codec<Uint8Array>, data = Uint8Array.of(1)) {
    const { payload, version } = await codec.encode(data, context)
    return { payload: new Uint8Array(payload), version, contentTopic, messageHash: createKey() }
  }
  const errorOf = (result: unknown) => Promise.resolve(result).then(() => 'none', String)

  it('carries the time of writing in the padding, however short that would be', async () => {
    for (const length of [0, 156, 157, 158, 188, 189, 256]) {
      const data = new Uint8Array(length).fill(7)
      const message = await write(room, data)
      expect(await room.decode(message)).to.deep.equal({ data, signer: ada.publicKey, writtenAt })
      expect(await decrypt(message, { key })).to.deep.equal({
        payload: data,
        signer: ada.publicKey
      })
      expect(message.payload.length % 256).to.equal(28) // tag and nonce
    }
  })

  it('refuses a message on another topic, unless it names none', async () => {
    const moved = { ...(await write(room)), contentTopic: '/app/1/b/text' }
    expect(await errorOf(room.decode(moved))).to.contain('a different content topic')
    const plain = await room.decode({ ...moved, ...(await encrypt(key, { key })) })
    expect(plain).to.deep.equal({ data: key, signer: undefined })
  })

  it('gives a negated ephemeral key the same replay id, and both people read it', async () => {
    const message = await write(author)
    const twin = { ...message, payload: message.payload.slice(), meta: key }
    twin.payload.set(secp256k1.Point.fromBytes(twin.payload.slice(0, 65)).negate().toBytes(false))
    expect(replayId(twin)).to.equal(replayId(message)).and.equal(identify(twin, key).replayId)
    for (const codec of [author, recipient]) {
      expect(await codec.decode(twin)).to.deep.equal(await codec.decode(message))
    }
  })

  it('gives any other change another replay id, and nobody reads it', async () => {
    const message = await write(author)
    for (const index of [0, 1, 32, 33, 64, 65, 100, message.payload.length - 1]) {
      for (const bits of [1, 2, 3]) {
        const forged = {
          ...message,
          payload: message.payload.with(index, message.payload[index]! ^ bits)
        }
        expect(replayId(forged)).not.to.equal(replayId(message))
        expect(await errorOf(author.decode(forged))).to.contain('altered')
        expect(await errorOf(recipient.decode(forged))).to.contain('altered')
      }
    }
  })

  it('refuses what is too large for the format or the channel, or is not bytes [slow]', async () => {
    const huge = new Uint8Array(2 ** 24)
    expect(await errorOf(encrypt(huge, { key }))).to.contain('MessageTooLargeError')
    const largest = await decrypt(await encrypt(huge.subarray(1), { key }), { key })
    expect(largest.payload.length).to.equal(2 ** 24 - 1)
    expect(await errorOf(room.encode(key, { ...context, maxPayloadBytes: 31 }))).to.contain(
      'of 32 bytes'
    )
    for (const payload of ['hello', key.buffer, null]) {
      expect(await errorOf(encrypt(payload as never, { key }))).to.contain('must be a Uint8Array')
    }
  })
})
