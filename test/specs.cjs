// Which tests `npm test` and `npm run test:long` run. parts.cjs names the specs of `npm test`, and the long run has all others.
// Within those specs, a tag in the title of a test or a suite decides:
//   none    only in `npm test`
//   [long]  in both, and larger in the long run; see helpers/property.ts
//   [slow]  only in the long run
const { globSync } = require('node:fs')
const { join, relative, resolve, sep } = require('node:path')
const { PARTS } = require('./parts.cjs')

const ROOT = join(__dirname, '..')
/** These take minutes, so the long run starts them first. */
const LONGEST = /^test\/(releases|time-limits)\//

/** Limit for a test, in milliseconds. It only ends hanging tests. */
exports.TIMEOUT_MS = 600_000

/** Patterns for mocha's `grep`. */
exports.QUICK_TITLES = String.raw`^(?![^]*\[slow\])`
exports.LONG_TITLES = String.raw`\[(slow|long)\]`

/** Lists specs, without those that need other implementations or WebKit. */
exports.listSpecs = (patterns) =>
  globSync(patterns, { cwd: ROOT, exclude: (path) => path.endsWith('node_modules') })
    .map(toSpec)
    .filter((spec) => !/^test\/(interop|webkit)\//.test(spec))
    .sort()

/** Lists the specs that Node.js loads in a run, in their order. Without a run, lists them all. */
exports.listNodeSpecs = (run) =>
  exports
    .listSpecs('{test,*/test}/**/*.spec.ts')
    .filter((spec) => !spec.endsWith('.browser.spec.ts'))
    .filter((spec) => run !== 'quick' || exports.isQuickSpec(spec))
    .sort((a, b) => LONGEST.test(b) - LONGEST.test(a))

/** Returns the part of a spec, and the name that its lists have for the spec. */
exports.findPart = (file) => {
  const spec = toSpec(file)
  for (const part of PARTS) {
    const path = part.paths.find((one) => spec.startsWith(one))
    if (path !== undefined) {
      const inFolder = spec.slice(path.lastIndexOf('/') + 1)
      return { part, name: inFolder.replace(/(\.node|\.browser)?\.spec\.ts$/, '') }
    }
  }
  throw new Error(`${spec} belongs to no part: add its folder to test/parts.cjs`)
}

exports.isQuickSpec = (file) => {
  const { part, name } = exports.findPart(file)
  return part.quick?.includes(name) ?? !part.long?.includes(name)
}

/** True if Node.js runs a test in the `quick` or the `long` run. */
exports.isInRun = (run, file, title) =>
  exports.isQuickSpec(file)
    ? RegExp(run === 'quick' ? exports.QUICK_TITLES : exports.LONG_TITLES).test(title)
    : run === 'long'

function toSpec(file) {
  return relative(ROOT, resolve(ROOT, file)).replaceAll(sep, '/')
}
