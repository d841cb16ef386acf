import { expect } from 'chai'
import * as fc from 'fast-check'
import { seed } from '../../test/helpers/property.ts'
import { sideBySide } from '../../test/helpers/side-by-side.ts'
import { waitFor } from '../../test/helpers/wait-for.ts'
import type { NodeKind } from './helpers/node-process.ts'
import { type Plan, runOutage } from './helpers/outage.ts'

const PEERS = ['this version', 'model'] as const

/** Each kind of peer meets each of these. A node does nothing about the first eight seconds, so one outage lasts longer, and TCP is slow to end it. */
const FAULTS = [
  { faults: ['outage'], min: 13, max: 15, minLateness: 13 },
  { faults: ['outage'], min: 1, max: 60, minLateness: 0 },
  { faults: ['dead link'], min: 1, max: 60, minLateness: 0 },
  { faults: ['stall of the dialer', 'stall of the listener'], min: 1, max: 60, minLateness: 0 }
] as const

const draws = PEERS.flatMap((peer) =>
  FAULTS.map(({ faults, min, max, minLateness }) =>
    fc.record({
      peer: fc.constant(peer),
      // The model does not dial again.
      peerDials: peer === 'model' ? fc.constant(false) : fc.boolean(),
      fault: fc.constantFrom<Plan['fault']>(...faults),
      seconds: fc.integer({ min, max }),
      lateness: fc.integer({ min: minLateness, max: 14 }),
      standalone: fc.boolean()
    })
  )
)
const [drawn] = await fc.sample(fc.noBias(fc.tuple(...draws)), { seed, numRuns: 1 })

describe(`subscribers get each published message once, with seed ${seed} [slow]`, () => {
  const itBeside = sideBySide(400_000)

  for (const { peer, peerDials, fault, seconds, lateness, standalone } of drawn!) {
    const dialer = peerDials ? peer : 'this version'
    const listener = peerDials ? 'this version' : peer
    const backAfter = seconds + (fault === 'outage' ? Math.min(lateness, seconds) : 0)
    const title = `${dialer} dials ${listener}${standalone ? ', standalone' : ''}: ${fault} of ${seconds} s, over after ${backAfter} s`
    /** Only this version sends a message again, and it may take the model 30 s more to be dialed again. */
    const losesNothing = (sender: NodeKind) =>
      fault.startsWith('stall') ||
      (fault === 'outage' && seconds <= 15) ||
      (sender === 'this version' && (peer !== 'model' || seconds <= 45))

    itBeside(title, async (resources) => {
      const plan = { dialer, listener, fault, seconds, backAfter, options: { standalone } } as const
      for (const { kind, published, refused, missing, repeated } of await runOutage(
        resources,
        plan
      )) {
        expect(published).not.to.deep.equal([])
        if (losesNothing(kind)) {
          // A refused message is in the archive, where its client finds it.
          const owed = kind === 'this version' ? [...published, ...refused] : published
          await waitFor('the messages', () => missing(owed).length === 0).catch(() => {})
          expect(missing(owed), `pushed at ${kind}`).to.deep.equal([])
        }
        expect(repeated()).to.deep.equal([])
      }
    })
  }
})
