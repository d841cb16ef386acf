import { expect } from 'chai'
import { type Codec, follow, json } from 'waku-light'
import { encrypted } from 'waku-light/encryption'
import { fromMilliseconds } from 'waku-light/internal'
import { useFakeClock } from '../../helpers/fake-clock.ts'
import { CONTENT_TOPIC, PUBSUB_TOPIC } from '../../helpers/store-peers.ts'
import { CRITERIA, put } from '../follow/feed.ts'
import { Room, range } from './room.ts'

const MINUTE = 60_000

describe('an asynchronous check that rejects', () => {
  const clock = useFakeClock({ startMs: 1_700_000_000_000 })
  let room: Room
  /** The values that the check has got. */
  let checked: unknown[]
  let decide: (value: unknown) => boolean | Promise<boolean>

  beforeEach(() => {
    room = new Room(clock, undefined, 0)
    checked = []
    decide = () => true
  })

  const check = async (value: unknown) => {
    checked.push(value)
    return await decide(value)
  }
  const validate = async (value: unknown) =>
    (await check(value)) ? { value: value as number } : { issues: [{ message: 'banned' }] }
  const predicate = json<number>(check)
  const schema = json<number>({ '~standard': { version: 1, vendor: 'app', validate } })
  const fail = (reason: unknown = new TypeError('fetch failed')) => Promise.reject(reason)

  /** Each starts to read from the newest page, and returns a function that tells what it has. */
  const READERS = {
    async 'a feed'(codec: Codec<number>) {
      const feed = room.open({ codec })
      feed.watch()
      await clock.pass(1_000)
      return feed.shown
    },
    async follow(codec: Codec<number>) {
      const seen: number[] = []
      const messages = follow(room.store, CRITERIA, { codec, after: new Date(0) })
      const read = async () => {
        for await (const { data } of messages) seen.push(data)
      }
      read().catch(() => {})
      await clock.pass(1_000)
      return () => seen.toSorted((a, b) => a - b)
    }
  }
  afterEach(() => room.closing.abort())

  for (const [name, read] of Object.entries(READERS)) {
    describe(`in ${name}`, () => {
      for (const [kind, codec, reason] of [
        ['a function', predicate, undefined],
        ['a schema', schema, undefined],
        ['a function that rejects with a string', predicate, 'down'],
        ['a function that rejects with a frozen error', predicate, Object.freeze(new Error('down'))]
      ] as const) {
        it(`hides old and new posts only until the next review, with ${kind}`, async () => {
          room.fill(0, 3, { gapMs: MINUTE })
          decide = (value) => (value === 1 || value === 3 ? fail(reason) : true)
          const shown = await read(codec)
          room.fill(3, 5)
          await clock.pass(10_000)
          expect(shown()).to.deep.equal([0, 2, 4])
          decide = () => true
          const { contentBytes } = room.link
          await clock.pass(MINUTE)
          expect([shown(), room.link.contentBytes]).to.deep.equal([range(0, 5), contentBytes])
          await clock.pass(10 * MINUTE)
          expect([shown(), checked.length]).to.deep.equal([range(0, 5), 7])
        })
      }

      it('is tried three more times, unlike a check that says no', async () => {
        room.fill(0, 3)
        decide = (value) => (value === 0 ? fail() : value === 2)
        const shown = await read(predicate)
        await clock.pass(30 * MINUTE)
        expect([shown(), checked.toSorted()]).to.deep.equal([[2], [0, 0, 0, 0, 1, 2]])
      })

      it('is retried behind encryption, unlike a wrong key and malformed data', async () => {
        const key = new Uint8Array(32).fill(1)
        const codec = encrypted(predicate, { key })
        const malformed = { ...predicate, encode: () => ({ payload: Uint8Array.of(123) }) }
        const writers = [
          codec,
          encrypted(predicate, { key: key.map(() => 2) }),
          encrypted(malformed, { key })
        ]
        for (const writer of writers) {
          const timestamp = fromMilliseconds(clock.nowMs)
          const content = await writer.encode(7, {
            contentTopic: CONTENT_TOPIC,
            writtenAt: timestamp
          })
          room.archive.add(
            { ...content, contentTopic: CONTENT_TOPIC, timestamp } as never,
            PUBSUB_TOPIC
          )
        }
        // The real cipher needs real time.
        const results: Promise<unknown>[] = []
        const decode: typeof codec.decode = (message) => {
          const result = Promise.resolve(codec.decode(message))
          results.push(result)
          return result
        }
        const settle = async (ms: number) => {
          for (let count = 0; count < 5; count++) {
            await clock.pass(ms / 5)
            await Promise.allSettled(results)
          }
        }
        decide = () => fail()
        const shown = await read({ ...codec, decode })
        await settle(5_000)
        decide = () => true
        await settle(10 * MINUTE)
        expect([shown(), results.length]).to.deep.equal([[7], 4])
      })

      it('holds up no other post while it is tried again', async () => {
        room.fill(0, 1)
        decide = () => fail()
        const shown = await read(predicate)
        decide = (value) => (value === 0 ? clock.sleep(10 * MINUTE).then(() => fail()) : true)
        await clock.pass(2 * MINUTE)
        put(room.archive, clock.nowMs, 2)
        await clock.pass(10_000)
        put(room.archive, clock.nowMs - MINUTE, 1) // Only a review finds it.
        await clock.pass(2 * MINUTE)
        expect([shown(), checked]).to.deep.equal([
          [1, 2],
          [0, 0, 2, 1]
        ])
      })

      it('is not retried for more than 10 MB of messages', async () => {
        const shown = await read(predicate)
        decide = () => fail()
        for (const value of range(0, 110)) {
          put(room.archive, clock.nowMs, value, 99_000)
          await clock.pass(100)
        }
        await clock.pass(5_000)
        decide = () => true
        await clock.pass(10 * MINUTE)
        expect(shown()).to.deep.equal(range(0, 100))
      })
    })
  }

  it("sets a feed's error only while the list is empty", async () => {
    room.fill(0, 1)
    decide = (value) => (value === 0 ? fail() : true)
    const { watch, getState, states } = room.open({ codec: predicate })
    watch()
    await clock.pass(1_000)
    expect(getState().error?.message).to.equal('fetch failed')
    room.fill(1, 2)
    await clock.pass(30 * MINUTE)
    expect([getState().error, states.length]).to.deep.equal([undefined, 3])
  })

  it('does not make a feed show a post that was removed meanwhile', async () => {
    room.fill(0, 2, { gapMs: MINUTE })
    decide = (value) => (value === 0 ? fail() : true)
    const { watch, states } = room.open({ codec: predicate })
    watch()
    await clock.pass(1_000)
    decide = () => true
    room.archive.keep(1)
    await clock.pass(10 * MINUTE)
    expect(states.map(({ messages }) => messages.length)).to.deep.equal([0, 1])
  })

  it("doesn't use up its tries if a feed is left and reopened", async () => {
    room.fill(0, 1)
    decide = () => fail()
    const { watch, shown } = room.open({ codec: predicate })
    for (let count = 0; count < 5; count++) {
      const leave = watch()
      await clock.pass(3_000)
      leave()
      await clock.pass(1_000)
    }
    decide = () => true
    watch()
    await clock.pass(2 * MINUTE)
    expect(shown()).to.deep.equal([0])
  })

  it('counts as undecodable once in follow', async () => {
    room.fill(0, 1)
    decide = () => fail()
    const counts: number[] = []
    const messages = follow(room.store, CRITERIA, {
      codec: predicate,
      after: new Date(0),
      onProgress: ({ type, detail }) =>
        type === 'codec:undecodable' && counts.push(detail.undecodable)
    })
    messages.next().catch(() => {})
    await clock.pass(30 * MINUTE)
    expect([counts, checked.length]).to.deep.equal([[1], 4])
  })
})
