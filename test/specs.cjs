// Which tests `npm test` and `npm run test:long` run. A tag in the title of a test or a suite decides:
//   none    only in `npm test`
//   [long]  in both, and larger in the long run; see helpers/property.ts
//   [slow]  only in the long run
const { globSync } = require('node:fs')
const { join, sep } = require('node:path')

const ROOT = join(__dirname, '..')

/** Limit for a test, in milliseconds. It only ends hanging tests. */
exports.TIMEOUT_MS = 600_000

/** Patterns for mocha's `grep`. */
exports.QUICK_TITLES = String.raw`^(?![^]*\[slow\])`
exports.LONG_TITLES = String.raw`\[(slow|long)\]`

/** Lists specs, without those that need other implementations or WebKit. */
exports.listSpecs = (patterns) =>
  globSync(patterns, { cwd: ROOT, exclude: (path) => path.endsWith('node_modules') })
    .map((spec) => spec.replaceAll(sep, '/'))
    .filter((spec) => !/^test\/(interop|webkit)\//.test(spec))
    .sort()
