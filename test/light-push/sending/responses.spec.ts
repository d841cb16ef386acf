import { expect } from 'chai'
import { LightPushClient, type PushResult } from 'waku-light/light-push'
import { LIGHT_PUSH_2_PROTOCOL, LIGHT_PUSH_3_PROTOCOL } from 'waku-light/wire'
import { type FakePeer, FakePeers } from '../../helpers/fake-peers.ts'
import { push2Peer, push3Peer } from '../../helpers/push-peers.ts'

const push = (peer: FakePeer): Promise<PushResult> =>
  new LightPushClient(new FakePeers([peer])).push(
    { contentTopic: '/app/22/a/proto', payload: Uint8Array.of(1) },
    { retry: false }
  )

describe('LightPushClient.push, responses of light push 3', () => {
  for (const [statusCode, statusDesc, status, reason] of [
    [200, undefined, 'published', 'accepted'],
    [204, 'another success', 'published', 'accepted'],
    [
      400,
      'decode_rpc_failure: (kind: MissingRequiredField, field: "payload")',
      'failed',
      'refused'
    ],
    [400, 'topic must not be empty', 'failed', 'refused'],
    [413, 'too large', 'failed', 'refused'],
    [420, 'Message size exceeded maximum of 153600 bytes', 'failed', 'refused'],
    [420, 'RLN validation failed', 'failed', 'refused'],
    [420, 'signed shard validation failed', 'failed', 'refused'],
    [420, 'validator failed', 'failed', 'refused'],
    [420, 'Invalid content-topic:invalid format: x', 'failed', 'refused'],
    [420, 'Pubsub topic must be specified when static sharding is enabled', 'failed', 'refused'],
    [421, 'unsupported', 'failed', 'refused'],
    [429, 'Request rejected due to too many requests', 'failed', 'rate-limited'],
    [500, 'Auto-sharding error: Generation > 0 are not supported yet', 'failed', 'refused'],
    [503, 'no relay peers', 'unknown', 'not-relayed'],
    [504, 'could not generate rln-v2 proof: x', 'failed', 'refused'],
    [505, 'No peers for topic, skipping publish', 'unknown', 'not-relayed'],
    [0, undefined, 'unknown', 'no-answer'],
    [100, undefined, 'unknown', 'no-answer'],
    [300, undefined, 'unknown', 'no-answer'],
    [599, 'unheard of', 'unknown', 'no-answer']
  ] as const) {
    it(`${statusCode} ${statusDesc ?? ''} is ${status}: ${reason} [LP-3]`, async () => {
      const result = await push(push3Peer({ statusCode, statusDesc }))
      expect(result.status).to.equal(status)
      expect(result.attempts).to.have.length(1)
      expect(result.attempts[0]).to.deep.include({
        status,
        reason,
        statusCode,
        statusDesc,
        peerId: 'peer',
        protocol: LIGHT_PUSH_3_PROTOCOL
      })
    })
  }

  it('treats 200 as unknown if there are no relay peers, and as published if there is no count [LP-3] [RE-1]', async () => {
    const none = await push(push3Peer({ relayPeerCount: 0 }))
    expect(none).to.include({ status: 'unknown', relayPeerCount: 0 })
    expect(none.attempts[0]?.reason).to.equal('not-relayed')
    const untold = await push(push3Peer({}))
    expect(untold).to.include({ status: 'published' }).and.not.have.property('relayPeerCount')
    expect(await push(push3Peer({ relayPeerCount: 7 }))).to.include({
      status: 'published',
      relayPeerCount: 7
    })
  })

  for (const requestId of ['N/A', '', 'another']) {
    it(`accepts an error with the request id "${requestId}"`, async () => {
      const { attempts } = await push(push3Peer({ requestId, statusCode: 429 }))
      expect(attempts[0]).to.include({ status: 'failed', reason: 'rate-limited' })
    })

    it(`rejects a success with the request id "${requestId}"`, async () => {
      for (const relayPeerCount of [3, 0, undefined]) {
        const { status, attempts } = await push(push3Peer({ requestId, relayPeerCount }))
        expect(status).to.equal('unknown')
        expect(attempts[0]).to.deep.nested.include({
          reason: 'no-answer',
          'error.code': 'ERR_PROTOCOL_VIOLATION',
          'error.detail': 'request-id'
        })
      }
    })
  }

  for (const bytes of [Uint8Array.of(0xff), Uint8Array.of(0x0a, 0x09, 0x41)]) {
    it(`treats a malformed response of ${bytes.length} bytes as no response`, async () => {
      const { status, attempts } = await push(push3Peer(bytes))
      expect(status).to.equal('unknown')
      expect(attempts[0]).to.deep.nested.include({
        reason: 'no-answer',
        'error.code': 'ERR_INVALID_MESSAGE'
      })
    })
  }

  it('treats an empty response as no response', async () => {
    expect(await push(push3Peer(new Uint8Array()))).to.include({ status: 'unknown' })
  })
})

describe('LightPushClient.push, responses of light push 2', () => {
  it('treats OK as published: accepted', async () => {
    const { status, attempts } = await push(push2Peer({ info: 'OK' }))
    expect(status).to.equal('published')
    expect(attempts[0]).to.deep.include({
      reason: 'accepted',
      statusDesc: 'OK',
      protocol: LIGHT_PUSH_2_PROTOCOL
    })
    expect(attempts[0]?.statusCode).to.equal(undefined)
  })

  for (const [info, requestId, status, reason] of [
    ['TOO_MANY_REQUESTS', 'N/A', 'failed', 'rate-limited'],
    ['exceeds the rate limit', 'N/A', 'failed', 'rate-limited'],
    ['decode_rpc_failure: (kind: MissingRequiredField, field: "x")', '', 'failed', 'refused'],
    ['empty_request_body_failure', '', 'failed', 'refused'],
    ['invalid request: missing Query field', undefined, 'failed', 'refused'],
    ['invalid request: missing RequestId field', '', 'failed', 'refused'],
    ['invalid request: missing PubsubTopic field', undefined, 'failed', 'refused'],
    ['invalid request: missing Payload field', undefined, 'failed', 'refused'],
    ['Message size exceeded maximum of 153600 bytes', undefined, 'failed', 'refused'],
    ['RLN validation failed', undefined, 'failed', 'refused'],
    ['could not generate rln-v2 proof: x', undefined, 'failed', 'refused'],
    ['could not get new message id to generate an rln proof: x', undefined, 'failed', 'refused'],
    ['signed shard validation failed', undefined, 'failed', 'refused'],
    ['validator failed', undefined, 'failed', 'refused'],
    [
      'Could not publish message: message size exceeds gossipsub max message size',
      undefined,
      'failed',
      'refused'
    ],
    ['Could not publish message: missing ContentTopic field', undefined, 'failed', 'refused'],
    ['not_published_to_any_peer', undefined, 'unknown', 'not-relayed'],
    ['Could not publish message: not enough peers to publish', undefined, 'unknown', 'not-relayed'],
    ['something that nobody knows', undefined, 'unknown', 'no-answer'],
    [undefined, undefined, 'unknown', 'no-answer']
  ] as const) {
    it(`treats "${info}" as ${status}: ${reason}`, async () => {
      const id = requestId === undefined ? {} : { requestId }
      const result = await push(push2Peer({ isSuccess: false, info, ...id }))
      expect(result.status).to.equal(status)
      expect(result.attempts[0]).to.deep.include({ status, reason, statusDesc: info })
    })
  }

  it('rejects a success with the id of another request', async () => {
    const { status, attempts } = await push(push2Peer({ requestId: 'N/A' }))
    expect(status).to.equal('unknown')
    expect(attempts[0]).to.deep.nested.include({ 'error.detail': 'request-id' })
  })

  it('treats an empty response, and one without a body, as no response', async () => {
    for (const bytes of [Uint8Array.of(0x0a, 0x01, 0x41), new Uint8Array()]) {
      const { status, attempts } = await push(push2Peer(bytes))
      expect(status).to.equal('unknown')
      expect(attempts[0]).to.deep.nested.include({ 'error.code': 'ERR_INVALID_MESSAGE' })
    }
  })
})

describe('LightPushClient.push, if a node says that it does not store the message', () => {
  const statusDesc = "not stored: the timestamp is 60 s behind the node's clock"

  it('is published only if another node says that it has stored the message', async () => {
    const codes = []
    for (const other of [{ statusDesc }, { statusCode: 403 }, {}, { statusDesc: 'stored' }]) {
      const peers = new FakePeers([push3Peer({ statusDesc }, 'a'), push3Peer(other, 'b')])
      const message = { contentTopic: '/app/1/room/plain', payload: new Uint8Array(1) }
      const { status, error } = await new LightPushClient(peers).push(message, { redundancy: 2 })
      codes.push([status, error?.code])
    }
    const doubt = ['unknown', 'ERR_NOT_STORED']
    expect(codes).to.deep.equal([doubt, doubt, doubt, ['published', undefined]])
  })

  it('ignores a clock that no timestamp could show', async () => {
    const statusDesc = "not stored: the timestamp is 99999999999 s behind the node's clock"
    const lightPush = new LightPushClient(new FakePeers([push3Peer({ statusDesc })]))
    const message = { contentTopic: '/app/1/room/plain', payload: new Uint8Array(1) }
    await lightPush.push(message)
    const { timestamp } = await lightPush.push(message)
    expect(Number(timestamp) / 1e6).to.be.closeTo(Date.now(), 600_000)
  })
})
