// Which specs `npm test` and `npm run test:long` run.
const { globSync, readFileSync } = require('node:fs')
const { join, sep } = require('node:path')

const ROOT = join(__dirname, '..')
const isLong = process.env.TEST_LONG !== undefined
const HAS_LONG_FORM = /(?<!import { seed } from '[^']*)\/property\.ts'|\/properties\.ts'/

/** Limit for a test, in milliseconds. It only ends hanging tests. */
exports.TIMEOUT_MS = 600_000

/** Lists specs. With `TEST_LONG`, lists only the specs that it affects: they import more than the seed from `property.ts`, or `properties.ts`. */
exports.listSpecs = (patterns) =>
  globSync(patterns, { cwd: ROOT })
    .map((spec) => spec.replaceAll(sep, '/'))
    .filter((spec) => !/node_modules|^test.interop/.test(spec))
    .filter((spec) => !isLong || HAS_LONG_FORM.test(readFileSync(join(ROOT, spec), 'utf8')))
    .sort()
