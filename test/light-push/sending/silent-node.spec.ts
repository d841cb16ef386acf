import { expect } from 'chai'
import { ConnectionError } from 'waku-light/errors'
import { LightPushClient, type PushOptions } from 'waku-light/light-push'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { type FakePeer, FakePeers, never } from '../../helpers/fake-peers.ts'
import { push3Peer } from '../../helpers/push-peers.ts'

const outgoing = { contentTopic: '/app/22/a/proto', payload: Uint8Array.of(1, 2, 3) }
const silent = (peerId: string): FakePeer => ({
  ...push3Peer({}, peerId),
  answer: ({ signal }) => never(signal)
})

async function push(nodes: readonly FakePeer[], options: PushOptions = {}) {
  const peers = new FakePeers(nodes)
  const client = new LightPushClient(peers, { attemptTimeoutMs: 3_000 })
  const { status, attempts } = await client.push(outgoing, options)
  const asked = peers.requests.map(({ peerId }) => peerId)
  return { status, asked, attempts, pending: peers.pending }
}

describe('LightPushClient.push, if a node does not respond', () => {
  const clock = useFakeClock({ mode: 'auto' })

  it('also tries a second node, and returns published if that one accepts', async () => {
    const good = push3Peer({ relayPeerCount: 1 }, 'b')
    const { status, asked, attempts, pending } = await push([silent('a'), good, silent('c')])
    expect({ status, asked, pending }).to.deep.equal({
      status: 'published',
      asked: ['a', 'b'],
      pending: 0
    })
    expect(attempts.map(({ peerId, reason }) => `${peerId} ${reason}`)).to.deep.equal([
      'b accepted',
      'a no-answer'
    ])
    expect(attempts[1]).to.deep.nested.include({ 'error.code': 'ERR_CONNECTION' })
  })

  it('reports the refusal of one node if the message gets too old while another is dialled', async () => {
    const dial = () => clock.sleep(10_000).then(() => Promise.reject(new ConnectionError('down')))
    const peers = new FakePeers([push3Peer({ statusCode: 403 }, 'a'), { ...silent('b'), dial }])
    const { status, error } = await new LightPushClient(peers).push(outgoing)
    expect(status).to.equal('failed')
    expect(error).to.include({ statusCode: 403 })
  })

  it('returns published if the first node accepts late', async () => {
    const { promise: isAsked, resolve } = Promise.withResolvers<void>()
    const late: FakePeer = {
      ...push3Peer({}, 'a'),
      answer: async (request) => {
        await isAsked
        return await push3Peer().answer(request)
      }
    }
    const second: FakePeer = {
      ...silent('b'),
      answer: ({ signal }) => {
        resolve()
        return never(signal)
      }
    }
    const { status, attempts } = await push([late, second])
    expect(status).to.equal('published')
    expect(attempts.map(({ peerId }) => peerId)).to.deep.equal(['a', 'b'])
  })

  it('gives a second node two seconds, and returns unknown even if the second rejects the message', async () => {
    const nodes = [silent('a'), silent('b'), silent('c')]
    const short = await push(nodes, { timeoutMs: 2_500 })
    expect(short).to.deep.include({ status: 'unknown', asked: ['a', 'b'] })
    const refusing = push3Peer({ statusCode: 420 }, 'b')
    expect(await push([silent('a'), refusing], { maxAttempts: 2 })).to.include({
      status: 'unknown'
    })
  })

  it('tries a third node while the first is silent, if the second rejects the message', async () => {
    let isFirstPending = true
    const first: FakePeer = {
      ...silent('a'),
      answer: ({ signal }) => {
        signal.addEventListener('abort', () => {
          isFirstPending = false
        })
        return never(signal)
      }
    }
    let wasFirstPending: boolean | undefined
    const third: FakePeer = {
      ...push3Peer({}, 'c'),
      answer: async (request) => {
        wasFirstPending = isFirstPending
        return await push3Peer().answer(request)
      }
    }
    const refusing = push3Peer({ statusCode: 420 }, 'b')
    const { status, asked } = await push([first, refusing, third])
    expect({ status, asked, wasFirstPending }).to.deep.equal({
      status: 'published',
      asked: ['a', 'b', 'c'],
      wasFirstPending: true
    })
  })

  it('tries no other node if retries are off', async () => {
    const result = await push([silent('a'), push3Peer({}, 'b')], { retry: false })
    expect(result).to.deep.include({ status: 'unknown', asked: ['a'] })
  })
})
