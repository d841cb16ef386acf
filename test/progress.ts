// Tells scripts/test.js what mocha's workers are doing. A reporter would hear of a file only when it has ended.
import { writeSync } from 'node:fs'
import { formatEvent, type SpecEvent } from '../scripts/lib/spec-progress.ts'

function tell(type: SpecEvent['type'], { test }: Mocha.Context, text?: string): void {
  const { suites, tests } = test?.parent as Mocha.Suite
  writeSync(1, formatEvent({ type, text: text ?? (suites[0] ?? tests[0])?.file ?? '' }))
}

export const mochaHooks = {
  beforeAll(this: Mocha.Context): void {
    tell('start', this)
  },
  afterEach(this: Mocha.Context): void {
    if (this.currentTest?.isFailed()) {
      tell(
        'failure',
        this,
        `${this.currentTest.fullTitle()}: ${String(this.currentTest.err).slice(0, 300)}`
      )
    }
  },
  afterAll(this: Mocha.Context): void {
    tell('end', this)
  }
}
