import { expect } from 'chai'
import fc from 'fast-check'
import type { SyncSessionOptions } from '../../../src/extras/sync/engine/sync-session.ts'
import { check, isLong, seed } from '../../helpers/property.ts'
import { ours, type PairResult, reconcile, reference } from './pair.ts'
import { HOUR, type Scenario, scenarios } from './scenario.ts'
import { difference, toEntry, toKeys } from './twin.ts'

const maxSize = isLong ? 5_000 : 2_000

const options: fc.Arbitrary<Partial<SyncSessionOptions>> = fc.record(
  {
    maxListedItems: fc.constantFrom(0, 1, 5, 100),
    maxParts: fc.constantFrom(2, 3, 64),
    maxReplyBytes: fc.constantFrom(0, 100, 2_000),
    firstParts: fc.constantFrom(2, 16, 100)
  },
  { requiredKeys: [] }
)

/**
 * Expects that each side found exactly the messages that it has to send and, if supported, exactly
 * those that it lacks.
 */
function expectUnion({ a, b }: Scenario, { initiator, responder }: PairResult): void {
  expect(toKeys(initiator.toSend)).to.deep.equal(difference(a, b))
  expect(toKeys(responder.toSend)).to.deep.equal(difference(b, a))
}

function expectNoRepeats({ initiator, responder }: PairResult): void {
  for (const list of [initiator.toSend, initiator.toFetch, responder.toSend, responder.toFetch]) {
    expect(toKeys(list).length).to.equal(list.length)
  }
}

describe(`SyncSession (seed ${seed}) [long]`, () => {
  it('finds every difference once on each side [SY-4]', () => {
    check(
      fc.property(scenarios(maxSize), fc.constantFrom('topics', 'shards'), (scenario, layout) => {
        const { a, b, window } = scenario
        const result = reconcile(ours(a, { window, layout: layout }), ours(b, { window }))
        expectUnion(scenario, result)
        expectNoRepeats(result)
        expect(toKeys(result.initiator.toFetch)).to.deep.equal(difference(b, a))
        expect(toKeys(result.responder.toFetch)).to.deep.equal(difference(a, b))
        expect(result.rounds).to.be.lessThan(10)
      }),
      30
    )
  })

  it('finds every difference with any options on either side', () => {
    check(
      fc.property(scenarios(maxSize / 2), options, options, (scenario, first, second) => {
        const { a, b, window } = scenario
        const unlimited = { maxPayloads: 10_000 }
        const result = reconcile(
          ours(a, { window, options: { ...first, ...unlimited } }),
          ours(b, { window, options: { ...second, ...unlimited } }),
          10_000
        )
        expectUnion(scenario, result)
        expectNoRepeats(result)
      }),
      30
    )
  })

  it('finds the messages that each side must send if tellAll is off', () => {
    check(
      fc.property(scenarios(maxSize / 2), fc.boolean(), (scenario, both) => {
        const { a, b, window } = scenario
        const quiet = { tellAll: false }
        const result = reconcile(
          ours(a, { window, options: quiet }),
          ours(b, { window, options: both ? quiet : {} })
        )
        const known = (here: PairResult['initiator'], there: PairResult['initiator']): string[] =>
          toKeys([...here.toSend, ...there.toFetch])
        expect(known(result.initiator, result.responder)).to.deep.equal(difference(a, b))
        expect(known(result.responder, result.initiator)).to.deep.equal(difference(b, a))
        expectNoRepeats(result)
      }),
      80
    )
  })

  // Small sets: with the smallest replies, the reference node sends most of its set again in each of thousands of payloads.
  for (const role of ['initiator', 'responder']) {
    it(`finds every difference with the reference node, as ${role}`, () => {
      check(
        fc.property(scenarios(2_000), options, (scenario, tuning) => {
          const { a, b, window } = scenario
          const init = { window, options: { ...tuning, maxPayloads: 10_000 } }
          const isInitiator = role === 'initiator'
          const result = isInitiator
            ? reconcile(ours(a, init), reference(b, init), 10_000)
            : reconcile(reference(a, init), ours(b, init), 10_000)
          expectUnion(scenario, result)
          expect(toKeys((isInitiator ? result.initiator : result.responder).toFetch)).to.deep.equal(
            isInitiator ? difference(b, a) : difference(a, b)
          )
          expectNoRepeats(result)
        }),
        30
      )
    })
  }

  it('ends even if the reference node includes the end of the window', () => {
    check(
      fc.property(scenarios(300), ({ a, b, window }) => {
        const late = toEntry(window.timeEnd, -7)
        const result = reconcile(
          reference([...a, late], { window }),
          ours([...b, late], { window })
        )
        expect(toKeys(result.responder.toSend)).to.deep.equal(difference(b, a))
        expect(toKeys(result.responder.toFetch)).to.deep.equal(difference(a, b))
      }),
      40
    )
  })

  it('takes two small frames if there are no differences', () => {
    check(
      fc.property(scenarios(maxSize), ({ a, window }) => {
        const result = reconcile(ours(a, { window }), ours(a, { window }))
        fc.pre(window.timeEnd - window.timeStart === HOUR)
        expect(result.bytes).to.equal(69)
      }),
      30
    )
  })
})
