import * as fc from 'fast-check'

interface Environment {
  readonly FC_SEED?: string
  readonly TEST_LONG?: string
  readonly TEST_RUN?: string
}

interface Global {
  readonly process?: { readonly env?: Environment }
  readonly __karma__?: { readonly config: { readonly env: Environment } }
}

const { process, __karma__ } = globalThis as Global
const environment = __karma__?.config.env ?? process?.env ?? {}

/** True in `npm run test:long`. A test that depends on it, also through the functions below, needs `[long]` or `[slow]` in its title. */
export const isLong = environment.TEST_LONG !== undefined

/** The seed of every random test in this run. Only the long run draws a new one. Titles show it; set `FC_SEED` to repeat a run. */
export const seed = Number(environment.FC_SEED ?? (isLong ? Date.now() & 0x7fffffff : 1))

/** The number of runs of a random test: `count` in its long form, 4 % of that in `npm test`, and otherwise a tenth. */
export function runs(count: number): number {
  return isLong ? count : Math.ceil(count / (environment.TEST_RUN === 'quick' ? 25 : 10))
}

/** Asserts a property, with the seed of this run. */
export function check<T extends unknown[]>(property: fc.Property<T>, count: number): Promise<void> {
  return fc.assert(property, { seed, numRuns: runs(count) })
}
