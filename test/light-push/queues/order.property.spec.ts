import { expect } from 'chai'
import * as fc from 'fast-check'
import { LightPushClient, type PushOptions } from 'waku-light/light-push'
import type { WakuMessage } from 'waku-light/message'
import { decodeLightPushRequest, decodeWakuMessage } from 'waku-light/wire'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { FakePeers, type FakeRequest } from '../../helpers/fake-peers.ts'
import { runs, seed } from '../../helpers/property.ts'
import { push3Peer } from '../../helpers/push-peers.ts'

const BY_COUNT = 'Request rejected due to too many requests'
const BY_SIZE = 'too many bytes'

describe(`the order of pushes (seed ${seed})`, () => {
  const clock = useFakeClock({ mode: 'auto' })

  /** Each function decides for one node whether it takes a message. A message's version is the number of its call. */
  function setUp(
    limits: ((bytes: number) => boolean)[],
    statusDesc?: string,
    roundTripMs = 50,
    init = {}
  ) {
    const stored: WakuMessage[] = []
    const nodes = limits.map((admits, index) => ({
      ...push3Peer({}, `node ${index}`),
      async answer(request: FakeRequest) {
        await clock.sleep(roundTripMs)
        const sent = decodeWakuMessage(decodeLightPushRequest(request.bytes).message)
        const isTaken = admits(sent.payload.length) && stored.push(sent)
        return await push3Peer(isTaken ? {} : { statusCode: 429, statusDesc }).answer(request)
      }
    }))
    const peers = new FakePeers(nodes)
    const client = new LightPushClient(peers, init)
    let calls = 0
    const push = async (bytes: number, room = 0, options: PushOptions = {}) => {
      const message = { contentTopic: `/app/1/${room}/plain`, payload: new Uint8Array(bytes) }
      return (await client.push({ ...message, version: ++calls }, options)).status
    }
    const expectOrder = (count: number) => {
      const history = stored.toSorted((a, b) => Number(a.timestamp! - b.timestamp!))
      for (const topic of Map.groupBy(history, ({ contentTopic }) => contentTopic).values()) {
        const numbers = topic.map(({ version }) => version!)
        expect(numbers).to.deep.equal(numbers.toSorted((a, b) => a - b))
      }
      expect(stored).to.have.length(count)
    }
    return { push, expectOrder, nodes }
  }

  function perPeriod(count: number, periodMs: number, used = 0) {
    let sinceMs = clock.nowMs
    return () => {
      if (clock.nowMs - sinceMs >= periodMs) {
        sinceMs = clock.nowMs
        used = 0
      }
      return used++ < count
    }
  }

  it('is kept in each topic under a limit on their number [long]', () =>
    fc.assert(
      fc.property(
        fc.record({
          calls: fc.array(
            fc.record({
              bytes: fc.constantFrom(10, 300, 2_000, 2_000, 5_000, 20_000),
              room: fc.constantFrom(0, 0, 0, 1),
              afterMs: fc.constantFrom(0, 0, 0, 0, 0, 0, 0, 700)
            }),
            { minLength: 2, maxLength: 160, size: 'max' }
          ),
          // Pushes in a period, and the number of nodes.
          limit: fc.constantFrom<[number, number, number][]>(
            [5, 1_000, 1],
            [5, 1_000, 3],
            [1, 1_000, 1],
            [4, 8_000, 1],
            [37, 10_000, 1],
            [37, 10_000, 2]
          ),
          // What the node says, and how much of the limit others have used.
          start: fc.constantFrom<[string | undefined, number][]>(
            [undefined, 0],
            [undefined, Infinity],
            [BY_COUNT, 0],
            [BY_COUNT, Infinity]
          ),
          roundTripMs: fc.constantFrom(5, 150),
          proof: fc.constantFrom(undefined, undefined, () => Uint8Array.of(1))
        }),
        async ({
          calls,
          limit: [count, periodMs, length],
          start: [statusDesc, used],
          roundTripMs,
          proof
        }) => {
          const limits = Array.from({ length }, () => perPeriod(count, periodMs, used))
          const { push, expectOrder } = setUp(limits, statusDesc, roundTripMs)
          const pushes = []
          for (const { bytes, room, afterMs } of calls) {
            if (afterMs > 0) await clock.sleep(afterMs)
            pushes.push(push(bytes, room, { proof, timeoutMs: 600_000 }))
          }
          await Promise.all(pushes)
          expectOrder(calls.length)
        }
      ),
      { seed, numRuns: runs(150) }
    ))

  for (const [statusDesc, used] of [
    [undefined, 0],
    [BY_COUNT, 1]
  ] as const) {
    it(`is kept behind a long queue of large ones, if the node says: ${statusDesc ?? 'nothing'}`, async () => {
      const { push, expectOrder } = setUp([perPeriod(1, 500, used)], statusDesc)
      const large = Array.from({ length: 60 }, () => push(2_000))
      await clock.sleep(600)
      await Promise.all([...large, push(10)])
      expectOrder(61)
    })
  }

  it('does not keep a topic from using the limits of several nodes', async () => {
    const durations = []
    for (const length of [1, 3]) {
      const { push, expectOrder } = setUp(
        Array.from({ length }, () => perPeriod(5, 1_000)),
        BY_COUNT
      )
      const startMs = clock.nowMs
      await Promise.all(Array.from({ length: 200 }, () => push(10)))
      expectOrder(200)
      durations.push(clock.nowMs - startMs)
    }
    expect(durations[1]).to.be.below(0.4 * durations[0]!)
  })

  it('does not keep a burst from using the limit of a node that has recovered from a failed dial', async () => {
    const timeBurst = async (failures: number) => {
      const limits = [perPeriod(5, 1_000), perPeriod(5, 1_000)]
      const { push, expectOrder, nodes } = setUp(limits, BY_COUNT)
      Object.assign(nodes[0]!, {
        dial: () => failures-- > 0 && Promise.reject(new Error('the node is down'))
      })
      const startMs = clock.nowMs
      await Promise.all(Array.from({ length: 100 }, () => push(10)))
      expectOrder(100)
      return clock.nowMs - startMs
    }
    const usualMs = await timeBurst(0)
    expect(await timeBurst(1)).to.be.below(1.3 * usualMs)
  })

  it('is kept at two nodes if the first refusal is for a large message of another topic', async () => {
    const { push, expectOrder } = setUp([perPeriod(3, 10_000, 3), perPeriod(3, 10_000)])
    const large = push(70_000, 1)
    await clock.sleep(10)
    await Promise.all([large, ...Array.from({ length: 40 }, () => push(300))])
    expectOrder(41)
  })

  it('is kept for pushes whose first dial failed', async () => {
    const { push, expectOrder, nodes } = setUp([perPeriod(1, 25_000, 1)], BY_COUNT)
    let failures = 8
    Object.assign(nodes[0]!, {
      dial: () => failures-- > 0 && Promise.reject(new Error('the node is down'))
    })
    await Promise.all(Array.from({ length: 8 }, () => push(300, 0, { timeoutMs: 600_000 })))
    expectOrder(8)
  })

  it('is kept if a small one passes large ones that the node takes soon after', async () => {
    const endMs = clock.nowMs + 3_000
    const { push, expectOrder } = setUp([(bytes) => bytes < 1_000 || clock.nowMs > endMs], BY_SIZE)
    const large = Array.from({ length: 4 }, () => push(100_000))
    await Promise.all([...large, push(10, 0, { timeoutMs: 500 })])
    expectOrder(5)
  })

  for (const [name, seconds, answerMs, behindMs] of [
    ['is kept, by the corrected clock, if a node reports that the clock is behind', 21, 0, 20_500],
    ['is kept after a message that only took too long', 21, 21_000, 0],
    ['is kept if no node reports the clock', undefined, 0, 0]
  ] as const) {
    it(name, async () => {
      const statusDesc =
        seconds && `not stored: the timestamp is ${seconds} s behind the node's clock`
      let endMs = Infinity
      let ageMs = NaN
      const { push, nodes } = setUp(
        [(bytes) => bytes < 1_000 || clock.nowMs > endMs],
        BY_SIZE,
        50,
        { attemptTimeoutMs: 25_000 }
      )
      const { answer } = nodes[0]!
      nodes[0]!.answer = async (request) => {
        const { message } = decodeLightPushRequest(request.bytes)
        const { version, timestamp } = decodeWakuMessage(message)
        if (version === 2) ageMs = clock.nowMs + behindMs - Number(timestamp! / 1_000_000n)
        if (version !== 1) return await answer(request)
        await clock.sleep(answerMs + 200)
        return await push3Peer({ statusDesc }).answer(request)
      }
      const first = push(10, 1)
      await clock.sleep(answerMs + 1_000)
      endMs = clock.nowMs + 8_000
      await Promise.all([first, push(100_000), push(10)])
      expect(ageMs, 'age of the overtaken message').to.be.within(7_000, 15_000)
    })
  }

  it('lets other topics pass at a prover, which still gets one message at a time', async () => {
    const endMs = clock.nowMs + 5_000
    const { push, expectOrder } = setUp([(bytes) => bytes < 1_000 || clock.nowMs > endMs], BY_SIZE)
    let running = 0
    const work = async () => {
      expect(++running).to.equal(1)
      await clock.sleep(100)
      running--
      return undefined
    }
    const proof = Object.assign(() => work().then(() => Uint8Array.of(1)), { prepare: work })
    const held = [20_000, 20_000, 20_000, 10].map((bytes) => push(bytes, 0, { proof }))
    const first = push(10, 1, { proof, timeoutMs: 1_500 })
    await Promise.all([...held, first, ...Array.from({ length: 40 }, () => push(10, 1, { proof }))])
    expectOrder(45)
  })

  it('is kept among those that wait for a new quota of proofs', async () => {
    const { push, expectOrder } = setUp([() => true])
    const waitUntilMs = clock.nowMs + 100
    const prove = () => clock.sleep(4_000).then(() => Uint8Array.of(1))
    const proof = Object.assign(prove, {
      prepare: async () => (clock.nowMs < waitUntilMs ? { waitUntilMs } : undefined)
    })
    const early = [1, 2, 3].map(() => push(10, 0, { proof }))
    await clock.sleep(200)
    await Promise.all([...early, push(10, 0, { proof })])
    expectOrder(4)
  })
})
