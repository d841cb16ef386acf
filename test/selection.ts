// Keeps only the tests of the run that `TEST_RUN` names. Mocha's `grep` cannot do that, because it sees no file names.
import { isInRun, type Run } from './specs.cjs'

const run = process.env['TEST_RUN'] as Run

function select(suite: Mocha.Suite): void {
  suite.tests = suite.tests.filter((test) => isInRun(run, test.file ?? '', test.fullTitle()))
  suite.suites.forEach(select)
}

export const mochaHooks = {
  beforeAll(this: Mocha.Context): void {
    select(this.test?.parent as Mocha.Suite)
  }
}
