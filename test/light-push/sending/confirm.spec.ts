import { expect } from 'chai'
import { ClosedError, ConnectionError, NoUsablePeerError } from 'waku-light/errors'
import type { StoreReader } from 'waku-light/internal'
import { LightPushClient, type PushOptions } from 'waku-light/light-push'
import { StoreClient } from 'waku-light/store'
import { LIGHT_PUSH_3_PROTOCOL, STORE_QUERY_3_PROTOCOL } from 'waku-light/wire'
import { DERIVED } from '../../../src/base/lib/checks.ts'
import { Archive } from '../../helpers/archive.ts'
import { failureOf } from '../../helpers/collect.ts'
import { type FakePeer, FakePeers, never } from '../../helpers/fake-peers.ts'
import { push3Peer } from '../../helpers/push-peers.ts'
import { scriptStore } from '../../helpers/scripted-clients.ts'
import { Stopwatch, usePushClock } from '../push-clock.ts'

const NOW = 1_700_000_000_123
const SLACK = 30_000_000_000n
const outgoing = { contentTopic: '/app/22/a/proto', payload: Uint8Array.of(1, 2, 3) }
const message = { ...outgoing, timestamp: BigInt(NOW) * 1_000_000n }
const LOST: FakePeer = {
  ...push3Peer(),
  answer: () => {
    throw new ConnectionError('broken')
  }
}

type Store = Pick<StoreReader, 'has'>
type Has = Store['has']
type Asked = Parameters<Has>

/** A store that returns scripted results, and repeats the last one. */
function storeOf(...script: (boolean | Error)[]): Store & { readonly asked: Asked[] } {
  const asked: Asked[] = []
  return {
    asked,
    has: async (...args) => {
      asked.push(args)
      const answer = script[Math.min(asked.length, script.length) - 1]
      if (answer instanceof Error) {
        throw answer
      }
      return [answer === true]
    }
  }
}

async function push(peer: FakePeer, store: Store, options: PushOptions = {}) {
  const watch = new Stopwatch()
  const has: Has = (...args) => {
    watch.lap()
    return store.has(...args)
  }
  const peers = new FakePeers([peer])
  const client = new LightPushClient(peers, { store: scriptStore({ has }) })
  const result = await client.push(outgoing, { confirm: 'stored', ...options })
  watch.lap()
  return { ...result, waits: watch.waits, requests: peers.requests }
}

describe("LightPushClient.push, confirm: 'stored'", () => {
  usePushClock({ startMs: NOW, mode: 'auto' })

  it('reports true once a store node has the message', async () => {
    const store = storeOf(false, true)
    const { status, stored, messageHash, timestamp = 0n, waits } = await push(push3Peer(), store)
    expect({ status, stored, waits }).to.deep.equal({
      status: 'published',
      stored: true,
      waits: [500, 1000]
    })
    expect(store.asked).to.have.length(2)
    const [[hashes, { within, timeoutMs } = {}]] = store.asked as [Asked]
    expect(hashes).to.deep.equal([messageHash])
    expect(timeoutMs).to.equal(300_000) // the signal ends a look-up that makes no progress
    expect(timestamp).to.equal(BigInt(NOW) * 1_000_000n)
    expect(within).to.deep.equal({
      contentTopics: [outgoing.contentTopic],
      pubsubTopic: '/waku/2/rs/1/2',
      timeStart: timestamp - SLACK,
      timeEnd: timestamp + SLACK,
      [DERIVED]: true
    })
  })

  it('reports false only after several lookups [RE-1]', async () => {
    const store = storeOf(false)
    const { status, stored, waits } = await push(push3Peer(), store)
    expect({ status, stored }).to.deep.equal({ status: 'unknown', stored: false })
    expect(store.asked).to.have.length(4)
    expect(waits).to.deep.equal([500, 1000, 2000, 4000])
  })

  it('reports unknown if a lookup fails', async () => {
    const down = new NoUsablePeerError([])
    expect(await push(push3Peer(), storeOf(down))).to.include({ stored: 'unknown' })
    expect(await push(push3Peer(), storeOf(false, down, down, false))).to.include({
      stored: 'unknown'
    })
    expect(await push(push3Peer(), storeOf(down, true))).to.include({ stored: true })
  })

  /** A node that accepts pushes, and serves store queries from its archive. */
  const fullNode = (peerId: string, archive: Archive): FakePeer => ({
    peerId,
    protocols: [LIGHT_PUSH_3_PROTOCOL, STORE_QUERY_3_PROTOCOL],
    answer: (request) =>
      request.protocol === LIGHT_PUSH_3_PROTOCOL
        ? push3Peer({}, peerId).answer(request)
        : archive.answer(request.protocol, request.bytes)
  })

  async function pushTo(...archives: Archive[]) {
    const peers = new FakePeers(archives.map((archive, index) => fullNode(`${index}`, archive)))
    const store = new StoreClient(peers)
    const client = new LightPushClient(peers, { store })
    const { status, stored } = await client.push(message, { confirm: 'stored' })
    const asked = peers.requests.filter(({ protocol }) => protocol === STORE_QUERY_3_PROTOCOL)
    return { status, stored, asked: [...new Set(asked.map(({ peerId }) => peerId))] }
  }

  it('looks the message up at a different node from the one that accepted it', async () => {
    const [empty, full] = [new Archive(), new Archive()]
    full.add(message, '/waku/2/rs/1/2')
    const found = { status: 'published', stored: true, asked: ['1'] }
    expect(await pushTo(empty, full)).to.deep.equal(found)
  })

  it('asks the accepting node once the other one has got the message too, even if that does not keep it', async () => {
    const [empty, full] = [new Archive(), new Archive()]
    full.add(message, '/waku/2/rs/1/2')
    const found = { status: 'published', stored: true, asked: ['1', '0'] }
    expect(await pushTo(full, empty)).to.deep.equal(found)
    expect(await pushTo(empty, empty)).to.deep.equal({ ...found, status: 'unknown', stored: false })
  })

  it('believes the only node', async () => {
    const [empty, full] = [new Archive(), new Archive()]
    full.add(message, '/waku/2/rs/1/2')
    expect(await pushTo(empty)).to.deep.include({ status: 'unknown', stored: false })
    expect(await pushTo(full)).to.deep.include({ status: 'published', stored: true })
  })

  it('turns unknown into published without another attempt', async () => {
    const result = await push(LOST, storeOf(true))
    expect(result).to.include({ status: 'published', stored: true })
    expect(result.attempts.map(({ status }) => status)).to.deep.equal(['unknown'])
    expect(result.requests).to.have.length(1)
  })

  it('returns unknown if the message is still missing after one more attempt', async () => {
    const result = await push(LOST, storeOf(false))
    expect(result).to.include({ status: 'unknown', stored: false })
    expect(result.requests).to.have.length(2)
  })

  it('looks up only messages that may have been sent, and only if requested', async () => {
    const store = storeOf(true)
    const failed = await push(push3Peer({ statusCode: 420 }), store)
    expect(failed.status).to.equal('failed')
    expect(failed).to.not.have.property('stored')
    expect(await push(LOST, store, { confirm: 'published' })).to.not.have.property('stored')
    expect(store.asked).to.have.length(0)
  })

  it('is unknown if the deadline or an abort interrupts a lookup', async () => {
    const hanging: Store = { has: (_hashes, { signal } = {}) => never(signal!) }
    const late = await push(push3Peer(), hanging, { timeoutMs: 520 }) // 20 ms after the first pause
    expect(late).to.include({ status: 'unknown', stored: 'unknown' })
    expect(late.error).to.deep.include({ code: 'ERR_TIMEOUT' })
    const controller = new AbortController()
    const reason = new Error('enough')
    const aborting: Store = {
      has: (_hashes, { signal } = {}) => {
        controller.abort(reason)
        return never(signal!)
      }
    }
    const aborted = await push(push3Peer(), aborting, { signal: controller.signal })
    expect(aborted).to.include({ status: 'unknown', stored: 'unknown', error: reason })
  })

  it('stops if the light node is closed', async () => {
    const store = storeOf(new ClosedError())
    const { stored, error } = await push(push3Peer(), store)
    expect(stored).to.equal('unknown')
    expect(error).to.deep.include({ code: 'ERR_CLOSED' })
    expect(store.asked).to.have.length(1)
  })

  it('requires a store client, and a message that is not ephemeral', async () => {
    const peers = new FakePeers([push3Peer()])
    const store = new StoreClient(peers)
    const wrong = [
      () => new LightPushClient(peers).push(outgoing, { confirm: 'stored' }),
      () =>
        new LightPushClient(peers, { store }).push(outgoing, {
          confirm: 'kept' as 'stored'
        }),
      () =>
        new LightPushClient(peers, { store }).push(
          { ...outgoing, ephemeral: true },
          { confirm: 'stored' }
        )
    ]
    for (const call of wrong) {
      expect((await failureOf('ERR_INVALID_ARGUMENT', call)).parameter).to.equal('confirm')
    }
    expect(peers.networkCalls).to.equal(0)
  })
})

describe('LightPushClient.push, invalid options', () => {
  for (const [parameter, options] of [
    ['maxAttempts', { maxAttempts: 0 }],
    ['maxAttempts', { maxAttempts: Number.NaN }],
    ['redundancy', { redundancy: -1 }],
    ['redundancy', { redundancy: '2' as unknown as number }]
  ] as const) {
    it(`names an invalid ${parameter} (${String(Object.values(options))})`, async () => {
      const call = () => new LightPushClient(new FakePeers([])).push(outgoing, options)
      expect((await failureOf('ERR_INVALID_ARGUMENT', call)).parameter).to.equal(parameter)
    })
  }

  for (const init of [{ minBackoffMs: 0 }, { maxBackoffMs: -1 }]) {
    it(`names an invalid ${String(Object.keys(init))} of the client options`, async () => {
      const call = () => new LightPushClient(new FakePeers([]), init)
      const { parameter } = await failureOf('ERR_INVALID_ARGUMENT', call)
      expect(parameter).to.equal(Object.keys(init)[0])
    })
  }
})
