import { expect } from 'chai'
import { encodeText } from '../../../src/base/lib/bytes.ts'
import { identify, replayId } from '../../../src/base/message/identity.ts'

describe('the id of a message', () => {
  const secret = new Uint8Array(32).fill(7)
  const messageHash = new Uint8Array(32).fill(9)
  const meta = encodeText('wlc1--time---random---mark--')
  const payload = encodeText('hello')

  it('is the one that earlier releases compute', () => {
    const ids = [{ meta }, { meta, version: 2 }, { meta, version: 1 }, { version: 1 }, {}].map(
      (fields) => identify({ payload, messageHash, ...fields }, secret).id
    )
    expect(ids).to.deep.equal([
      'e010371f8dad323cc1f1b59083fd74b8',
      'e010371f8dad323cc1f1b59083fd74b8',
      '2cf24dba5fb0a30e26e83b2ac5b9e29e',
      '2cf24dba5fb0a30e26e83b2ac5b9e29e',
      '09'.repeat(32)
    ])
  })

  it('differs from that of an encrypted payload which spells its meta and payload', () => {
    const message = { meta, payload, messageHash }
    const spelled = Uint8Array.of(...meta.subarray(0, 20), ...payload)
    for (const forgedMeta of [meta, undefined]) {
      const forged = { meta: forgedMeta, payload: spelled, version: 1, messageHash }
      expect(identify(forged, secret).id).not.to.equal(identify(message, secret).id)
      expect(replayId(forged)).not.to.equal(replayId(message))
    }
  })

  it('differs if bytes move between meta and payload', () => {
    const longer = { meta: Uint8Array.of(...meta, ...payload), payload: new Uint8Array() }
    const shorter = { meta: meta.subarray(0, 19), payload: Uint8Array.of(meta[19]!, ...payload) }
    for (const forged of [longer, shorter]) {
      expect(replayId({ ...forged, messageHash })).to.equal('09'.repeat(32))
    }
  })
})
