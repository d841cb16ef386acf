// UNEQUAL_SEEDS=2000 runs that many seeds, from FC_SEED on.
import { expect } from 'chai'
import { runs } from '../helpers/property.ts'
import { Random } from './random.ts'
import { drawUnequalScenario } from './unequal-scenario.ts'
import { UnequalSimulation } from './unequal-simulation.ts'

const { FC_SEED = 1, UNEQUAL_SEEDS = runs(50) } = process.env

describe('nodes that differ in history, distance and shards, in a simulation [long]', () => {
  for (let index = 0; index < Number(UNEQUAL_SEEDS); index++) {
    const seed = Number(FC_SEED) + index
    it(`loses no message and stores none twice with FC_SEED=${seed}`, async () => {
      const random = new Random(seed)
      const scenario = drawUnequalScenario(random)
      const violations = await new UnequalSimulation(scenario, random).run()
      if (violations.length > 0) {
        expect.fail(`${violations.join(', ')} in ${JSON.stringify(scenario)}`)
      }
    })
  }
})
