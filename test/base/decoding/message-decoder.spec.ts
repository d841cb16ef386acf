import { expect } from 'chai'
import { bytes, type Codec } from 'waku-light'
import { MessageDecoder } from '../../../src/base/decoding/message-decoder.ts'
import { encodeText } from '../../../src/base/lib/bytes.ts'
import { idOf } from '../../../src/base/message/identity.ts'
import { failure } from '../../helpers/collect.ts'

describe('decoding a message for a client', () => {
  const meta = encodeText('wlc1--time---random---mark--')
  const message = {
    payload: encodeText('hello'),
    contentTopic: '/app/1/a/plain',
    pubsubTopic: '/waku/2/rs/1/0',
    messageHash: new Uint8Array(32).fill(9)
  }
  const toCodec = (decode: Codec<unknown>['decode']) => ({ ...bytes(), decode })

  it('gives a large payload the id that a channel computes', async () => {
    const decoder = new MessageDecoder({ codec: toCodec(() => ({ data: 1 })) }, [])
    for (const start of ['text', 'wlc1']) {
      for (const fields of [{}, { meta }, { version: 1 }, { meta, version: 1 }]) {
        const large = { ...message, ...fields, payload: encodeText(start.padEnd(5_000)) }
        expect(await decoder.decode(large)).to.include({ id: idOf(large) })
      }
    }
  })

  it('leaves out the fields that are undefined', async () => {
    const codec = toCodec(() => ({ data: undefined, writtenAt: 0n }))
    const decoded = await new MessageDecoder({ codec }, []).decode({
      ...message,
      meta: new Uint8Array()
    })
    expect(decoded).to.have.keys(
      ...['id', 'time', 'anchor', 'contentTopic', 'pubsubTopic', 'messageHash']
    )
  })

  it('delivers and reports nothing after an abort, however the codec ends', async () => {
    const refuse = (): never => {
      throw new Error('junk')
    }
    const accept = () => ({ data: 1 })
    for (const end of [accept, refuse, async () => accept(), async () => refuse()]) {
      const controller = new AbortController()
      let calls = 0
      const codec = toCodec(() => {
        calls++
        controller.abort(new Error('left'))
        return end()
      })
      const decoder = new MessageDecoder({ codec }, [controller.signal])
      expect(await failure(() => decoder.decode(message))).to.equal(controller.signal.reason)
      expect(await failure(() => decoder.decode(message))).to.equal(controller.signal.reason)
      expect([calls, decoder.skipped]).to.deep.equal([1, { undecodable: 0 }])
    }
  })
})
