// Tells scripts/test.js what mocha's workers are doing. A reporter would hear of a file only when it has ended.
import { formatEvent, type SpecEvent } from '../scripts/lib/spec-progress.ts'

/** Bound now, because some specs replace it. */
const write = process.stdout.write.bind(process.stdout)

function tell(type: SpecEvent['type'], { test }: Mocha.Context, text?: string): void {
  const { suites, tests } = test?.parent as Mocha.Suite
  // Unlike `writeSync`, this does not fail if the pipe is full.
  write(formatEvent({ type, text: text ?? (suites[0] ?? tests[0])?.file ?? '' }))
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
