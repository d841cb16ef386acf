import { expect } from 'chai'
import { LightPushClient, type PushOptions } from 'waku-light/light-push'
import { createOutbox, isFinished, memoryStorage } from 'waku-light/outbox'
import { decodeLightPushRequest, decodeWakuMessage } from 'waku-light/wire'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { type FakePeer, FakePeers } from '../../helpers/fake-peers.ts'
import { push3Peer } from '../../helpers/push-peers.ts'
import { scriptStore } from '../../helpers/scripted-clients.ts'

const message = { contentTopic: '/app/1/room/plain', payload: new Uint8Array(1) }

describe('the timestamp of a push that takes several attempts', () => {
  const clock = useFakeClock({ mode: 'auto' })

  function node(peerId: string, statusCode: number, answerMs: number, dialMs = 0): FakePeer {
    return {
      ...push3Peer({}, peerId),
      dial: () => clock.sleep(dialMs),
      answer: (request) =>
        clock.sleep(answerMs).then(() => push3Peer({ statusCode }).answer(request))
    }
  }

  /** Returns how many different timestamps the nodes have got, in at least two requests. */
  async function countTimestamps(nodes: FakePeer[], options: PushOptions = {}): Promise<number> {
    const peers = new FakePeers(nodes)
    const { status, timestamp } = await new LightPushClient(peers).push(message, options)
    const sent = peers.requests.map(
      ({ bytes }) => decodeWakuMessage(decodeLightPushRequest(bytes).message).timestamp
    )
    expect([status, sent.length > 1, sent.at(-1)]).to.deep.equal(['published', true, timestamp])
    return new Set(sent).size
  }

  for (const [statusCode, count] of [
    [403, 2],
    [421, 2],
    [429, 2],
    [500, 1],
    [505, 1]
  ] as const) {
    it(`is ${count === 1 ? 'kept' : 'replaced'} after ${statusCode} from the first node`, async () => {
      const nodes = [node('a', statusCode, 10), node('b', 200, 10, 3_000)]
      expect(await countTimestamps(nodes, { maxAttempts: 2 })).to.equal(count)
    })
  }

  it('is kept while another node has not answered', async () => {
    for (const redundancy of [1, 2]) {
      const nodes = [node('a', 200, 8_000), node('b', 200, 10, 3_000)]
      expect(await countTimestamps(nodes, { redundancy })).to.equal(1)
    }
  })

  it('is kept for 18 s if a later message has overtaken it', async () => {
    let isFirst = true
    const peer: FakePeer = {
      ...push3Peer(),
      dial() {
        const isSlow = isFirst
        isFirst = false
        return clock.sleep(isSlow ? 17_000 : 0)
      }
    }
    const client = new LightPushClient(new FakePeers([peer]), { attemptTimeoutMs: 20_000 })
    const [first, second] = await Promise.all([client.push(message), client.push(message)])
    expect(first.timestamp! < second.timestamp!).to.equal(true)
  })

  it('is not sent if the app aborts when it hears of it', async () => {
    const peers = new FakePeers([node('a', 200, 10, 3_000)])
    const { request } = peers
    let isEncoded = false
    peers.request = (peer, given, signal) => {
      const encode = (protocol: string) => {
        const bytes = given.encode(protocol)
        isEncoded = true
        return bytes
      }
      return request.call(peers, peer, { ...given, encode }, signal)
    }
    const controller = new AbortController()
    let count = 0
    const pushing = new LightPushClient(peers).push(message, {
      signal: controller.signal,
      onProgress: ({ type }) =>
        type === 'light-push:prepared' && ++count === 2 && controller.abort('no')
    })
    expect([await pushing.catch(String), isEncoded]).to.deep.equal(['no', false])
  })

  it("leaves the node's words about the clock in an outbox entry that is given up", async () => {
    const statusDesc = "not stored: the timestamp is 60 s behind the node's clock"
    const lightPush = new LightPushClient(new FakePeers([push3Peer({ statusDesc })]))
    const store = scriptStore({
      has: async (hashes: readonly Uint8Array[]) => hashes.map(() => false)
    })
    const outbox = await createOutbox(
      { lightPush, store, storage: memoryStorage() },
      { confirm: 'stored', platform: { locks: undefined, createChannel: undefined } }
    )
    await outbox.enqueue(message)
    await clock.sleep(60_000)
    const [entry] = outbox.list()
    await outbox.close()
    expect([isFinished(entry!), entry!.reason]).to.deep.equal([true, 'absent'])
    expect(entry!.detail).to.contain('60 s behind')
  })
})
