import { expect } from 'chai'
import { LightPushClient } from 'waku-light/light-push'
import { createOutbox, memoryStorage } from 'waku-light/outbox'
import { decodeLightPushRequest, decodeWakuMessage } from 'waku-light/wire'
import { Pace } from '../../src/peers/pace.ts'
import { useFakeClock } from '../helpers/fake-clock.ts'
import { FakePeers, type FakeRequest } from '../helpers/fake-peers.ts'
import { push3Peer } from '../helpers/push-peers.ts'

const message = (bytes: number, room = 0) => ({
  contentTopic: `/app/1/room-${room}/plain`,
  payload: new Uint8Array(bytes)
})

describe('pushes that share a node', () => {
  const clock = useFakeClock({ mode: 'auto' })

  /** A node whose budget has room for small messages only. */
  function setUp() {
    const accepted: ReturnType<typeof decodeWakuMessage>[] = []
    const answer = async (request: FakeRequest) => {
      await clock.sleep(50)
      const sent = decodeWakuMessage(decodeLightPushRequest(request.bytes).message)
      const fits = sent.payload.length < 1_000 && accepted.push(sent)
      return await push3Peer({ statusCode: fits ? 200 : 429 }).answer(request)
    }
    const peers = new FakePeers([{ ...push3Peer(), answer }])
    const pace = new Pace(32, Infinity)
    peers.candidates = () => [{ peerId: 'peer', pace }]
    return { peers, accepted }
  }

  it('keep their order and get different timestamps, with a client for each', async () => {
    const { peers, accepted } = setUp()
    const sizes = Array.from({ length: 100 }, (_, index) => index >> 1)
    await Promise.all(sizes.map((bytes) => new LightPushClient(peers).push(message(bytes))))
    const times = accepted.map(({ timestamp }) => timestamp)
    expect(accepted.map(({ payload }) => payload.length)).to.deep.equal(sizes)
    expect([...new Set(times)].sort()).to.deep.equal(times)
  })

  for (const count of [1, 40]) {
    it(`let small ones pass ${count} that are refused for their size, which end in time`, async () => {
      const client = new LightPushClient(setUp().peers)
      const startMs = clock.nowMs
      const large = Promise.all(
        Array.from({ length: count }, () => client.push(message(100_000)))
      ).then((results) => ({ results, ms: clock.nowMs - startMs }))
      for (let second = 0; second < 40; second++) {
        await clock.sleep(1_000)
        const { status } = await client.push(message(10), { timeoutMs: 200 })
        expect(status).to.equal('published')
      }
      const { results, ms } = await large
      expect(results.filter(({ status }) => status === 'published')).to.deep.equal([])
      expect(ms).to.be.at.most(31_000)
    })
  }

  it("leave a place for an outbox's small message while those of many rooms are refused", async () => {
    const { peers, accepted } = setUp()
    const lightPush = new LightPushClient(peers)
    const platform = { locks: undefined, createChannel: undefined }
    const outbox = await createOutbox({ lightPush, storage: memoryStorage() }, { platform })
    for (let room = 1; room <= 6; room++) {
      await outbox.enqueue(message(100_000, room))
    }
    await clock.sleep(2_000)
    await outbox.enqueue(message(10))
    await clock.sleep(500)
    await outbox.close()
    expect(accepted).to.have.length(1)
  })
})
