import { expect } from 'chai'
import { ClosedError, ConnectionError } from 'waku-light/errors'
import { LightPushClient, type PushProgress } from 'waku-light/light-push'
import { failure, failureOf } from '../helpers/collect.ts'
import { useFakeClock } from '../helpers/fake-clock.ts'
import { type FakePeer, FakePeers, never } from '../helpers/fake-peers.ts'
import { push3Peer } from '../helpers/push-peers.ts'

const outgoing = { contentTopic: '/app/22/a/proto', payload: Uint8Array.of(1, 2, 3) }
const closed: FakePeer = {
  ...push3Peer({}, 'closed'),
  dial: () => {
    throw new ClosedError()
  }
}

describe('LightPushClient.push, aborts and the end of a push', () => {
  useFakeClock({ mode: 'auto' })

  it('aborts all attempts if the light node is closed', async () => {
    let reason: unknown
    const hanging: FakePeer = {
      ...push3Peer({}, 'hanging'),
      dial: async (signal) => {
        await never(signal).catch((error: unknown) => {
          reason = error
          throw error
        })
      }
    }
    const peers = new FakePeers([hanging, closed])
    const push = () => new LightPushClient(peers).push(outgoing, { redundancy: 2 })
    const error = await failureOf('ERR_CLOSED', push)
    expect(reason).to.equal(error)
    expect(peers.pending).to.equal(0)
  })

  it('resolves after an abort if a node has already rejected the message', async () => {
    const controller = new AbortController()
    const reason = new Error('enough')
    const peers = new FakePeers([push3Peer({ statusCode: 500 })])
    const { signal } = controller
    const { status, attempts, error } = await new LightPushClient(peers).push(outgoing, {
      signal,
      onProgress: ({ type }) => {
        if (type === 'light-push:pause') {
          setTimeout(() => controller.abort(reason), 100)
        }
      }
    })
    expect(status).to.equal('failed')
    expect(error).to.equal(reason)
    expect(attempts.map((attempt) => attempt.reason)).to.deep.equal(['refused'])
  })

  it('reports no progress if the proof arrives after an abort', async () => {
    const controller = new AbortController()
    const reason = new Error('enough')
    const proof = Promise.withResolvers<Uint8Array>()
    const events: PushProgress[] = []
    const pushing = new LightPushClient(new FakePeers([push3Peer()])).push(outgoing, {
      signal: controller.signal,
      proof: () => {
        queueMicrotask(() => controller.abort(reason))
        return proof.promise
      },
      onProgress: (event) => events.push(event)
    })
    expect(await failure(() => pushing)).to.equal(reason)
    proof.resolve(Uint8Array.of(1))
    await new Promise((resolve) => setTimeout(resolve))
    expect(events).to.deep.equal([])
  })

  it('does not pause once a node has accepted the message', async () => {
    const events: string[] = []
    const published = Promise.withResolvers<void>()
    const busy: FakePeer = {
      ...push3Peer({}, 'busy'),
      answer: async (request) => {
        await published.promise
        return await push3Peer({ statusCode: 429 }).answer(request)
      }
    }
    const peers = new FakePeers([busy, push3Peer({}, 'good')])
    const { status, attempts } = await new LightPushClient(peers).push(outgoing, {
      redundancy: 2,
      onProgress: ({ type, detail }) => {
        events.push(type)
        if (type === 'light-push:attempted' && detail.status === 'published') {
          published.resolve()
        }
      }
    })
    expect(status).to.equal('published')
    expect(attempts.map(({ peerId }) => peerId)).to.deep.equal(['good', 'busy'])
    expect(events).to.not.include('light-push:pause')
  })

  it('reports no protocol for an attempt that was not sent', async () => {
    const peers = new FakePeers([push3Peer({}, 'a')])
    peers.request = async (_peer, { protocols, encode, onDelivery }) => {
      encode(protocols[0] as string)
      onDelivery?.('sent')
      onDelivery?.('not-sent')
      throw new ConnectionError('gone')
    }
    const { attempts } = await new LightPushClient(peers).push(outgoing, { retry: false })
    expect(attempts).to.have.length(1)
    expect(attempts[0]).to.deep.include({ reason: 'not-sent', protocol: undefined })
  })
})
