import { expect } from 'chai'
import { MESSAGE_HASH_BYTES } from 'waku-light/internal'
import { fromHex, messageHash, toHex, type WakuMessage } from 'waku-light/message'
import vectors from '../../vectors/message-hash.json' with { type: 'json' }

const message: WakuMessage = {
  payload: fromHex('0102'),
  contentTopic: '/a/1/b/proto',
  timestamp: 1700000001000000000n
}
const hashOf = (fields: Partial<WakuMessage>) =>
  toHex(messageHash('/waku/2/rs/1/0', { ...message, ...fields }))

describe('messageHash [MS-2]', () => {
  for (const { source, pubsubTopic, contentTopic, timestamp, payload, meta, hash } of vectors) {
    it(`is ${hash.slice(0, 8)}… in ${source}`, () => {
      const value = {
        payload: fromHex(payload),
        contentTopic,
        timestamp: BigInt(timestamp),
        meta: meta === undefined ? undefined : fromHex(meta)
      }
      expect(toHex(messageHash(pubsubTopic, value))).to.equal(hash)
    })
  }

  it('returns 32 bytes in their own buffer', () => {
    expect(messageHash('', message).buffer.byteLength).to.equal(MESSAGE_HASH_BYTES)
  })

  it('treats an absent timestamp as zero, and empty meta as absent', () => {
    expect(hashOf({ timestamp: undefined })).to.equal(hashOf({ timestamp: 0n }))
    expect(hashOf({ meta: new Uint8Array() })).to.equal(hashOf({}))
  })

  it('differs for each topic and payload, and for positive and negative timestamps', () => {
    const hashes = [
      hashOf({}),
      hashOf({ timestamp: -1n }),
      hashOf({ timestamp: 1n }),
      hashOf({ payload: fromHex('01') }),
      hashOf({ contentTopic: '/a/1/c/proto' }),
      hashOf({ meta: fromHex('00') }),
      toHex(messageHash('/waku/2/rs/1/1', message))
    ]
    expect(new Set(hashes).size).to.equal(hashes.length)
  })

  it('ignores version, ephemeral and the proof', () => {
    expect(hashOf({ version: 2, ephemeral: true, rateLimitProof: fromHex('01') })).to.equal(
      hashOf({})
    )
  })
})
