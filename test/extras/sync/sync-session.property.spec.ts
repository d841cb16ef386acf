import { expect } from 'chai'
import * as fc from 'fast-check'
import type { ReplyOptions } from '../../../src/extras/sync/engine/reply.ts'
import { check, isLong, seed } from '../../helpers/property.ts'
import { ours, type PairResult, reconcile, reference } from './pair.ts'
import { createScenario, HOUR, type Scenario, scenarios } from './scenario.ts'
import { difference, toEntry, toKeys } from './twin.ts'

const maxSize = isLong ? 5_000 : 2_000

const options: fc.Arbitrary<ReplyOptions> = fc
  .constantFrom(2, 3, 16, 64, 128)
  .map((maxParts) => ({ maxParts, tellAll: true, tellAgain: false }))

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
  it('finds every difference once on each side [SY-4]', async () => {
    await check(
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

  it('finds every difference with any options on either side', async () => {
    await check(
      fc.property(scenarios(maxSize / 2), options, options, (scenario, first, second) => {
        const { a, b, window } = scenario
        const result = reconcile(
          ours(a, { window, options: first }),
          ours(b, { window, options: second })
        )
        expectUnion(scenario, result)
        expectNoRepeats(result)
      }),
      30
    )
  })

  it('finds the messages that each side must send if tellAll is off', async () => {
    await check(
      fc.property(scenarios(maxSize / 2), fc.boolean(), (scenario, both) => {
        const { a, b, window } = scenario
        const quiet = { maxParts: 16, tellAll: false, tellAgain: false }
        const result = reconcile(
          ours(a, { window, options: quiet }),
          ours(b, { window, options: both ? quiet : undefined })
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

  for (const role of ['initiator', 'responder']) {
    it(`finds every difference with the reference node, as ${role}`, async () => {
      await check(
        fc.property(scenarios(2_000), options, (scenario, tuning) => {
          const { a, b, window } = scenario
          const init = { window, options: tuning }
          const isInitiator = role === 'initiator'
          const result = isInitiator
            ? reconcile(ours(a, init), reference(b, init))
            : reconcile(reference(a, init), ours(b, init))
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

  for (const [name, peer] of Object.entries({
    'this library': ours,
    'the reference node': reference
  })) {
    for (const kind of ['second has nothing', 'all of them']) {
      it(`finds more differences than fit in one reply, with ${name}: ${kind} [slow]`, () => {
        const scenario = createScenario(seed, 60_000, 'spread', kind)
        const { a, b, window } = scenario
        const result = reconcile(ours(a, { window }), peer(b, { window }))
        expectUnion(scenario, result)
        expectNoRepeats(result)
        expect(toKeys(result.initiator.toFetch)).to.deep.equal(difference(b, a))
      })
    }
  }

  it('ends even if the reference node includes the end of the window', async () => {
    await check(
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

  it('takes two small frames if there are no differences', async () => {
    await check(
      fc.property(scenarios(maxSize), ({ a, window }) => {
        const result = reconcile(ours(a, { window }), ours(a, { window }))
        fc.pre(window.timeEnd - window.timeStart === HOUR)
        expect(result.bytes).to.equal(69)
      }),
      30
    )
  })
})
