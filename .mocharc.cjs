// Runs the specs for Node, or those given on the command line. test/setup.ts says what fails besides an assertion.
const { listNodeSpecs, TIMEOUT_MS } = require('./test/specs.cjs')

const isAll = !process.argv.some((argument) => argument.includes('.spec.ts'))

module.exports = {
  spec: isAll ? listNodeSpecs(process.env.TEST_RUN) : [],
  ignore: '**/*.browser.spec.ts',
  import: ['./scripts/use-sources.js'],
  require: ['test/setup.ts'],
  reporter: 'dot',
  timeout: TIMEOUT_MS,
  // Most specs wait for timers and sockets, so four processes help on two cores.
  parallel: isAll,
  jobs: 4,
  exit: true, // test/setup.ts reports what is still open
  forbidOnly: process.env.CI !== undefined
}
