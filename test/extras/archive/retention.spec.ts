import { expect } from 'chai'
import * as fc from 'fast-check'
import type { Receipt } from '../../../src/extras/archive/channel-archive.ts'
import {
  MAX_NEEDED_MESSAGES,
  type Need,
  planRetention,
  type RetentionLimits
} from '../../../src/extras/archive/retention-plan.ts'
import { check, seed } from '../../helpers/property.ts'

const DAY_MS = 86_400_000
const NOW_MS = 1_000 * DAY_MS
const HASH = new Uint8Array(32)
const LIMITS = { maxMessages: 10_000, maxAgeMs: 90 * DAY_MS }

/** The receipts of decoded messages that are a millisecond apart. */
function topic(
  contentTopic: string,
  count: number,
  ageDays = 1,
  fields: (index: number) => Partial<Receipt> = () => ({})
): Receipt[] {
  return Array.from({ length: count }, (_, index) => ({
    contentTopic,
    pubsubTopic: '',
    messageHash: HASH,
    timestamp: BigInt(NOW_MS - ageDays * DAY_MS + index) * 1_000_000n,
    seq: index + 1,
    id: `${index}`,
    sizeBytes: 10,
    arrivedAtMs: NOW_MS,
    isDecoded: true,
    ...fields(index)
  }))
}

function keep(
  receipts: Receipt[],
  limits: Partial<RetentionLimits> = {},
  needs: Need[] = []
): Receipt[] {
  const { pruned, dropped } = planRetention(receipts, { ...LIMITS, ...limits }, needs, NOW_MS)
  const removed = new Set([...pruned, ...dropped])
  return receipts.filter((receipt) => !removed.has(receipt))
}

function countsOf(receipts: readonly Receipt[]): Record<string, number> {
  const topics = Map.groupBy(receipts, ({ contentTopic }) => contentTopic)
  return Object.fromEntries([...topics].map(([name, { length }]) => [name, length]))
}

describe('planRetention', () => {
  it('keeps a quiet topic beside a busy one, even if all of the busy one is needed', () => {
    const receipts = [...topic('quiet', 20, 30), ...topic('busy', 12_000)]
    expect(countsOf(keep(receipts))).to.deep.equal({ quiet: 20, busy: 9_980 })
    expect(keep(receipts, {}, [{ contentTopic: 'busy', newest: Infinity }])).to.have.length(12_020)
  })

  it('keeps 200 messages among 20,000 for others, also while the channel is still trying them', () => {
    const isMine = (index: number): boolean => index % 101 === 0
    for (const tried of [20_200, 500]) {
      const receipts = topic('inbox', 20_200, 1, (at) => ({
        isDecoded: at < tried ? isMine(at) : undefined
      }))
      const left = keep(receipts, {}, [{ contentTopic: 'inbox', newest: 50 }])
      expect(left.filter(({ seq }) => isMine(seq - 1))).to.have.length(200)
      expect(left).to.have.length(tried === 500 ? 20_200 : 10_000)
    }
  })

  it('does not take messages from before the upgrade for undecodable', () => {
    const old = topic('old', 50, 2, () => ({ arrivedAtMs: 0, isDecoded: false }))
    expect(countsOf(keep([...old, ...topic('new', 200)], { maxMessages: 150 }))).to.deep.equal({
      old: 50,
      new: 100
    })
  })

  it('takes bytes from the topic that has the most', () => {
    const receipts = [
      ...topic('text', 100, 2),
      ...topic('photos', 10, 1, () => ({ sizeBytes: 1_000 }))
    ]
    expect(countsOf(keep(receipts, { maxBytes: 4_500 }))).to.deep.equal({ text: 100, photos: 3 })
  })

  it('spares what is shown until it is too old, and what a consumer or a whole history needs at any age', () => {
    const names = ['closed', 'shown', 'consumed', 'whole']
    const needs = [
      { contentTopic: 'shown', newest: 5 },
      { contentTopic: 'consumed', afterArrival: 3 },
      { contentTopic: 'whole', newest: Infinity }
    ]
    const after = (days: number): unknown =>
      countsOf(
        keep(
          names.flatMap((name) => topic(name, 10, days)),
          { maxMessages: 4 },
          needs
        )
      )
    expect(after(1)).to.deep.equal({ closed: 1, shown: 5, consumed: 7, whole: 10 })
    expect(after(91)).to.deep.equal({ consumed: 7, whole: 10 })
  })

  it('names a topic whose readers need more than the ceiling', () => {
    const receipts = topic('poll', MAX_NEEDED_MESSAGES + 2)
    const plan = planRetention(
      receipts,
      LIMITS,
      [{ contentTopic: 'poll', afterArrival: 0 }],
      NOW_MS
    )
    expect(plan).to.deep.include({ pruned: receipts.slice(0, 2), overflowed: ['poll'] })
  })

  for (const need of [{ afterArrival: 0 }, { newest: Infinity }]) {
    const needs = ['a', 'b'].map((contentTopic) => ({ contentTopic, ...need }))
    const large = (name: string, ageDays: number, isDecoded: boolean | undefined): Receipt[] =>
      topic(name, 10_000, ageDays, () => ({ sizeBytes: 150_000, isDecoded, arrivedAtMs: 1 }))
    const megabytes = (receipts: Receipt[]): number => (receipts.length * 150_000) / 1e6

    it(`keeps little of 3 GB of undecodable messages, of any age, for ${Object.keys(need).join()}`, () => {
      for (const ageDays of [1, 100]) {
        const good = topic('a', 5, ageDays + 1, (at) => ({ seq: 10_001 + at }))
        const left = keep(
          [...good, ...large('a', ageDays, false), ...large('b', ageDays, false)],
          { maxBytes: 1e6 },
          needs
        )
        expect(left).to.include.members(good)
        expect(megabytes(left.slice(5))).to.be.at.most(4) // `maxBytes`, and ten samples of each topic.
      }
    })

    it(`spares at most maxBytes again, from 64 MiB to 1 GiB, for ${Object.keys(need).join()}`, () => {
      for (const isDecoded of [true, undefined]) {
        const receipts = [...large('a', 1, isDecoded), ...large('b', 1, isDecoded)]
        expect(megabytes(keep(receipts, { maxBytes: 1e6 }, needs))).to.be.closeTo(68, 0.3)
        expect(megabytes(keep(receipts, { maxBytes: 2e8 }, needs))).to.be.closeTo(400, 0.3)
        expect(megabytes(keep(receipts, {}, needs))).to.be.closeTo(1_500 + 1_073.7, 0.3)
        const { overflowed } = planRetention(receipts, LIMITS, needs, NOW_MS)
        expect(overflowed).to.deep.equal(['a', 'b'])
      }
    })
  }

  it('remembers removed messages for 90 days, whatever the number of undecodable ones', () => {
    const old = topic('a', 2, 200, (at) => ({ prunedAtMs: NOW_MS - (91 - at) * DAY_MS }))
    const flood = topic('b', 50_001, 1, () => ({ prunedAtMs: NOW_MS, isDecoded: false }))
    expect(planRetention([...old, ...flood], LIMITS, [], NOW_MS).forgotten).to.have.members([
      old[0],
      flood[0]
    ])
  })

  it('remembers a deletion, whatever the number of other messages', () => {
    const deletion = topic('a', 1, 2, () => ({ prunedAtMs: NOW_MS - DAY_MS, isDeletion: true }))
    const flood = topic('a', 50_001, 1, () => ({ prunedAtMs: NOW_MS }))
    const { forgotten } = planRetention([...deletion, ...flood], LIMITS, [], NOW_MS)
    expect(forgotten).to.have.members([flood[0]])
  })

  it(`removes just the excess, and leaves no hole among the readable messages (seed ${seed}) [long]`, async () => {
    const topics = fc.array(
      fc.array(fc.constantFrom(true, false, undefined), { maxLength: 60, size: 'max' })
    )
    const property = fc.property(
      topics,
      fc.integer({ min: 1, max: 200 }),
      (states, maxMessages) => {
        const all = states.map((list, name) =>
          topic(`${name}`, list.length, 1, (at) => ({ isDecoded: list[at] }))
        )
        const left = new Set(keep(all.flat(), { maxMessages }))
        expect(left.size).to.equal(Math.min(all.flat().length, maxMessages))
        for (const receipts of all) {
          const stays = receipts
            .filter(({ isDecoded }) => isDecoded !== false)
            .map((one) => left.has(one))
          expect(stays).to.deep.equal(stays.toSorted())
        }
      }
    )
    await check(property, 1_000)
  })
})
