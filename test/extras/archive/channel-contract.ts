import { expect } from 'chai'
import type { Archive, Coverage } from 'waku-light/archive'
import { replayId } from '../../../src/base/message/identity.ts'
import { type Arrival, firstSeen, readArrivals } from '../../../src/extras/archive/arrivals.ts'
import type { ChannelArchive } from '../../../src/extras/archive/channel-archive.ts'
import { readRemovals, removeForGood } from '../../../src/extras/archive/removals.ts'
import {
  applyRetention,
  type Need,
  reportDecoding,
  type TriedMessage
} from '../../../src/extras/archive/retention.ts'
import { collect, failure } from '../../helpers/collect.ts'
import { archiveContract } from './contract.ts'
import { copyOf, history, mixedHistory, stored, TOPICS, textsOf } from './messages.ts'
import { archiveProperties } from './properties.ts'
import { prune } from './prune.ts'

const [A, B] = TOPICS
const ALWAYS = { from: 0n, to: 2n ** 62n }
const COMPLETE: Coverage = { since: 0n, compared: [ALWAYS], settled: [ALWAYS] }
const nameOf = (...topics: string[]): string => JSON.stringify([null, ...topics])

/** Tests that every archive of channels must pass. */
export function channelArchiveContract(name: string, create: () => Promise<ChannelArchive>): void {
  async function createWithPrune(): Promise<Archive> {
    const archive = await create()
    return {
      ...archive,
      async prune(limits, options) {
        await archive.count(options) // Rejects if the archive is closed, or the call aborted.
        return await prune(archive, limits)
      }
    }
  }

  archiveContract(name, createWithPrune)
  archiveProperties(name, createWithPrune, 20)

  describe(`${name} as the archive of channels`, () => {
    let archive: ChannelArchive

    beforeEach(async () => {
      archive = await create()
    })

    afterEach(async () => {
      await archive.close()
    })

    async function arrivalsOf(topic: string, after = 0): Promise<Arrival[]> {
      const batch = await readArrivals(archive, topic, after)
      const last = batch.at(-1)
      return last === undefined ? [] : [...batch, ...(await arrivalsOf(topic, last.arrival))]
    }

    async function keep(maxMessages: number, needs: readonly Need[] = []): Promise<void> {
      const options = {
        maxAgeMs: Infinity,
        now: Date.now,
        needs: async () => needs,
        onOverflow() {}
      }
      await applyRetention(archive, { ...options, maxMessages })
    }

    it('refuses removed messages, knows their hashes, and tells which were removed', async () => {
      const all = history(70)
      const [kept, ...removed] = all
      const { contentTopic } = kept!
      await archive.putMany(all.slice(0, 30))
      for (const message of removed) {
        await removeForGood(archive, contentTopic, [replayId(message)])
      }
      for (let round = 0; round < 2; round++) {
        expect(await archive.putMany(all, { confirmed: all })).to.deep.equal([])
      }
      expect(textsOf(await collect(archive.walk()))).to.deep.equal(textsOf([kept!]))
      expect(await archive.has(all.map(({ messageHash }) => messageHash))).not.to.include(false)
      expect(await archive.lastSeq(contentTopic)).to.equal(70)
      const { count, recent } = await readRemovals(archive, contentTopic, 0)
      expect(count).to.equal(69)
      expect(recent).to.include.members(removed.map(replayId))
    })

    it('deletes a memo with its payload, and takes none afterwards', async () => {
      await archive.putMany(history(5))
      const memo = Uint8Array.of(1, 2, 3)
      const tried = (await arrivalsOf(A)).map((message) => ({ ...message, memo }))
      const memos = async () => (await archive.receipts()).map((receipt) => receipt.memo)
      await reportDecoding(archive, tried)
      expect(await memos()).to.eql(tried.map(() => memo))
      await keep(4)
      await prune(archive, { maxCount: 3 })
      await removeForGood(archive, A, [tried[2]!.receipt.id])
      const erased = { id: 'm3', replayId: 'm3', isOwn: false, writtenAt: 0n }
      await archive.updateReceipts([tried[3]!.receipt], (receipt) => ({ ...receipt, erased }))
      for (let round = 0; round < 2; round++) {
        expect(await memos()).to.eql([undefined, undefined, undefined, undefined, memo])
        await reportDecoding(archive, tried)
      }
    })

    it('finds receipts by their names for as long as they have them', async () => {
      await archive.putMany(history(40))
      const receipts = await archive.receipts()
      const some = [receipts[3]!, receipts[30]!]
      const find = async (topic: string, ...ids: string[]) =>
        (await archive.findReceipts(topic, ids)).map(({ seq }) => seq)
      await archive.updateReceipts(some, (receipt) => ({
        ...receipt,
        names: ['both', `n${receipt.seq}`]
      }))
      expect(await find(A, 'n31', 'both', some[0]!.id)).to.deep.equal([4, 31])
      expect(await find(B, 'both')).to.deep.equal([])
      await archive.updateReceipts(some, (receipt) =>
        receipt.seq === 4 ? { ...receipt, names: ['n4'] } : undefined
      )
      expect([await find(A, 'both', 'n31'), await find(A, 'n4')]).to.deep.equal([[], [4]])
    })

    it('erases a payload, and keeps the message in its place', async () => {
      const all = history(3)
      await archive.putMany(all)
      const erased = { id: 'm1', replayId: 'm1', isOwn: false, writtenAt: 1n }
      for (const update of [{ erased }, { isDecoded: true }]) {
        await archive.updateReceipts([{ contentTopic: A, seq: 2 }], (receipt) => ({
          ...receipt,
          ...update
        }))
      }
      expect(await archive.putMany(all, { confirmed: all })).to.deep.equal([])
      const messages = await collect(archive.walk())
      expect(textsOf(messages)).to.deep.equal(['m0', '', 'm2'])
      expect(messages[1]).to.deep.include({
        erased,
        isConfirmed: true,
        messageHash: all[1]!.messageHash
      })
      await keep(1)
      expect(textsOf(await collect(archive.walk()))).to.deep.equal(['m2'])
    })

    it('removes a message that arrives while it is being removed', async () => {
      const [message] = history(1)
      const racing: ChannelArchive = {
        ...archive,
        async updateReceipts(...args) {
          await archive.putMany([message!])
          await archive.updateReceipts(...args)
        }
      }
      await removeForGood(racing, message!.contentTopic, [replayId(message!)])
      expect(await archive.count()).to.equal(0)
    })

    it('numbers the messages of each topic as they arrive, late ones too', async () => {
      const told: [string, number][] = []
      archive.onArrival((topic, { length }) => told.push([topic, length]))
      const many = mixedHistory(360)
      await archive.putMany(many.toReversed())
      await archive.putMany([stored(1n, 'late'), ...many])
      const arrivals = await arrivalsOf(A)
      const expected = textsOf(many.filter(({ contentTopic }) => contentTopic === A))
      expect(textsOf(arrivals)).to.deep.equal([...expected, 'late'])
      expect(arrivals.filter(({ arrival }, index) => arrival !== index + 1)).to.deep.equal([])
      expect(
        await Promise.all([A, B, 'none'].map((topic) => archive.lastSeq(topic)))
      ).to.deep.equal([121, 120, 0])
      expect(told).to.have.deep.members([...TOPICS.map((topic) => [topic, 120]), [A, 1]])
    })

    it('skips removed messages, and never uses their numbers again', async () => {
      await archive.putMany(history(130))
      await keep(1)
      expect((await arrivalsOf(A)).map(({ arrival }) => arrival)).to.deep.equal([130])
      await archive.updateReceipts(await archive.receipts(), () => undefined)
      await archive.putMany(history(1))
      expect((await archive.receipts()).map(({ seq }) => seq)).to.deep.equal([131])
    })

    it('reads large messages a few at a time', async () => {
      await archive.putMany([1n, 2n, 3n].map((time) => stored(time, `${time}`.repeat(1_000_000))))
      expect(await readArrivals(archive, A, 0)).to.have.length(2)
    })

    it('recognises a copy within its topic, also after the original was removed', async () => {
      await archive.putMany([copyOf(5n, 'pay'), stored(6n, 'other')])
      await keep(1)
      const redated = { ...copyOf(2n, 'pay'), originalHash: new Uint8Array(32) }
      await archive.putMany([copyOf(9n, 'pay'), redated, copyOf(1n, 'pay', { contentTopic: B })])
      expect((await arrivalsOf(A)).map(({ isCopy }) => isCopy)).to.deep.equal([
        undefined,
        true,
        true
      ])
      expect((await arrivalsOf(B))[0]).not.to.have.property('isCopy')
      expect(await firstSeen(archive, A, [replayId(redated), 'new'])).to.deep.equal([
        { timestamp: 5n },
        undefined
      ])
      expect(await archive.get([redated.messageHash])).to.deep.equal([redated])
    })

    it('does not let a damaged copy hide the original', async () => {
      await archive.putMany([copyOf(1n, 'pay'), copyOf(2n, 'pay')])
      await reportDecoding(archive, (await readArrivals(archive, A, 0)).map(toUndecodable))
      expect((await arrivalsOf(A, 1))[0]).not.to.have.property('isCopy')
    })

    it('prunes the largest topic, and cuts only the coverage that includes it', async () => {
      const names = [nameOf(A), nameOf(B, A), nameOf(), 'by the app', nameOf(B), nameOf(`${A}2`)]
      const busy = history(60)
      const quiet = [stored(1n, 'quiet', { contentTopic: B })]
      const coverage = Object.fromEntries(names.map((one) => [one, () => COMPLETE]))
      await archive.putMany([...busy, ...quiet], { coverage })
      await keep(16)
      expect(await collect(archive.walk())).to.deep.equal([...quiet, ...busy.slice(45)])
      const from = (busy[44]?.timestamp as bigint) + 1n
      const cut = { since: from, compared: [{ ...ALWAYS, from }], settled: [{ ...ALWAYS, from }] }
      expect(await Promise.all(names.map((one) => archive.getCoverage(one)))).to.deep.equal([
        cut,
        cut,
        cut,
        cut,
        COMPLETE,
        COMPLETE
      ])
    })

    it('knows removed messages that a node has yet to confirm, and gives up on that node when it forgets them', async () => {
      const all = history(30)
      const unverified = [ALWAYS]
      const saved = { ...COMPLETE, unverified, seen: { ...COMPLETE, unverified } }
      await archive.putMany(all, { coverage: { [nameOf(A)]: () => saved } })
      await keep(10, [{ contentTopic: A, unverified }])
      expect(await archive.count()).to.equal(10)
      expect(await archive.has(all.map(({ messageHash }) => messageHash))).not.to.include(false)
      expect(await archive.getCoverage(nameOf(A))).to.deep.include({ seen: saved.seen })
      const oldest = (await archive.receipts()).filter(({ seq }) => seq <= 6)
      await archive.updateReceipts(oldest, (receipt) => ({ ...receipt, prunedAtMs: 1 }))
      await keep(10, [{ contentTopic: A, unverified }])
      const from = (all[5]?.timestamp as bigint) + 1n
      const seen = { ...COMPLETE, unverified: [{ ...ALWAYS, from }] }
      expect(await archive.getCoverage(nameOf(A))).to.deep.include({ seen })
    })

    it('drops what was never decoded, and fetches it again only if the key turns out to have been wrong', async () => {
      const many = history(40)
      const hashes = many.map(({ messageHash }) => messageHash)
      await archive.putMany(many, { coverage: { [nameOf(A)]: () => COMPLETE } })
      await reportDecoding(archive, many.slice(0, 10))
      await reportDecoding(archive, many.map(toUndecodable))
      await keep(20)
      expect(await collect(archive.walk())).to.deep.equal(many.toSpliced(10, 20))
      expect(await archive.has(hashes)).not.to.include(false)
      expect(await archive.getCoverage(nameOf(A))).to.deep.equal(COMPLETE)

      await reportDecoding(archive, many.slice(-1))
      expect(await archive.has(hashes.slice(10, 30))).not.to.include(true)
      expect((await archive.getCoverage(nameOf(A)))?.compared).to.deep.equal([
        { ...ALWAYS, to: many[10]?.timestamp },
        { ...ALWAYS, from: (many[29]?.timestamp as bigint) + 1n }
      ])
    })

    it('removes nothing if the coverage cannot be cut', async () => {
      await archive.putMany(history(3), { coverage: { any: () => COMPLETE } })
      const receipts = await archive.receipts()
      await failure(() =>
        archive.updateReceipts(
          receipts,
          () => undefined,
          () => expect.fail()
        )
      )
      expect(await archive.receipts()).to.deep.equal(receipts)
      expect(await archive.count()).to.equal(3)
    })

    it('finds marks by the start of their keys, and keeps odd texts apart', async () => {
      const odd = ['a/%', 'a/\0x', 'a/\0y', 'a/🙂']
      await archive.putMany(
        odd.map((contentTopic) => stored(1n, '', { contentTopic })),
        {
          marks: Object.fromEntries([...odd, 'a', 'A/b', 'b'].map((key) => [key, 1n]))
        }
      )
      expect(await archive.getMarks('a/')).to.deep.equal(new Map(odd.map((key) => [key, 1n])))
      for (const topic of odd) {
        expect((await arrivalsOf(topic)).map(({ contentTopic }) => contentTopic)).to.deep.equal([
          topic
        ])
      }
    })
  })
}

function toUndecodable(message: TriedMessage): TriedMessage {
  return { ...message, isUndecodable: true }
}
