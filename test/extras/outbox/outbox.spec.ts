import { expect } from 'chai'
import { createMemoryArchive } from 'waku-light/archive'
import { isWakuLightError, MessageTooLargeError, StorageFullError } from 'waku-light/errors'
import { messageHash, toHex, type WakuMessage } from 'waku-light/message'
import { isFinished, type Outbox, type OutboxComponents, type OutboxEntry } from 'waku-light/outbox'
import { delay } from '../../../src/base/lib/async/deadline.ts'
import type { Locks } from '../../../src/extras/lib/locks.ts'
import { failure, failureOf } from '../../helpers/collect.ts'
import { warningsOf } from '../../helpers/warnings.ts'
import {
  breakable,
  flush,
  type LightPush,
  START,
  statesOf,
  Tab,
  TOPICS,
  text,
  World,
  wrongClock
} from './world.ts'

type Result = Awaited<ReturnType<LightPush['push']>>

describe('createOutbox', () => {
  let world: World
  let open: Outbox[]

  beforeEach(() => {
    world = new World()
    open = []
  })

  afterEach(async () => {
    await Promise.all(open.map((outbox) => outbox.close()))
    await flush()
    expect(world.clock.timers, 'timers').to.equal(0)
    expect(world.isLocked, 'lock').to.equal(false)
    expect(world.openChannels, 'channels').to.equal(0)
  })

  async function create(...args: Parameters<World['open']>): Promise<Outbox> {
    const outbox = await world.open(...args)
    open.push(outbox)
    return outbox
  }

  function entryOf(outbox: Outbox, id: string): OutboxEntry {
    const entry = outbox.get(id)
    expect(entry, id).to.not.equal(undefined)
    return entry as OutboxEntry
  }

  describe('enqueue', () => {
    it('resolves when the entry is saved, and the entry is then published', async () => {
      const outbox = await create()
      const states = statesOf(outbox)
      const entry = await outbox.enqueue(text('one'))
      expect(entry).to.include({ state: 'queued', contentTopic: TOPICS[0], attempts: 0 })
      expect(await world.storage.entry(entry.id)).to.deep.equal(entry)
      await world.clock.pass(1_000)
      const end = entryOf(outbox, entry.id)
      expect(end).to.include({ state: 'published', attempts: 1 })
      expect(toHex(end.sent[0]?.messageHash as Uint8Array)).to.equal(world.departures[0]?.hash)
      expect(states.get(entry.id)).to.deep.equal(['queued', 'sending', 'published'])
      expect(await outbox.message(entry.id)).to.equal(undefined)
    })

    it('sets the timestamp when the message is sent, not before', async () => {
      world.pushes = ['not-sent', 'not-sent', 'rate-limited']
      const outbox = await create()
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(60_000)
      const { sent, attempts } = entryOf(outbox, id)
      expect(attempts).to.equal(4)
      expect(sent).to.have.length(1)
      expect(Number((sent[0]?.timestamp ?? 0n) / 1_000_000n)).to.be.greaterThan(START + 2_000)
    })

    it('returns the existing entry for a known id, and rejects another message under it', async () => {
      const outbox = await create()
      const [one, two] = await Promise.all([
        outbox.enqueue(text('one'), { id: 'a' }),
        outbox.enqueue(text('one'), { id: 'a' })
      ])
      expect(two).to.deep.equal(one)
      await world.clock.pass(1_000)
      expect((await outbox.enqueue(text('one'), { id: 'a' })).state).to.equal('published')
      await failureOf('ERR_INVALID_ARGUMENT', () => outbox.enqueue(text('two'), { id: 'a' }))
      expect(world.departures).to.have.length(1)
    })

    it('sends equal content without an id as separate messages, even in the same millisecond', async () => {
      world.pushMs = 0
      const outbox = await create()
      await Promise.all(TOPICS.map((topic) => outbox.enqueue(text('ok', topic))))
      await Promise.all(TOPICS.map((topic) => outbox.enqueue(text('ok', topic))))
      await world.clock.pass(1_000)
      expect(new Set(world.departures.map(({ hash }) => hash)).size).to.equal(6)
    })

    it('copies the message', async () => {
      const outbox = await create()
      const message = text('one')
      const adding = outbox.enqueue(message)
      message.payload.fill(0)
      await adding
      await world.clock.pass(1_000)
      expect(world.departures.map((departure) => departure.text)).to.deep.equal(['one'])
    })

    it('rejects invalid messages and options, and stores nothing', async () => {
      const outbox = await create()
      const message = text('one')
      const wrong: [string, unknown, object?][] = [
        ['message', null],
        ['message.timestamp', { ...message, timestamp: 1n }],
        ['message.payload', { ...message, payload: 'text' }],
        ['message.contentTopic', { ...message, contentTopic: 'nonsense' }],
        ['id', message, { id: '' }],
        ['pubsubTopic', message, { pubsubTopic: '' }],
        ['confirm', message, { confirm: 'seen' }],
        ['confrim', message, { confrim: 'stored' }],
        ['confirm', { ...message, ephemeral: true }, { confirm: 'stored' }]
      ]
      for (const [parameter, given, options] of wrong) {
        const error = await failureOf('ERR_INVALID_ARGUMENT', () =>
          outbox.enqueue(given as typeof message, options)
        )
        expect(error.parameter).to.equal(parameter)
      }
      await failureOf('ERR_MESSAGE_TOO_LARGE', () =>
        outbox.enqueue({ ...message, payload: new Uint8Array(200_000) })
      )
      expect(await world.storage.entries()).to.deep.equal([])
    })

    it('limits entries and bytes, including entries that are being added', async () => {
      world.pushes = Array.from({ length: 100 }, () => 'not-sent')
      const outbox = await create(new Tab(), { maxEntries: 2 })
      const results = await Promise.allSettled(['1', '2', '3'].map((t) => outbox.enqueue(text(t))))
      expect(results.map(({ status }) => status)).to.deep.equal([
        'fulfilled',
        'fulfilled',
        'rejected'
      ])
      expect(await failureOf('ERR_LIMIT_EXCEEDED', () => outbox.enqueue(text('4')))).to.include({
        limit: 2
      })
      await outbox.close()
      const small = await create(new Tab(), { maxBytes: 200 })
      await failureOf('ERR_LIMIT_EXCEEDED', () =>
        small.enqueue({ ...text('5'), payload: new Uint8Array(150) })
      )
    })

    it('accepts 1,000 unfinished messages by default', async () => {
      const outbox = await create()
      const add = () => outbox.enqueue(text('one'))
      world.pushes = Array.from({ length: 2_000 }, () => 'not-sent')
      await Promise.all(Array.from({ length: 1_000 }, add))
      expect(await failureOf('ERR_LIMIT_EXCEEDED', add)).to.include({ limit: 1_000 })
    })

    it('counts an entry once if a listener enqueues the next one', async () => {
      const outbox = await create(new Tab(), { maxEntries: 2 })
      const { promise, resolve, reject } = Promise.withResolvers<unknown>()
      const end = outbox.onChange(() => {
        end()
        outbox.enqueue(text('two')).then(resolve, reject)
      })
      await outbox.enqueue(text('one'))
      await promise
    })

    it('rejects with the error of the storage, and with the reason of the signal', async () => {
      const { storage, broken } = breakable(world.storage)
      const outbox = await create(new Tab(), {}, { storage })
      broken.add = true
      await failureOf('ERR_STORAGE', () => outbox.enqueue(text('one')))
      const reason = new Error('enough')
      const signal = AbortSignal.abort(reason)
      expect(await failure(() => outbox.enqueue(text('one'), { signal }))).to.equal(reason)
    })
  })

  describe('order', () => {
    it('is kept within a content topic, while different topics do not wait for each other', async () => {
      world.pushes = ['not-sent', 'accepted']
      const outbox = await create()
      for (const [content, topic] of [
        ['a1', TOPICS[0]],
        ['b1', TOPICS[1]],
        ['a2', TOPICS[0]],
        ['b2', TOPICS[1]]
      ] as const) {
        await outbox.enqueue(text(content, topic))
      }
      await world.clock.pass(5_000)
      expect(world.departures.map((departure) => departure.text)).to.deep.equal([
        'b1',
        'b2',
        'a1',
        'a2'
      ])
    })

    it('makes at most four requests at once', async () => {
      const outbox = await create()
      for (let index = 0; index < 20; index++) {
        await outbox.enqueue(text(`${index}`, `/app/1/${index}/proto`))
      }
      await world.clock.pass(5_000)
      expect(world.departures).to.have.length(20)
      expect(world.mostUnderWay).to.equal(4)
    })

    it('continues after a message that every node refuses', async () => {
      world.pushes = ['refused']
      const outbox = await create()
      const bad = await outbox.enqueue(text('bad'))
      const good = await outbox.enqueue(text('good'))
      await world.clock.pass(1_000)
      expect(outbox.get(bad.id)).to.include({
        state: 'failed',
        reason: 'refused',
        statusCode: 420,
        detail: 'validator failed'
      })
      expect(outbox.get(bad.id)?.sent).to.deep.equal([])
      expect(outbox.get(good.id)).to.include({ state: 'published' })
      expect(await outbox.message(bad.id)).to.deep.equal(text('bad'))
    })
  })

  describe('an entry without an answer', () => {
    it('is looked up first, and not sent again if a store node has it', async () => {
      world.pushes = ['answer-lost']
      const outbox = await create()
      const states = statesOf(outbox)
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(60_000)
      expect(states.get(id)).to.deep.equal(['queued', 'sending', 'sending', 'stored'])
      expect(world.pushCount).to.equal(1)
    })

    it('is sent again with identical bytes within 15 s', async () => {
      world.pushes = ['request-lost', 'answer-lost', 'accepted']
      world.lookups = ['missed', 'missed']
      let proofs = 0
      const outbox = await create(new Tab(), { proof: () => Uint8Array.of(++proofs) })
      const { id } = await outbox.enqueue({ ...text('one'), meta: Uint8Array.of(7), version: 1 })
      await world.clock.pass(60_000)
      expect(entryOf(outbox, id)).to.include({ state: 'published', attempts: 3 })
      expect(new Set(world.departures.map(({ bytes }) => bytes)).size).to.equal(1)
      expect(world.departures).to.have.length(2)
      expect(proofs).to.equal(1)
    })

    it('ends as unknown once store nodes have had time to receive it, and do not have it', async () => {
      world.pushes = Array.from({ length: 50 }, () => 'request-lost')
      const outbox = await create()
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(22_000)
      expect(entryOf(outbox, id).state).to.equal('sending')
      expect(world.pushCount).to.be.lessThan(8)
      await world.clock.pass(20_000)
      expect(entryOf(outbox, id)).to.include({ state: 'unknown', reason: 'absent' })
      expect(entryOf(outbox, id).sent).to.have.length(1)
      expect(await outbox.message(id)).to.deep.equal(text('one'))
    })

    it('is sent with a new timestamp if restamp is set, and lists both hashes', async () => {
      world.pushes = Array.from({ length: 5 }, () => 'request-lost')
      const outbox = await create(new Tab(), { restamp: true })
      const { id } = await outbox.enqueue(text('one'))
      const next = await outbox.enqueue(text('two'))
      await world.clock.pass(120_000)
      const { state, sent } = entryOf(outbox, id)
      expect(state).to.equal('published')
      expect(sent).to.have.length(2)
      expect(world.departures.map((departure) => departure.text)).to.deep.equal(['one', 'two'])
      expect(entryOf(outbox, next.id).state).to.equal('published')
    })

    it('stops blocking the next entry once it will not be sent again', async () => {
      world.pushes = Array.from({ length: 5 }, () => 'request-lost')
      world.lookups = failed(40)
      const outbox = await create()
      const { id } = await outbox.enqueue(text('one'))
      const next = await outbox.enqueue(text('two'))
      await world.clock.pass(40_000)
      expect(entryOf(outbox, id).state).to.equal('sending')
      expect(entryOf(outbox, next.id).state).to.equal('published')
    })

    it('waits for an answer of the store until maxAgeMs', async () => {
      world.pushes = Array.from({ length: 20 }, () => 'answer-lost')
      world.lookups = failed(10_000)
      const outbox = await create(new Tab(), { maxAgeMs: 600_000 })
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(590_000)
      expect(entryOf(outbox, id).state).to.equal('sending')
      await world.clock.pass(90_000)
      expect(entryOf(outbox, id)).to.include({ state: 'unknown', reason: 'too-old' })
      expect(entryOf(outbox, id).sent).to.have.length(1)
    })

    it('ends as unconfirmed if there is no store client, and is never sent as a new message', async () => {
      world.pushes = Array.from({ length: 50 }, () => 'answer-lost')
      const outbox = await create(new Tab(), {}, { store: undefined })
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(60_000)
      expect(entryOf(outbox, id)).to.include({ state: 'unknown', reason: 'unconfirmed' })
      expect(new Set(world.departures.map(({ bytes }) => bytes)).size).to.equal(1)
    })
  })

  describe("confirm: 'stored'", () => {
    it('finishes once a store node has the message, even after several denials', async () => {
      world.lookups = ['missed', 'failed', 'missed', 'missed']
      const outbox = await create(new Tab(), { confirm: 'stored' })
      const states = statesOf(outbox)
      const { id } = await outbox.enqueue(text('one'))
      const next = await outbox.enqueue(text('two'))
      await world.clock.pass(60_000)
      expect(states.get(id)).to.deep.equal(['queued', 'sending', 'published', 'stored'])
      expect(entryOf(outbox, next.id).state).to.equal('stored')
      expect(world.pushCount).to.equal(2)
    })

    it('sends the next message once this one is published, not once it is confirmed', async () => {
      for (const restamp of [false, true]) {
        world.departures.length = 0
        const outbox = await create(new Tab(), { confirm: 'stored', restamp })
        const texts = Array.from({ length: 20 }, (_, index) => `${index}`)
        for (const content of texts) {
          await outbox.enqueue(text(content))
        }
        await world.clock.pass(texts.length * world.pushMs + 10)
        expect(world.departures.map((departure) => departure.text)).to.deep.equal(texts)
        await world.clock.pass(5_000)
        expect(outbox.list().map(({ state }) => state)).to.deep.equal(texts.map(() => 'stored'))
        await outbox.close()
        world = new World()
      }
    })

    it('ends as unknown, with a reason, if another store node never gets the message', async () => {
      const outbox = await create(new Tab(), { confirm: 'stored' })
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(500)
      expect(entryOf(outbox, id)).to.include({ state: 'published' })
      expect(isFinished(entryOf(outbox, id))).to.equal(false)
      world.archive.clear()
      await world.clock.pass(60_000)
      expect(entryOf(outbox, id)).to.include({ state: 'unknown', reason: 'absent' })
      expect(isFinished(entryOf(outbox, id))).to.equal(true)
      expect(world.pushCount).to.equal(1)
    })

    it('requires a store client, like restamp', async () => {
      for (const options of [{ confirm: 'stored' }, { restamp: true }] as const) {
        const error = await failureOf('ERR_INVALID_ARGUMENT', () =>
          world.open(new Tab(), options, { store: undefined })
        )
        expect(error.parameter).to.equal(Object.keys(options)[0])
      }
    })
  })

  describe('restamp', () => {
    it('resends a message that another store node lacks five times with growing pauses, and then gives up', async () => {
      const outbox = await create(new Tab(), {
        confirm: 'stored',
        restamp: true,
        clock: wrongClock(world, -45_000)
      })
      const states = statesOf(outbox)
      const { id } = await outbox.enqueue({ ...text('one'), meta: Uint8Array.of(7) })
      await world.clock.pass(2 * 3_600_000)
      const pauses = world.departures
        .slice(1)
        .map(({ atMs }, index) => atMs - (world.departures[index]?.atMs ?? 0))
      expect(pauses).to.have.length(5)
      expect(pauses).to.deep.equal([...pauses].sort((a, b) => a - b))
      expect(new Set(world.departures.map(({ hash }) => hash)).size).to.equal(6)
      expect(entryOf(outbox, id)).to.include({ state: 'unknown', reason: 'absent' })
      expect(states.get(id)?.slice(0, 3)).to.deep.equal(['queued', 'sending', 'published'])
      expect(states.get(id)?.slice(-2)).to.deep.equal(['sending', 'unknown'])
    })

    it('sends a message again if the only node accepted it and did not store it', async () => {
      world.hasOtherStore = false
      const outbox = await create(new Tab(), {
        confirm: 'stored',
        restamp: true,
        clock: wrongClock(world, -45_000)
      })
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(3_600_000)
      expect(entryOf(outbox, id)).to.include({ state: 'unknown', reason: 'absent' })
      expect(entryOf(outbox, id).detail).to.contain('clock')
      expect(world.pushCount).to.equal(6)
    })

    for (const [aheadMs, copies] of [
      [35_000, 1],
      [-35_000, 2]
    ] as const) {
      it(`repeats the old copy after a reload, and stores one message if the clock was ${aheadMs} ms ahead`, async () => {
        const clock = wrongClock(world, aheadMs)
        const options = { confirm: 'stored', restamp: true, clock } as const
        const before = await create(new Tab(), options)
        const { id } = await before.enqueue(text('one'))
        await world.clock.pass(500)
        await before.close()
        if (aheadMs < 0) clock.correct()
        await world.clock.pass(30_000)
        const outbox = await create(new Tab(), options)
        await world.clock.pass(600_000)
        expect(world.departures[1]!.hash).to.equal(world.departures[0]!.hash)
        expect(entryOf(outbox, id).state).to.equal('stored')
        expect([entryOf(outbox, id).sent.length, world.archive.size]).to.deep.equal([copies, 1])
      })
    }

    it('ends as stored if the node that accepted a message says so, and there is no other', async () => {
      world.hasOtherStore = false
      const outbox = await create(new Tab(), { confirm: 'stored' })
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(10_000)
      expect(entryOf(outbox, id).state).to.equal('stored')
    })

    it('sends a message with the right time as soon as the clock is corrected', async () => {
      for (const [skewMs, correctedAfterMs] of [
        [-45_000, 5_000],
        [45_000, 40_000],
        [-45_000, 400_000]
      ] as const) {
        world = new World()
        const clock = wrongClock(world, skewMs)
        const outbox = await create(new Tab(), { confirm: 'stored', restamp: true, clock })
        const { id } = await outbox.enqueue(text('one'))
        await world.clock.pass(correctedAfterMs)
        clock.correct()
        world.pushes = ['not-sent']
        await outbox.retry(id)
        await world.clock.pass(5_000)
        const { state, sent } = entryOf(outbox, id)
        expect(state).to.equal('stored')
        expect(sent.findIndex(({ isStored }) => isStored)).to.equal(sent.length - 1)
        await outbox.close()
      }
    })
  })

  describe('retry', () => {
    it('resends a failed entry, under its id and with its content', async () => {
      world.pushes = ['refused']
      const outbox = await create()
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(1_000)
      expect(entryOf(outbox, id).state).to.equal('failed')
      await outbox.retry(id)
      expect(entryOf(outbox, id)).to.deep.include({ state: 'queued', sent: [] })
      await world.clock.pass(1_000)
      expect(entryOf(outbox, id).state).to.equal('published')
      expect(world.departures.map((departure) => departure.text)).to.deep.equal(['one'])
    })

    it('sends an unknown entry as a new message, unless a store node turns out to have it', async () => {
      for (const isFound of [false, true]) {
        world = new World()
        world.pushes = Array.from({ length: 20 }, () => 'answer-lost')
        const outbox = await create(new Tab(), { maxAgeMs: 20_000 })
        world.lookups = failed(100)
        const { id } = await outbox.enqueue(text('one'))
        await world.clock.pass(60_000)
        expect(entryOf(outbox, id).state).to.equal('unknown')
        world.pushes = []
        world.lookups = []
        const pushCount = world.pushCount
        if (!isFound) {
          world.archive.clear()
        }
        await outbox.retry(id)
        expect(entryOf(outbox, id).state).to.equal('sending')
        await world.clock.pass(1_000)
        expect(entryOf(outbox, id).state).to.equal(isFound ? 'stored' : 'published')
        expect(world.pushCount - pushCount).to.equal(isFound ? 0 : 1)
        await outbox.close()
      }
    })

    it('sends a published entry again after the clock was corrected, also if there is only one node', async () => {
      world.hasOtherStore = false
      const clock = wrongClock(world, -45_000)
      const outbox = await create(new Tab(), { confirm: 'stored', restamp: true, clock })
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(3_600_000)
      clock.correct()
      const states = statesOf(outbox)
      await outbox.retry(id)
      await world.clock.pass(10_000)
      expect(entryOf(outbox, id).state).to.equal('stored')
      expect(new Set(states.get(id))).to.deep.equal(new Set(['published', 'stored']))
    })

    it('works from a tab that does not send, and twice at once', async () => {
      world.pushes = ['refused', 'answer-lost']
      const sending = await create()
      const other = await create()
      const { id } = await other.enqueue(text('one'))
      await world.clock.pass(1_000)
      await Promise.all([other.retry(id), sending.retry(id), other.retry(id)])
      await world.clock.pass(10_000)
      expect(entryOf(other, id).state).to.equal('stored')
      expect(entryOf(sending, id)).to.deep.equal(entryOf(other, id))
      expect(world.departures).to.have.length(1)
    })

    it('changes nothing for a delivered entry, and rejects an unknown id', async () => {
      const outbox = await create()
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(1_000)
      const entry = entryOf(outbox, id)
      await outbox.retry(id)
      expect(entryOf(outbox, id)).to.deep.equal(entry)
      await failureOf('ERR_INVALID_ARGUMENT', () => outbox.retry('x'))
    })
  })

  describe('with an archive', () => {
    it('archives each message as it was sent, before its content leaves the outbox', async () => {
      const archive = createMemoryArchive()
      const outbox = await create(new Tab(), { proof: () => Uint8Array.of(9) }, { archive })
      const message = { ...text('one'), meta: Uint8Array.of(7), version: 1 }
      const { id } = await outbox.enqueue(message)
      await world.clock.pass(1_000)
      const sent = entryOf(outbox, id).sent[0]
      const [stored] = await archive.get([sent?.messageHash as Uint8Array])
      expect(stored).to.deep.equal({
        ...message,
        rateLimitProof: Uint8Array.of(9),
        messageHash: sent?.messageHash,
        pubsubTopic: sent?.pubsubTopic,
        timestamp: sent?.timestamp
      })
      expect(messageHash(stored?.pubsubTopic as string, stored as WakuMessage)).to.deep.equal(
        sent?.messageHash
      )
      expect(await outbox.message(id)).to.equal(undefined)
    })

    it('marks a stored message as confirmed, because the outbox eventually removes its entry', async () => {
      const archive = createMemoryArchive()
      const outbox = await create(new Tab(), { confirm: 'stored' }, { archive })
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(10_000)
      const [stored] = await archive.get([entryOf(outbox, id).sent[0]?.messageHash as Uint8Array])
      expect(stored?.isConfirmed).to.equal(true)
    })

    it('keeps the content and tries again while the archive fails, and does not hold up others', async () => {
      const archive = createMemoryArchive()
      let isBroken = true
      const putMany: typeof archive.putMany = async (messages) => {
        if (isBroken) {
          throw new StorageFullError()
        }
        return await archive.putMany(messages)
      }
      const outbox = await create(new Tab(), {}, { archive: { putMany } })
      const { id } = await outbox.enqueue(text('one'))
      const next = await outbox.enqueue(text('two'))
      await world.clock.pass(10_000)
      expect(entryOf(outbox, id).state).to.equal('published')
      expect(entryOf(outbox, next.id).state).to.equal('published')
      expect(isFinished(entryOf(outbox, id))).to.equal(false)
      expect(await outbox.message(id)).to.deep.equal(text('one'))
      isBroken = false
      await world.clock.pass(60_000)
      expect(isFinished(entryOf(outbox, id))).to.equal(true)
      expect(await outbox.message(id)).to.equal(undefined)
      expect(await archive.count()).to.equal(2)
      expect(world.pushCount).to.equal(2)
    })
  })

  it('says why a message can never be sent', async () => {
    const push = async () => {
      throw new MessageTooLargeError(2, 1)
    }
    const message = async () => undefined
    for (const [reason, components] of [
      ['invalid', { lightPush: { push } }],
      ['lost', { storage: { ...world.storage, message } }]
    ] as const) {
      const outbox = await create(new Tab(), {}, components)
      const { id } = await outbox.enqueue(text(reason))
      await world.clock.pass(1_000)
      expect(entryOf(outbox, id)).to.include({ state: 'failed', reason })
      await outbox.close()
    }
  })

  it('asks for a new proof if a node refuses the first one, and keeps the message hash', async () => {
    const hashes = new Set<string>()
    const lightPush: LightPush = {
      push: async (message, { proof } = {}) => {
        const topic = '/waku/2/rs/1/0'
        const first = await proof?.(message as WakuMessage, topic)
        const second = await proof?.(message as WakuMessage, topic)
        expect([first, second]).to.deep.equal([Uint8Array.of(1), Uint8Array.of(2)])
        hashes.add(toHex(messageHash(topic, message as WakuMessage)))
        return { status: 'published', attempts: [] }
      }
    }
    let proofs = 0
    const outbox = await create(new Tab(), { proof: () => Uint8Array.of(++proofs) }, { lightPush })
    const { id } = await outbox.enqueue(text('one'))
    await world.clock.pass(1_000)
    const { sent } = entryOf(outbox, id)
    expect(sent.map(({ proof }) => proof)).to.deep.equal([Uint8Array.of(2)])
    expect([...hashes]).to.deep.equal([toHex(sent[0]?.messageHash as Uint8Array)])
  })

  it('counts a message as published if a node refuses it as already seen after a lost answer', async () => {
    const pushes = [
      { status: 'unknown', reason: 'no-answer' },
      { status: 'failed', reason: 'refused', statusCode: 420, statusDesc: 'already-seen' }
    ] as const
    let count = 0
    const lightPush: LightPush = {
      push: async (message, { proof } = {}) => {
        await proof?.(message as WakuMessage, '/waku/2/rs/1/0')
        const outcome = pushes[count++] as (typeof pushes)[number]
        const times = { startedAtMs: 0, durationMs: 0 }
        const attempt = { ...outcome, ...times, peerId: 'node', retryHelps: false }
        return { status: outcome.status, attempts: [attempt] }
      }
    }
    const outbox = await create(new Tab(), {}, { lightPush })
    const { id } = await outbox.enqueue(text('one'))
    await world.clock.pass(5_000)
    expect(entryOf(outbox, id).state).to.equal('published')
    expect(count).to.equal(2)
  })

  it('rejects unknown options', async () => {
    const options = { confrim: 'stored' } as never
    const error = await failureOf('ERR_INVALID_ARGUMENT', () => world.open(new Tab(), options))
    expect(error.parameter).to.equal('confrim')
  })

  describe('retries', () => {
    it('back off exponentially, with jitter, up to a minute', async () => {
      world.pushes = Array.from({ length: 200 }, () => 'not-sent')
      const times: number[] = []
      const { push } = world.components().lightPush
      world.random = () => (times.length % 2 === 0 ? 0 : 1)
      const outbox = await create(
        new Tab(),
        {},
        {
          lightPush: {
            push: (message, options) => {
              times.push(world.clock.nowMs)
              return push(message, options)
            }
          }
        }
      )
      await outbox.enqueue(text('one'))
      await world.clock.pass(300_000)
      const pauses = times.slice(1).map((time, index) => time - (times[index] ?? 0) - world.pushMs)
      expect(pauses.slice(0, 9)).to.deep.equal([
        1_000, 1_000, 4_000, 4_000, 16_000, 16_000, 60_000, 30_000, 60_000
      ])
    })

    it('start immediately on retryNow, also from another tab', async () => {
      world.pushes = Array.from({ length: 12 }, () => 'not-sent')
      const outbox = await create()
      const other = await create()
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(50_000)
      for (let tries = world.pushCount; tries < 13; tries++) {
        const waiting = tries % 2 === 0 ? outbox : other
        waiting.retryNow()
        await world.clock.pass(100)
      }
      expect(entryOf(outbox, id).state).to.equal('published')
    })

    it('start immediately if retryNow was called during the previous attempt', async () => {
      world.pushes = ['not-sent']
      const outbox = await create()
      const { id } = await outbox.enqueue(text('one'))
      await flush()
      expect(world.pushesUnderWay).to.equal(1)
      outbox.retryNow()
      await world.clock.pass(150)
      expect(entryOf(outbox, id).state).to.equal('published')
    })

    it('start immediately when the node becomes ready, until the outbox is closed', async () => {
      const listeners = new Set<(state: { readonly status: string }) => void>()
      const node = {
        onStateChange: (listener: (state: { readonly status: string }) => void) => {
          listeners.add(listener)
          return () => listeners.delete(listener)
        }
      }
      const tell = (status: string): void => {
        for (const listener of listeners) {
          listener({ status })
        }
      }
      world.pushes = Array.from({ length: 12 }, () => 'not-sent')
      const outbox = await create(
        new Tab(),
        {},
        { node: node as unknown as OutboxComponents['node'] }
      )
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(50_000)
      for (let tries = world.pushCount; tries < 13; tries++) {
        tell('connecting')
        await world.clock.pass(100)
        expect(world.pushCount).to.equal(tries)
        tell('ready')
        await world.clock.pass(100)
      }
      expect(entryOf(outbox, id).state).to.equal('published')
      await outbox.close()
      expect(listeners.size).to.equal(0)
    })

    it('stop after a day [slow]', async () => {
      world.pushes = Array.from({ length: 5_000 }, () => 'not-sent')
      const outbox = await create()
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(24 * 3_600_000)
      expect(entryOf(outbox, id)).to.include({ state: 'queued' })
      await world.clock.pass(100_000)
      expect(entryOf(outbox, id)).to.include({ state: 'failed', reason: 'too-old' })
      expect(entryOf(outbox, id).sent).to.deep.equal([])
    })

    it('send nothing while the message cannot be saved first', async () => {
      const { storage, broken } = breakable(world.storage)
      const outbox = await create(new Tab(), {}, { storage })
      broken.put = true
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(30_000)
      expect(world.pushCount).to.be.greaterThan(0)
      expect(world.departures).to.deep.equal([])
      broken.put = false
      await world.clock.pass(120_000)
      expect(entryOf(outbox, id).state).to.equal('published')
      expect(world.departures).to.have.length(1)
    })
  })

  describe('a push that ends before its message is saved', () => {
    it('keeps the hash of the message, because the outbox waits for the write', async () => {
      const components = {
        lightPush: {
          push: async (message, { proof } = {}) => {
            Promise.resolve(proof?.(message as WakuMessage, '/waku/2/rs/1/0')).catch(() => {})
            return { status: 'unknown', attempts: [] }
          }
        } satisfies LightPush
      }
      const storage = {
        ...world.storage,
        put: async (...args: Parameters<typeof world.storage.put>) => {
          const written = world.storage.put(...args)
          await world.clock.sleep(10)
          await written
        }
      }
      const outbox = await create(new Tab(), {}, { ...components, storage })
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(100)
      expect(entryOf(outbox, id)).to.deep.include({ state: 'sending', attempts: 1, revision: 2 })
      expect(entryOf(outbox, id).sent).to.have.length(1)
    })

    it('gets no proof afterwards', async () => {
      let late: () => unknown = () => undefined
      const components = {
        lightPush: {
          push: async (message, { proof } = {}) => {
            late = () => proof?.(message as WakuMessage, '/waku/2/rs/1/0')
            return { status: 'failed', attempts: [] }
          }
        } satisfies LightPush
      }
      const outbox = await create(new Tab(), {}, components)
      const { id } = await outbox.enqueue(text('one'))
      await flush()
      await failureOf('ERR_STORAGE', late)
      expect(entryOf(outbox, id)).to.deep.include({ state: 'queued', sent: [] })
    })
  })

  describe('another tab', () => {
    it('passes its entries to the tab that sends, and sees their states', async () => {
      const sending = await create()
      const other = await create()
      const states = statesOf(other)
      const { id } = await other.enqueue(text('one'))
      await world.clock.pass(1_000)
      expect(entryOf(other, id).state).to.equal('published')
      expect(entryOf(sending, id).state).to.equal('published')
      expect(states.get(id)?.at(-1)).to.equal('published')
      expect(world.departures).to.have.length(1)
    })

    it('adds entries and reports changes without ever getting the lock, and other tabs send its remaining entries', async () => {
      const locks: Locks = {
        request: (_name, { signal }) => delay(Infinity, signal) as Promise<never>
      }
      const waiting = await create(new Tab(), { platform: { locks } })
      const states = statesOf(waiting)
      const one = await waiting.enqueue(text('one'))
      await world.clock.pass(10_000)
      expect(entryOf(waiting, one.id).state).to.equal('queued')
      await create()
      await world.clock.pass(1_000)
      expect(states.get(one.id)).to.deep.equal(['queued', 'sending', 'published'])
      const two = await waiting.enqueue(text('two'))
      await waiting.close()
      await world.clock.pass(1_000)
      expect((await world.storage.entry(two.id))?.state).to.equal('published')
    })

    it('takes over when the tab that sends is closed', async () => {
      const sending = await create()
      const other = await create()
      await sending.enqueue(text('one'), { id: 'one' })
      await sending.close()
      await world.clock.pass(60_000)
      await other.enqueue(text('two'), { id: 'two' })
      await world.clock.pass(60_000)
      expect(other.list().map(({ id, state }) => [id, state])).to.deep.equal([
        ['one', 'published'],
        ['two', 'published']
      ])
      expect(new Set(world.departures.map(({ hash }) => hash)).size).to.equal(2)
    })

    it('looks up an entry that was being sent during a crash', async () => {
      const tab = new Tab()
      world.pushMs = 5_000
      const crashed = await world.open(tab)
      const { id } = await crashed.enqueue(text('one'))
      await world.clock.pass(1_000)
      expect(entryOf(crashed, id).state).to.equal('sending')
      tab.crash()
      const outbox = await create()
      await world.clock.pass(60_000)
      expect(world.lookupCount).to.be.greaterThan(0)
      expect(isFinished(entryOf(outbox, id))).to.equal(true)
      expect(new Set(world.departures.map(({ bytes }) => bytes)).size).to.equal(1)
      crashed.close().catch(() => {}) // It would go on listening to the page.
      await world.clock.pass(60_000)
    })
  })

  describe('a stolen lock', () => {
    it('does not disturb the next session if the storage was still being read', async () => {
      const { promise: reading, resolve: readOn } = Promise.withResolvers<void>()
      let reads = 0
      const storage = {
        ...world.storage,
        entries: async () => {
          reads++
          if (reads === 2) {
            await reading // Delays the first session.
          }
          return await world.storage.entries()
        }
      }
      let requests = 0
      const locks: Locks = {
        request: async (_name, _options, callback) => {
          requests++
          if (requests === 1) {
            callback({}).catch(() => {})
            throw new Error('stolen')
          }
          return await callback({})
        }
      }
      const outbox = await create(new Tab(), { platform: { locks } }, { storage })
      await world.clock.pass(60_000)
      expect([requests, reads]).to.deep.equal([2, 3])
      readOn()
      await flush()
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(1_000)
      expect(entryOf(outbox, id).state).to.equal('published')
    })
  })

  describe('finished entries', () => {
    it('are removed, oldest first, when the content of failed ones exceeds maxBytes', async () => {
      world.pushes = ['refused', 'refused', 'accepted', 'refused']
      const large = { ...text(''), payload: new Uint8Array(400) }
      const outbox = await create(new Tab(), { maxBytes: 1_000 })
      const warnings = await warningsOf(async () => {
        for (let index = 0; index < 4; index++) {
          await outbox.enqueue(large, { id: `${index}` })
          await world.clock.pass(200)
        }
      })
      expect(warnings.join()).to.include('is dropping undelivered entries')
      expect(outbox.list().map(({ id }) => id)).to.deep.equal(['1', '2', '3'])
      expect(await outbox.message('1')).to.deep.equal(large)
    })

    it('free their ids when they are removed', async () => {
      const outbox = await create(new Tab(), { maxFinished: 1 })
      for (const id of ['one', 'two', 'one']) {
        await outbox.enqueue(text('again'), { id })
        await world.clock.pass(200)
        expect(entryOf(outbox, id).state).to.equal('published')
      }
      expect(world.departures).to.have.length(3)
    })

    it('are removed, oldest first, beyond maxFinished', async () => {
      const outbox = await create(new Tab(), { maxFinished: 3 })
      const other = await create()
      for (let index = 0; index < 10; index++) {
        await outbox.enqueue(text(`${index}`), { id: `${index}` })
        await world.clock.pass(200)
      }
      expect(outbox.list().map(({ id }) => id)).to.deep.equal(['7', '8', '9'])
      expect(other.list().map(({ id }) => id)).to.deep.equal(['7', '8', '9'])
      expect(await world.storage.entries()).to.have.length(3)
    })
  })

  describe('close', () => {
    it('stops everything, can be called again, and makes later calls reject', async () => {
      world.pushMs = 60_000
      const outbox = await world.open()
      await outbox.enqueue(text('one'))
      await world.clock.pass(1_000)
      const changes: unknown[] = []
      outbox.onChange((change) => changes.push(change))
      await Promise.all([outbox.close(), outbox.close()])
      await outbox.close()
      await failureOf('ERR_CLOSED', () => outbox.enqueue(text('two')))
      await failureOf('ERR_CLOSED', () => outbox.message('x'))
      outbox.retryNow()
      await world.clock.pass(600_000)
      expect(changes.length).to.be.lessThan(2)
      expect(world.departures).to.deep.equal([])
    })

    it('does not lose the result of a push while the storage fails', async () => {
      const { storage, broken } = breakable(world.storage)
      const { lightPush } = world.components()
      const outbox = await create(
        new Tab(),
        {},
        {
          storage,
          lightPush: {
            push: async (message, options) => {
              const result = await lightPush.push(message, options)
              broken.put = true
              return result
            }
          }
        }
      )
      const { id } = await outbox.enqueue(text('one'))
      await world.clock.pass(30_000)
      expect(entryOf(outbox, id).state).to.equal('sending')
      broken.put = false
      await world.clock.pass(60_000)
      expect(entryOf(outbox, id).state).to.equal('published')
      expect(world.pushCount).to.equal(1)
    })

    it('waits until the result of a pending push is saved', async () => {
      const components = {
        lightPush: {
          push: async (message, { proof, signal } = {}) => {
            await proof?.(message as WakuMessage, '/waku/2/rs/1/0')
            await failure(() => delay(Infinity, signal))
            await flush(20)
            return { status: 'published', attempts: [] }
          }
        } satisfies LightPush
      }
      const outbox = await world.open(new Tab(), {}, components)
      await outbox.enqueue(text('one'))
      await flush()
      await outbox.close()
      expect((await world.storage.entries()).map(({ state }) => state)).to.deep.equal(['published'])
    })

    it('waits at most three seconds for a push that ignores its signal', async () => {
      const { promise, resolve } = Promise.withResolvers<Result>()
      const components = { lightPush: { push: () => promise } }
      const outbox = await world.open(new Tab(), {}, components)
      await outbox.enqueue(text('one'))
      await flush()
      const closing = outbox.close()
      await world.clock.pass(3_000)
      await closing
      const next = await create()
      await world.clock.pass(1_000)
      expect(next.list().map(({ state }) => state)).to.deep.equal(['published'])
      // The late result must not overwrite the newer state.
      resolve({ status: 'failed', attempts: [] })
      await flush()
      expect(await world.storage.entries()).to.deep.equal(next.list())
    })

    it('rejects a pending enqueue', async () => {
      const storage = { ...world.storage, add: () => new Promise<never>(() => {}) }
      const outbox = await create(new Tab(), {}, { storage })
      const adding = failure(() => outbox.enqueue(text('one')))
      await outbox.close()
      expect(isWakuLightError(await adding)).to.equal(true)
    })
  })

  it('calls every listener once per change, even if one throws [RE-6]', async () => {
    const outbox = await create()
    const seen: string[] = []
    outbox.onChange(() => {
      throw new Error('a listener that throws')
    })
    const end = outbox.onChange(({ entry, previousState }) =>
      seen.push(`${previousState} ${entry.state}`)
    )
    await outbox.enqueue(text('one'))
    await world.clock.pass(1_000)
    end()
    await outbox.enqueue(text('two'))
    await world.clock.pass(1_000)
    expect(seen).to.deep.equal(['undefined queued', 'queued sending', 'sending published'])
  })
})

function failed(length: number): 'failed'[] {
  return Array.from({ length }, () => 'failed')
}
