// Values that come from an iframe or from jsdom: their classes are not those of this realm, so `instanceof` is false.
import { runInNewContext } from 'node:vm'
import { expect } from 'chai'
import { createMemoryArchive } from 'waku-light/archive'
import { decrypt, encrypt } from 'waku-light/encryption'
import { MESSAGE_HASH_BYTES, toNanoseconds } from 'waku-light/internal'
import { messageHash } from 'waku-light/message'
import { decodePosition, encodePosition } from '../../src/store/model/position.ts'

const pubsubTopic = '/waku/2/rs/1/0'
const contentTopic = '/a/1/b/proto'

function bytes(length: number): Uint8Array<ArrayBuffer> {
  return runInNewContext(`new Uint8Array(${length}).fill(1)`) as Uint8Array<ArrayBuffer>
}

describe('values of another realm', () => {
  it('are accepted as a time', () => {
    const date = runInNewContext('new Date(5)') as Date
    expect(date).not.to.be.instanceOf(Date)
    expect(toNanoseconds(date, 'time')).to.equal(5_000_000n)
  })

  it('are accepted as payload, meta and hash, and copied into this realm', async () => {
    const content = { contentTopic, payload: bytes(3), meta: bytes(2), timestamp: 1n }
    const hash = messageHash(pubsubTopic, content)
    const archive = createMemoryArchive()
    const foreignHash = bytes(MESSAGE_HASH_BYTES)
    foreignHash.set(hash)
    await archive.putMany([{ ...content, pubsubTopic, messageHash: foreignHash }])
    const [kept] = await archive.get([foreignHash])
    expect(kept?.payload).to.be.instanceOf(Uint8Array)
    expect(kept?.messageHash).to.deep.equal(hash)
    await archive.close()
  })

  it('are accepted as key', async () => {
    const key = bytes(32)
    const encrypted = await encrypt(bytes(3), { key })
    expect((await decrypt(encrypted, { key })).payload).to.deep.equal(Uint8Array.of(1, 1, 1))
  })

  it('are accepted in the position of a query', () => {
    const last = { time: 1n, tie: bytes(2), protocol: '' }
    const position = decodePosition(encodePosition({ digest: '', last }), '')
    expect(position.last?.tie).to.deep.equal(Uint8Array.of(1, 1))
  })
})
