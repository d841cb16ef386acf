import { expect } from 'chai'
import { toHex } from 'waku-light/message'
import { failure } from '../helpers/collect.ts'
import { seed } from '../helpers/property.ts'
import { waitForCall } from './assertions.ts'
import { CORPUS } from './corpus.ts'
import { DECODERS } from './decoders.ts'
import { concat, mutate, split, toFrame } from './mutate.ts'
import { Random } from './random.ts'
import { fuzz, ROUNDS } from './run.ts'

/** Number of frames for each target. `npm run fuzz` sends more. */
const FRAMES: Readonly<Record<string, number>> = {
  decoders: 2_000,
  exchange: 15,
  answer: 4,
  push: 30,
  filter: 50,
  walk: 25
}

describe(`fuzzing (seed ${seed})`, () => {
  for (const target of Object.keys(ROUNDS)) {
    it(`${target}: returns a value or throws an error of this package for every frame [RE-6]`, async () => {
      const frames = FRAMES[target] as number
      const report = await fuzz({ seed, frames, targets: [target] })
      expect(report.frames[target]).to.be.at.least(frames)
    })
  }
})

describe('the fuzzer', () => {
  it('produces the same frames for the same seed', () => {
    const make = (own: number): string => {
      const random = new Random(own)
      return Array.from({ length: 50 }, () =>
        toHex(mutate(random, random.pick(CORPUS), random.pick(CORPUS)))
      ).join()
    }
    expect(make(5)).to.equal(make(5))
    expect(make(5)).to.not.equal(make(6))
  })

  it('splits frames anywhere without losing bytes', () => {
    const random = new Random(seed)
    for (const body of CORPUS.slice(0, 100)) {
      const frame = toFrame(body)
      expect(toHex(concat(...split(random, frame)))).to.equal(toHex(frame))
    }
  })

  it('covers every decoder, and most of them accept a recorded frame', () => {
    expect(DECODERS.length).to.be.at.least(19)
    const decoding = DECODERS.filter(([, decode]) =>
      CORPUS.some((bytes) => {
        try {
          return decode(bytes) !== undefined
        } catch {
          return false
        }
      })
    )
    expect(decoding.length).to.be.at.least(DECODERS.length - 1)
  })

  it('names the seed that repeats a failure', async () => {
    const original = { ...ROUNDS }
    Object.assign(ROUNDS, {
      decoders: () => {
        throw new TypeError('found')
      }
    })
    try {
      const error = await failure(() => fuzz({ seed: 7, frames: 1, targets: ['decoders'] }))
      expect((error as Error).message).to.equal('--seed 7 --frames 1: decoders: found')
    } finally {
      Object.assign(ROUNDS, original)
    }
  })

  it('reports errors that are not of this package as failures', async () => {
    const reason = new Error('aborted by the test')
    expect(await waitForCall('it', Promise.reject(reason), reason)).to.deep.equal({ error: reason })
    const error = await failure(() => waitForCall('it', Promise.reject(new TypeError('oops'))))
    expect((error as Error).message).to.match(/not of this package/)
  })
})
