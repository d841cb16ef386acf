import { expect } from 'chai'
import * as fc from 'fast-check'
import { bytes, type Codec, json, LightPushClient, text } from 'waku-light'
import type { EncodeContext } from 'waku-light/message'
import { failure, failureOf } from '../helpers/collect.ts'
import { useFakeClock } from '../helpers/fake-clock.ts'
import { FakePeers } from '../helpers/fake-peers.ts'
import { runs, seed } from '../helpers/property.ts'
import { push3Peer } from '../helpers/push-peers.ts'

const contentTopic = '/app/1/a/plain'
const payload = new Uint8Array(1)

describe('LightPushClient.push with a codec', () => {
  const clock = useFakeClock({ mode: 'auto' })
  const createClient = (peers = new FakePeers([push3Peer()])) => new LightPushClient(peers)
  /** Takes as many milliseconds as the data says, and then refuses odd numbers. */
  const slow: Codec<number> = {
    ...json<number>(),
    async encode(ms) {
      await clock.sleep(ms)
      if (ms % 2 === 1) throw new Error('odd')
      return { payload }
    }
  }

  it(`keeps the order of the calls, whichever are slow, plain, refused or too late (seed ${seed}) [long]`, () =>
    fc.assert(
      fc.property(
        fc.array(
          fc.record({
            ms: fc.constantFrom(undefined, 0, 1, 10, 501, 25_000),
            timeoutMs: fc.constantFrom(undefined, undefined, 100)
          })
        ),
        async (calls) => {
          const peers = new FakePeers([push3Peer()])
          const results = await Promise.all(
            calls.map(({ ms, timeoutMs }) =>
              ms === undefined
                ? createClient(peers).push({ contentTopic, payload }, { timeoutMs })
                : createClient(peers)
                    .push({ contentTopic, data: ms }, { codec: slow, timeoutMs })
                    .catch(() => undefined)
            )
          )
          for (const [index, { ms = 0, timeoutMs }] of calls.entries()) {
            if (!timeoutMs)
              expect(results[index]?.status).to.equal(ms % 2 ? undefined : 'published')
          }
          const times = results.flatMap((result) => result?.timestamp ?? [])
          expect(times).to.deep.equal(times.toSorted((a, b) => Number(a - b)))
          expect(peers.requests).to.have.length(times.length)
        }
      ),
      { seed, numRuns: runs(200) }
    ))

  it('passes the whole context, and reads the message at the call', async () => {
    const contexts: (EncodeContext | undefined)[] = []
    const codec: Codec<Uint8Array> = {
      ...bytes(),
      encode(data, context) {
        contexts.push(context)
        return { payload: data }
      }
    }
    const client = createClient()
    const timestamp = BigInt(clock.nowMs) * 1_000_000n
    const message = { contentTopic, timestamp, data: new Uint8Array(1), meta: new Uint8Array(1) }
    const pushes = [
      client.push({ contentTopic, data: 10 }, { codec: slow }),
      client.push(message, { codec })
    ]
    message.data.fill(1)
    message.meta.fill(1)
    const plain = await client.push({ contentTopic, timestamp, payload, meta: payload })
    expect((await Promise.all(pushes))[1]?.messageHash).to.deep.equal(plain.messageHash)
    expect(plain).not.to.have.property('id')
    expect(contexts).to.deep.equal([
      { contentTopic, writtenAt: timestamp, ephemeral: false, maxPayloadBytes: 152_576 }
    ])
  })

  it('counts the codec towards the time limit, and holds up no other topic', async () => {
    const client = createClient()
    const startMs = clock.nowMs
    const stuck = client.push({ contentTopic, data: 60_000 }, { codec: slow, timeoutMs: 100 })
    await client.push({ contentTopic: '/app/1/b/plain', payload })
    expect(clock.nowMs).to.equal(startMs)
    expect(await stuck).to.nested.include({ status: 'failed', 'error.code': 'ERR_TIMEOUT' })
    const silent = createClient(new FakePeers([push3Peer(() => new Promise(() => {}))]))
    await silent.push({ contentTopic, data: 600 }, { codec: slow, timeoutMs: 1_000 })
    expect(clock.nowMs - startMs).to.equal(1_100)

    const leaving = new AbortController()
    const aborted = client.push({ contentTopic, data: 10 }, { codec: slow, signal: leaving.signal })
    leaving.abort('enough')
    expect(await failure(() => aborted)).to.equal('enough')
  })

  it('does not time out as long as the pushes before it get encoded', async () => {
    const client = createClient()
    const results = await Promise.all(
      [20_000, 40_000, 60_000].map((data) => client.push({ contentTopic, data }, { codec: slow }))
    )
    expect(results.map(({ status }) => status)).to.deep.equal(Array(3).fill('published'))
  })

  it('refuses wrong input before any request', async () => {
    const peers = new FakePeers([push3Peer()])
    const client = createClient(peers)
    for (const [fields, codec, words] of [
      [{ data: 'a' }, undefined, 'pass a codec'],
      [{ payload }, text(), 'message.payload must be omitted'],
      [{ data: 'a' }, text, 'codec must be an object, not a function'],
      [{ data: 'a' }, { encode: () => payload }, 'must return { payload }']
    ] as const) {
      const error = await failureOf('ERR_INVALID_ARGUMENT', () =>
        client.push({ contentTopic, ...fields } as never, { codec } as never)
      )
      expect(error.message).to.contain(words)
    }
    for (const length of [152_570, 1_000_000]) {
      await failureOf('ERR_MESSAGE_TOO_LARGE', () =>
        client.push({ contentTopic, data: 'a'.repeat(length) }, { codec: text() })
      )
    }
    expect(peers.requests).to.have.length(0)
  })
})
