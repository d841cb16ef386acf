import { expect } from 'chai'
import { createKey, createKeyPair, decrypt, encrypt, encrypted } from 'waku-light/encryption'
import { bytes } from '../../../src/base/message/codec.ts'

const contentTopic = '/app/1/a/text'
const data = Uint8Array.of(1, 2, 3)

for (const kind of ['room', 'conversation'] as const) {
  describe(`encryption for a ${kind}, when the caller reuses its arguments`, () => {
    const { privateKey, publicKey } = createKeyPair()
    const key = createKey()
    const copyKeys = () => {
      const signingKey = privateKey.slice()
      const [secret, recipient] = [key.slice(), publicKey.slice()]
      const pair = { privateKey: signingKey, publicKey: recipient }
      return {
        codec: kind === 'room' ? { key: secret, signingKey } : pair,
        writing:
          kind === 'room' ? { key: secret, signingKey } : { publicKey: recipient, signingKey },
        reading: kind === 'room' ? { key: secret } : pair,
        wipe: () => [signingKey, secret, recipient].forEach((one) => one.fill(0))
      }
    }

    it('encodes the data and the context of the call', async () => {
      const codec = encrypted(bytes(), copyKeys().codec)
      const buffer = data.slice()
      const context = { contentTopic, writtenAt: 1n }
      const encoding = codec.encode(buffer, context)
      buffer.fill(0)
      context.writtenAt = 2n
      const payload = new Uint8Array((await encoding).payload)
      const content = await codec.decode({ payload, version: 1, contentTopic })
      expect(content).to.deep.include({ data, writtenAt: 1n })
    })

    it('keeps the keys that the codec was created with', async () => {
      const keys = copyKeys()
      const codec = encrypted(bytes(), keys.codec)
      keys.wipe()
      const payload = new Uint8Array((await codec.encode(data)).payload)
      const content = await codec.decode({ payload, version: 1, contentTopic })
      expect(content).to.deep.equal({ data, signer: publicKey })
    })

    it('decodes the message of the call', async () => {
      const codec = encrypted(bytes(), copyKeys().codec)
      const encoded = await codec.encode(data, { contentTopic, writtenAt: 1n })
      const message = { payload: new Uint8Array(encoded.payload), version: 1, contentTopic }
      const decoding = codec.decode(message)
      message.payload.fill(0)
      message.contentTopic = '/app/1/b/text'
      expect((await decoding).data).to.deep.equal(data)
    })

    it('encrypts and decrypts the bytes of the call, with its keys', async () => {
      const [writer, reader, buffer] = [copyKeys(), copyKeys(), data.slice()]
      const encrypting = encrypt(buffer, writer.writing)
      buffer.fill(0)
      writer.wipe()
      const message = await encrypting
      const decrypting = decrypt(message, reader.reading)
      message.payload.fill(0)
      reader.wipe()
      expect(await decrypting).to.deep.equal({ payload: data, signer: publicKey })
    })
  })
}
