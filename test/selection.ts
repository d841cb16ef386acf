// Keeps only the tests of the run that `TEST_RUN` names. Mocha's `grep` cannot do that, because it sees no file names.
import { isInRun, type Run } from './specs.cjs'

export function select(suite: Mocha.Suite, run: Run): void {
  suite.tests = suite.tests.filter((test) => isInRun(run, test.file ?? '', test.fullTitle()))
  for (const inner of suite.suites) {
    select(inner, run)
  }
}

export const mochaHooks = {
  beforeAll(this: Mocha.Context): void {
    select(this.test?.parent as Mocha.Suite, process.env['TEST_RUN'] as Run)
  }
}
