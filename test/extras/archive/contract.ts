import { expect } from 'chai'
import type { Archive, ArchiveCriteria, Coverage } from 'waku-light/archive'
import { ClosedError } from 'waku-light/errors'
import type { StoredMessage } from 'waku-light/store'
import { collect, failure, failureOf, hashesOf } from '../../helpers/collect.ts'
import { isLong } from '../../helpers/property.ts'
import { callAndWipe } from '../../helpers/wipe.ts'
import { history, stored, textsOf } from './messages.ts'

/** Tests that every implementation of an archive must pass. */
export function archiveContract(name: string, create: () => Promise<Archive>): void {
  describe(`${name} as an archive`, () => {
    let archive: Archive

    beforeEach(async () => {
      archive = await create()
    })

    afterEach(async () => {
      await archive.close()
    })

    const walk = async (criteria?: ArchiveCriteria): Promise<string[]> =>
      textsOf(await collect(archive.walk(criteria)))

    describe('putMany', () => {
      it('stores all fields, and returns the new messages in the given order', async () => {
        const bytes = (text: string): Uint8Array<ArrayBuffer> => new TextEncoder().encode(text)
        const fields = { version: 1, meta: bytes('meta'), rateLimitProof: bytes('proof') }
        const full = { ...stored(5n, 'full', fields), isLate: true }
        const [first, second] = [stored(7n, 'b'), stored(6n, 'a')]
        expect(await archive.putMany([first, full])).to.deep.equal([first, full])
        expect(await archive.putMany([second, first, second])).to.deep.equal([second])
        expect(await collect(archive.walk())).to.deep.equal([full, second, first])
        expect(await archive.count()).to.equal(3)
      })

      it('accepts no messages, and more than a thousand [long]', async () => {
        expect(await archive.putMany([])).to.deep.equal([])
        const many = history(isLong ? 2_500 : 1_100)
        expect(await archive.putMany(many)).to.have.length(many.length)
        expect(await archive.putMany(many)).to.deep.equal([])
        expect(await collect(archive.walk())).to.deep.equal(many)
      })

      it('adds only the messages that are not stored yet', async () => {
        const many = history(100)
        await archive.putMany(many.filter((_, index) => index % 7 === 0))
        const fresh = await archive.putMany(many)
        expect(fresh).to.deep.equal(many.filter((_, index) => index % 7 !== 0))
        expect(await collect(archive.walk())).to.deep.equal(many)
      })

      it('returns a message only to the first of several concurrent calls', async () => {
        const many = history(60)
        const calls = [many.slice(0, 40), many.slice(20), many.slice(10, 50)]
        const results = await Promise.all(calls.map((part) => archive.putMany(part)))
        expect(results.map(({ length }) => length)).to.deep.equal([40, 20, 0])
        const singles = history(200, 1_800_000_000n)
        const added = await Promise.all(singles.map((message) => archive.putMany([message])))
        expect(added.flat()).to.deep.equal(singles)
        expect(await archive.count()).to.equal(260)
      })

      it('copies messages, so that later changes have no effect and received frames can be freed', async () => {
        const frame = new Uint8Array(100_000)
        const message = stored(1n, '', { payload: frame.subarray(10, 13) })
        await archive.putMany([message])
        frame.fill(9)
        const [kept] = await archive.get([message.messageHash])
        expect([...(kept?.payload ?? [])]).to.deep.equal([0, 0, 0])
        expect(kept?.payload.buffer.byteLength).to.equal(3)
      })

      it('skips ephemeral messages', async () => {
        const messages = [stored(1n, 'a', { ephemeral: true }), stored(2n, 'b')]
        expect(textsOf(await archive.putMany(messages))).to.deep.equal(['b'])
        expect(await walk()).to.deep.equal(['b'])
      })

      it('rejects invalid messages, and stores nothing of that call', async () => {
        const good = stored(1n, 'a')
        const bad: unknown[] = [
          undefined,
          { ...good, messageHash: new Uint8Array(31) },
          { ...good, payload: 'text' },
          { ...good, pubsubTopic: undefined },
          { ...good, contentTopic: 5 },
          { ...good, timestamp: 2n ** 63n },
          { ...good, timestamp: 5 },
          { ...good, meta: [] }
        ]
        for (const one of bad) {
          const messages = [good, one] as StoredMessage[]
          await failureOf('ERR_INVALID_ARGUMENT', () => archive.putMany(messages))
        }
        await failureOf('ERR_INVALID_ARGUMENT', () =>
          archive.putMany([good], { marks: { a: () => {} } })
        )
        await failureOf('ERR_INVALID_ARGUMENT', () =>
          archive.putMany(undefined as unknown as StoredMessage[])
        )
        expect(await archive.count()).to.equal(0)
      })
    })

    describe('has and get', () => {
      it('answer in the order of the hashes, also for repeated ones', async () => {
        const many = history(50)
        await archive.putMany(many)
        const [a, b] = [many[3] as StoredMessage, many[40] as StoredMessage]
        const absent = new Uint8Array(32).fill(7)
        const asked = [b.messageHash, absent, a.messageHash, b.messageHash]
        expect(await archive.has(asked)).to.deep.equal([true, false, true, true])
        expect(await archive.get(asked)).to.deep.equal([b, undefined, a, b])
        expect(await archive.has([])).to.deep.equal([])
        expect(await archive.get([])).to.deep.equal([])
      })

      it('reject invalid hashes', async () => {
        await failureOf('ERR_INVALID_ARGUMENT', () => archive.has([new Uint8Array(31)]))
        await failureOf('ERR_INVALID_ARGUMENT', () => archive.get(['a' as unknown as Uint8Array]))
      })
    })

    describe('walk', () => {
      it('returns messages by timestamp, then by hash, in both directions', async () => {
        const same = Array.from({ length: 30 }, (_, index) => stored(5n, `same ${index}`))
        const edges = [-(2n ** 63n), -1n, 2n ** 63n - 1n].map((time) => stored(time, `${time}`))
        const untimed = stored(undefined, 'no time')
        await archive.putMany([...same, ...edges, untimed])
        const [oldest, negative, newest] = edges.map(({ messageHash }) =>
          hashesOf([{ messageHash }])
        )
        const expected = [
          ...(oldest ?? []),
          ...(negative ?? []),
          ...hashesOf([untimed]),
          ...hashesOf(same).sort(),
          ...(newest ?? [])
        ]
        expect(hashesOf(await collect(archive.walk()))).to.deep.equal(expected)
        expect(hashesOf(await collect(archive.walk({ direction: 'backward' })))).to.deep.equal(
          expected.reverse()
        )
      })

      it('filters by time, content topic and pubsub topic', async () => {
        await archive.putMany([
          stored(1n, 'a'),
          stored(2n, 'b', { contentTopic: '/app/1/b/proto' }),
          stored(3n, 'c', { pubsubTopic: '/waku/2/rs/66/2' }),
          stored(4n, 'd', { contentTopic: '/app/1/d/proto' }),
          stored(1_000_000n, 'e')
        ])
        expect(await walk({ timeStart: 2n, timeEnd: 4n })).to.deep.equal(['b', 'c'])
        expect(await walk({ timeStart: 2n, timeEnd: 2n })).to.deep.equal([])
        expect(await walk({ timeStart: new Date(1) })).to.deep.equal(['e'])
        expect(await walk({ contentTopics: ['/app/1/b/proto', '/app/1/d/proto'] })).to.deep.equal([
          'b',
          'd'
        ])
        expect(await walk({ pubsubTopic: '/waku/2/rs/66/2' })).to.deep.equal(['c'])
        expect(await walk({ contentTopics: ['/app/1/none/proto'] })).to.deep.equal([])
        expect(await walk({ contentTopics: [] })).to.deep.equal([])
      })

      it('returns each message once while others are added and removed', async () => {
        const many = history(400)
        await archive.putMany(many)
        for (const direction of ['forward', 'backward'] as const) {
          const seen: string[] = []
          for await (const message of archive.walk({ direction })) {
            seen.push(...hashesOf([message]))
            if (seen.length === 130) {
              await archive.putMany(history(50, 1_700_000_100n))
              await archive.putMany(history(40, 1_600_000_000n))
              await archive.prune({ before: 1_700_000_030_500_000_000n })
            }
          }
          expect(new Set(seen).size).to.equal(seen.length)
          const kept = hashesOf(many.slice(31))
          expect(kept.filter((hash) => !seen.includes(hash))).to.deep.equal([])
        }
      })

      it('can be stopped early', async () => {
        await archive.putMany(history(100))
        const seen: StoredMessage[] = []
        for await (const message of archive.walk({ direction: 'backward' })) {
          seen.push(message)
          if (seen.length === 3) break
        }
        expect(textsOf(seen)).to.deep.equal(['m99', 'm98', 'm97'])
        expect(await archive.count()).to.equal(100)
      })

      it('throws for invalid criteria', () => {
        const bad: unknown[] = [
          { direction: 'up' },
          { timeStart: 5n, timeEnd: 4n },
          { timeStart: 5 },
          { contentTopics: 'a' },
          { contentTopic: '/app/1/a/proto' }
        ]
        for (const criteria of bad) {
          expect(() => archive.walk(criteria as ArchiveCriteria))
            .to.throw()
            .with.property('parameter')
        }
      })
    })

    describe('walkKeys', () => {
      it('returns the same messages as walk, without their content', async () => {
        const messages = [stored(undefined, 'a'), stored(2n, 'b', { contentTopic: '/app/1/b/x' })]
        await archive.putMany(messages)
        const keys = messages.map(({ timestamp = 0n, messageHash, pubsubTopic, contentTopic }) => ({
          timestamp,
          messageHash,
          pubsubTopic,
          contentTopic
        }))
        expect(await collect(archive.walkKeys())).to.deep.equal(keys)
        expect(await collect(archive.walkKeys({ timeStart: 1n }))).to.deep.equal(keys.slice(1))
      })
    })

    describe('prune', () => {
      it('removes messages older than a time', async () => {
        const many = history(100)
        await archive.putMany(many)
        expect(await archive.prune({ before: many[33]?.timestamp ?? 0n })).to.equal(33)
        expect(await collect(archive.walk())).to.deep.equal(many.slice(33))
        expect(await archive.has(many.slice(32, 34).map((m) => m.messageHash))).to.deep.equal([
          false,
          true
        ])
        expect(await archive.prune({ before: 0n })).to.equal(0)
        expect(await archive.putMany(many)).to.deep.equal(many.slice(0, 33))
      })

      it('removes the oldest messages until a given number is left', async () => {
        const many = history(100)
        await archive.putMany(many)
        expect(await archive.prune({ maxCount: 100 })).to.equal(0)
        expect(await archive.prune({ maxCount: 71 })).to.equal(29)
        expect(await collect(archive.walk())).to.deep.equal(many.slice(29))
        const before = many[50]?.timestamp ?? 0n
        expect(await archive.prune({ maxCount: 60, before })).to.equal(21)
        expect(await archive.prune({ maxCount: 40, before })).to.equal(10)
        expect(await archive.prune({ maxCount: 0 })).to.equal(40)
        expect(await archive.count()).to.equal(0)
      })

      it('does not remove too many when several calls run at once', async () => {
        const many = history(100)
        await archive.putMany(many)
        const prunes: Promise<number>[] = []
        for (let count = 0; count < 5; count++) {
          prunes.push(archive.prune({ maxCount: 60 }))
          await archive.count() // Delays the next call, so that they overlap at different steps.
        }
        const counts = await Promise.all(prunes)
        expect(counts.reduce((a, b) => a + b)).to.equal(40)
        expect(await collect(archive.walk())).to.deep.equal(many.slice(40))
      })

      it('rejects missing and invalid limits', async () => {
        for (const limits of [{}, { maxCount: -1 }, { maxCount: 1.5 }, { before: 5 as never }]) {
          await failureOf('ERR_INVALID_ARGUMENT', () => archive.prune(limits))
        }
      })
    })

    describe('coverage', () => {
      const range = (from: number, to: number) => ({ from: BigInt(from), to: BigInt(to) })

      it('changes in the transaction of the messages, and is cut when they are pruned', async () => {
        const set = (): Coverage => ({ since: 0n, compared: [range(0, 9)], settled: [range(0, 5)] })
        const messages = [1n, 3n, 5n, 7n].map((time) => stored(time, `${time}`))
        await archive.putMany(messages, { coverage: { chat: set, other: () => undefined } })
        expect(await archive.getCoverage('chat')).to.deep.equal(set())
        expect(await archive.getCoverage('other')).to.equal(undefined)
        await archive.prune({ before: 2n })
        await archive.prune({ maxCount: 2 })
        expect(await archive.getCoverage('chat')).to.deep.equal({
          since: 4n,
          compared: [range(4, 9)],
          settled: [range(4, 5)]
        })
      })

      it('rejects and stores nothing if its function throws, without affecting other calls', async () => {
        const refuse = (): never => {
          throw new ClosedError('the tab')
        }
        const [refused, accepted] = await Promise.allSettled([
          archive.putMany([stored(1n, 'a')], { coverage: { chat: refuse } }),
          archive.putMany([stored(2n, 'b')])
        ])
        expect(refused).to.have.nested.property('reason.code', 'ERR_CLOSED')
        expect(accepted).to.have.property('value').with.length(1)
        expect(await walk()).to.deep.equal(['b'])
      })
    })

    describe('confirmed', () => {
      const confirmed = (messages: readonly StoredMessage[]): StoredMessage[] =>
        messages.map((message) => ({ ...message, isConfirmed: true }))

      it('marks new and stored messages, and ignores unknown ones', async () => {
        const many = history(50)
        const [live, absent] = [many.slice(10, 30), many.slice(40)]
        await archive.putMany(live)
        expect(
          await archive.putMany(many.slice(0, 20), { confirmed: many.slice(0, 20) })
        ).to.have.length(10)
        await archive.putMany([], { confirmed: [...many.slice(25, 28), ...absent] })
        const expected = [
          ...confirmed(many.slice(0, 20)),
          ...many.slice(20, 25),
          ...confirmed(many.slice(25, 28)),
          ...many.slice(28, 30)
        ]
        expect(await collect(archive.walk())).to.deep.equal(expected)
        expect(await archive.get([...live, ...absent].map((one) => one.messageHash))).to.deep.equal(
          [...expected.slice(10), ...absent.map(() => undefined)]
        )
      })

      it('stays when a message is put again, and when others are pruned', async () => {
        const many = history(30)
        await archive.putMany(many, { confirmed: many.slice(20) })
        await archive.putMany(many)
        await archive.prune({ maxCount: 15 })
        expect(await collect(archive.walk())).to.deep.equal([
          ...many.slice(15, 20),
          ...confirmed(many.slice(20))
        ])
      })

      it('is reported once, and not for messages that are new', async () => {
        const [added, changed]: [StoredMessage[], StoredMessage[]] = [[], []]
        archive.onAdd((messages) => added.push(...messages))
        const end = archive.onConfirm((messages) => changed.push(...messages))
        const many = history(30)
        await archive.putMany(many.slice(0, 10))
        await archive.putMany(many.slice(5, 20), { confirmed: many.slice(5, 20).reverse() })
        await archive.putMany([], { confirmed: many.slice(5, 20) })
        end()
        await archive.putMany([], { confirmed: many })
        expect(added).to.deep.equal([...many.slice(0, 10), ...confirmed(many.slice(10, 20))])
        expect(changed).to.deep.equal(confirmed(many.slice(5, 10)))
      })

      it('stays as it is if the app changes the messages that it gets', async () => {
        const change = (message?: object) => Object.assign(message!, { isConfirmed: false })
        const many = history(3)
        const hashes = many.map(({ messageHash }) => messageHash)
        archive.onAdd((messages) => messages.forEach(change))
        await archive.putMany(many, { confirmed: many })
        for await (const message of archive.walk()) change(message)
        for (const message of await archive.get(hashes)) change(message)
        expect(await archive.get(hashes)).to.deep.equal(confirmed(many))
      })

      it('is not lost when several calls run at once', async () => {
        const many = history(20)
        await Promise.all([
          archive.putMany(many),
          archive.putMany(many, { confirmed: many.slice(0, 10) }),
          archive.putMany([], { confirmed: many.slice(10) })
        ])
        expect(await collect(archive.walk())).to.deep.equal(confirmed(many))
      })
    })

    describe('marks', () => {
      it('are set alone or with messages, replaced, and deleted', async () => {
        expect(await archive.getMark('a')).to.equal(undefined)
        await archive.setMark('a', { until: 5n })
        await archive.putMany([stored(1n, 'x')], { marks: { b: 'position', c: 0 } })
        expect(await archive.getMark('a')).to.deep.equal({ until: 5n })
        expect(await archive.getMark('b')).to.equal('position')
        await archive.putMany([], { marks: { a: 1, b: undefined } })
        expect(await archive.getMark('a')).to.equal(1)
        expect(await archive.getMark('b')).to.equal(undefined)
        expect(await archive.getMark('c')).to.equal(0)
        await archive.setMark('c', undefined)
        expect(await archive.getMark('c')).to.equal(undefined)
      })

      it('are copied, and the last of several concurrent values is kept', async () => {
        const value = { n: 1 }
        await Promise.all([archive.setMark('a', 0), archive.setMark('a', value)])
        value.n = 2
        expect(await archive.getMark('a')).to.deep.equal({ n: 1 })
      })
    })

    describe('onAdd', () => {
      it('reports each new message once, in order, and none that was stored before', async () => {
        const reported: string[][] = []
        const many = history(60)
        await archive.putMany(many.slice(0, 10))
        archive.onAdd((messages) => reported.push(textsOf(messages)))
        await archive.putMany(many.slice(0, 5))
        await archive.putMany([...many.slice(5)].reverse())
        await archive.putMany(many)
        await archive.setMark('a', 1)
        expect(reported).to.deep.equal([textsOf(many.slice(10))])
      })

      it('stops when the returned function is called, and survives a listener that throws', async () => {
        const reported: string[] = []
        const listen = (name: string) => (): unknown => reported.push(name)
        const end = archive.onAdd(listen('a'))
        archive.onAdd(() => {
          throw new Error('a listener that throws')
        })
        archive.onAdd(listen('b'))
        await archive.putMany([stored(1n, 'x')])
        end()
        end()
        await archive.putMany([stored(2n, 'x')])
        expect(reported).to.deep.equal(['a', 'b', 'b'])
      })
    })

    it('uses its arguments as they were at the time of the call', async () => {
      const message = stored(1n, 'a')
      const hashes = (): Uint8Array[] => [new Uint8Array(message.messageHash)]
      await callAndWipe(
        archive.putMany.bind(archive),
        [structuredClone(message), stored(2n, 'b')],
        { marks: { put: [1] } }
      )
      await callAndWipe(archive.setMark.bind(archive), 'set', [2])
      expect([await archive.getMark('put'), await archive.getMark('set')]).to.deep.equal([[1], [2]])
      expect(await callAndWipe(archive.has.bind(archive), hashes())).to.deep.equal([true])
      expect(await callAndWipe(archive.get.bind(archive), hashes())).to.deep.equal([message])
      const criteria = { timeStart: 2n, contentTopics: [message.contentTopic] }
      expect(
        textsOf(await collect(callAndWipe(archive.walk.bind(archive), criteria)))
      ).to.deep.equal(['b'])
    })

    describe('signal', () => {
      it('rejects every call with its reason', async () => {
        const reason = new Error('enough')
        const signal = AbortSignal.abort(reason)
        const calls: (() => unknown)[] = [
          () => archive.putMany([stored(1n, 'a')], { signal }),
          () => archive.has([], { signal }),
          () => archive.get([], { signal }),
          () => collect(archive.walk({}, { signal })),
          () => collect(archive.walkKeys({}, { signal })),
          () => archive.count({ signal }),
          () => archive.prune({ maxCount: 0 }, { signal }),
          () => archive.getMark('a', { signal }),
          () => archive.setMark('a', 1, { signal })
        ]
        for (const call of calls) {
          expect(await failure(call)).to.equal(reason)
        }
        expect(await archive.count()).to.equal(0)
      })

      it('stops a walk between two messages', async () => {
        await archive.putMany(history(10))
        const controller = new AbortController()
        const reason = new Error('enough')
        let seen = 0
        const walking = async (): Promise<void> => {
          for await (const _ of archive.walk({}, { signal: controller.signal })) {
            if (++seen === 2) controller.abort(reason)
          }
        }
        expect(await failure(walking)).to.equal(reason)
        expect(seen).to.equal(2)
      })
    })

    describe('close', () => {
      it('stores messages that were put before, and rejects everything else', async () => {
        const many = history(30)
        await archive.putMany(many)
        const walking = archive.walk()
        await walking.next()
        const put = archive.putMany([stored(1n, 'last')])
        const closing = archive.close()
        expect(await put).to.have.length(1)
        await Promise.all([closing, archive.close()])
        const calls: (() => unknown)[] = [
          () => walking.next(),
          () => archive.putMany([stored(1n, 'a')]),
          () => archive.has([]),
          () => archive.get([]),
          () => collect(archive.walk()),
          () => archive.count(),
          () => archive.prune({ maxCount: 0 }),
          () => archive.getMark('a'),
          () => archive.setMark('a', 1),
          () => archive.onAdd(() => {}),
          () => archive.onConfirm(() => {})
        ]
        for (const call of calls) {
          const error = await failureOf('ERR_CLOSED', call)
          expect(error.message).to.equal('the archive is closed')
        }
      })
    })
  })
}
