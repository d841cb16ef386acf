import { expect } from 'chai'
import { type Codec, text } from 'waku-light/channel'
import { createKey, createKeyPair, encrypted } from 'waku-light/encryption'
import { toHex, type WakuMessage } from 'waku-light/message'
import { MEMO, type MemoSlot } from '../../../src/base/message/memo.ts'

const contentTopic = '/memo-spec/1/room/text'
const key = createKey()
const [ann, ben, cat] = [createKeyPair(), createKeyPair(), createKeyPair()]
const room = (signingKey?: Uint8Array) => encrypted(text(), { key, signingKey })
const talk = ({ privateKey }: typeof ann, { publicKey }: typeof ann) =>
  encrypted(text(), { privateKey, publicKey })
const inbox = ({ privateKey }: typeof ann) => encrypted(text(), { privateKey })

async function write(codec: Codec<string>): Promise<WakuMessage> {
  const content = await codec.encode('hello', { contentTopic, writtenAt: 1_000_000n })
  return { contentTopic, ...content } as WakuMessage
}

async function read(codec: Codec<string>, message: WakuMessage, saved?: Uint8Array) {
  const slot: MemoSlot = { saved }
  const content = await codec.decode({ ...message, [MEMO]: slot } as WakuMessage)
  return { content, fresh: slot.fresh }
}

/** Follows docs/more/security.md. */
async function toMemoKey(secret: Uint8Array): Promise<CryptoKey> {
  const info = new TextEncoder().encode('waku-light memo 1')
  const base = await crypto.subtle.importKey('raw', secret.slice(), 'HKDF', false, ['deriveBits'])
  const hkdf = { name: 'HKDF', hash: 'SHA-256', salt: new Uint8Array(), info }
  const bits = await crypto.subtle.deriveBits(hkdf, base, 256)
  return await crypto.subtle.importKey('raw', bits, 'AES-GCM', false, ['encrypt'])
}

async function seal(secret: Uint8Array, { payload }: WakuMessage, plain: Uint8Array) {
  const algorithm = { name: 'AES-GCM', iv: new Uint8Array(12), additionalData: payload }
  const sealed = await crypto.subtle.encrypt(algorithm, await toMemoKey(secret), plain.slice())
  return Uint8Array.of(...algorithm.iv, ...new Uint8Array(sealed))
}

describe('the memo of an encrypted message', () => {
  for (const [name, writer, reader] of [
    ['in a room', () => room(ann.privateKey), () => room()],
    ['from the other person', () => talk(ann, ben), () => talk(ben, ann)],
    ['to the other person', () => talk(ann, ben), () => talk(ann, ben)],
    ['in an inbox', () => talk(ann, ben), () => inbox(ben)]
  ] as const) {
    it(`${name} gives the same content, and is replaced if it is damaged or belongs to another`, async () => {
      const message = await write(writer())
      const { content, fresh: memo = expect.fail() } = await read(reader(), message)
      expect(content).to.eql(await reader().decode(message))
      expect(await read(reader(), message, memo)).to.eql({ content, fresh: undefined })
      expect(toHex(memo)).not.to.include(toHex(ann.publicKey.subarray(1, 9)))
      const { fresh: other } = await read(reader(), await write(writer()))
      for (const wrong of [other, memo.with(20, memo[20]! ^ 1), memo.slice(0, 5), 7 as never]) {
        const again = await read(reader(), message, wrong)
        expect([again.content, again.fresh?.length]).to.eql([content, memo.length])
      }
    })
  }

  it('stands in for the signature only if it was made with the key', async () => {
    const message = await write(room(ann.privateKey))
    const signerWith = async (secret: Uint8Array) =>
      (await read(room(), message, await seal(secret, message, cat.publicKey))).content.signer
    expect(await signerWith(createKey())).to.eql(ann.publicKey)
    expect(await signerWith(key)).to.eql(cat.publicKey)
  })

  it('stands in for the key agreement', async () => {
    const message = await write(talk(ann, ben))
    const noSecret = Uint8Array.of(...ann.publicKey, ...new Uint8Array(64))
    const reading = read(inbox(ben), message, await seal(ben.privateKey, message, noSecret))
    expect(await reading.then(({ content }) => content.data, String)).not.to.equal('hello')
  })

  it('does not vouch for a payload that was altered afterwards', async () => {
    const message = await write(talk(ann, ben))
    const { fresh } = await read(inbox(ben), message)
    const altered = { ...message, payload: message.payload.with(84, message.payload[84]! ^ 1) }
    expect(await read(inbox(ben), altered, fresh).catch(({ code }) => code)).to.equal(
      'ERR_DECRYPTION'
    )
  })

  it('does not show whether a message is signed', async () => {
    const [unsigned, signed] = [await write(room()), await write(room(ann.privateKey))]
    const { content, fresh } = await read(room(), unsigned)
    expect(fresh).to.have.length((await read(room(), signed)).fresh!.length)
    expect(await read(room(), unsigned, fresh)).to.eql({ content, fresh: undefined })
  })

  it('does not open a note to herself for her conversations, after her inbox has read it', async () => {
    const message = await write(talk(ann, ann))
    const { fresh } = await read(inbox(ann), message)
    expect(await read(talk(ann, ben), message, fresh).catch(({ code }) => code)).to.equal(
      'ERR_DECRYPTION'
    )
  })

  it("does not open an own message for the user's other conversations", async () => {
    const message = await write(talk(ann, ben))
    const { fresh } = await read(talk(ann, ben), message)
    for (const codec of [talk(ann, cat), inbox(ann)]) {
      expect(await read(codec, message, fresh).catch(({ code }) => code)).to.equal('ERR_DECRYPTION')
    }
  })
})
