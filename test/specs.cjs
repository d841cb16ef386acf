// Which specs `npm test` and `npm run test:long` run.
const { globSync, readFileSync } = require('node:fs')
const { join, sep } = require('node:path')

const ROOT = join(__dirname, '..')
const isLong = process.env.TEST_LONG !== undefined

/** Limit for a test, in milliseconds. It only ends hanging tests. */
exports.TIMEOUT_MS = 600_000

/** Lists specs. With `TEST_LONG`, lists only the specs that it affects: they import `property.ts`, directly or through `properties.ts`. */
exports.listSpecs = (patterns) =>
  globSync(patterns, { cwd: ROOT })
    .map((spec) => spec.replaceAll(sep, '/'))
    .filter((spec) => !/node_modules|^test.interop/.test(spec))
    .filter(
      (spec) => !isLong || /\/propert(y|ies)\.ts'/.test(readFileSync(join(ROOT, spec), 'utf8'))
    )
    .sort()
