// `npm test` runs the quick tests, and `npm run test:long` all others. test/specs.cjs says which test belongs where.
// Names after `--` select jobs, as in `npm run test:long -- node firefox`.
import { globSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { resolve } from 'node:path'
import { chooseChromium } from '../test/helpers/browsers.ts'
import {
  CHROMIUM,
  describeFailure,
  describeSkip,
  isCi,
  SYMBOLIC_LINKS
} from '../test/helpers/needs.ts'
import { isQuickSpec, listNodeSpecs, listSpecs } from '../test/specs.cjs'
import { runJobs } from './lib/jobs.ts'
import { listParts, listSlowest } from './lib/test-summary.ts'

/** Node.js cannot run these. */
const BROWSER_SPECS = ['{test,*/test}/**/*.browser.spec.ts']
/** What `npm test` runs in Chromium: the two clients over real sockets, and some of the specs that need a browser. */
const QUICK_IN_CHROMIUM = [
  'test/conformance/light-push.spec.ts',
  'test/conformance/store.spec.ts',
  ...listSpecs(BROWSER_SPECS).filter(isQuickSpec)
]
/** Further specs of storage and tabs. */
const STORAGE_SPECS = [
  'test/extras/outbox/storage.spec.ts',
  'test/extras/outbox/tabs.spec.ts',
  'test/extras/channel/channel.spec.ts'
]
/** Each browser has its own WebCrypto. */
const HASH_SPEC = 'test/store/large-messages.spec.ts'
/** These use no socket, storage or WebCrypto. Chromium has the engine of Node.js, so only Firefox repeats them. */
const PURE_SPECS = listSpecs([
  'test/light-push/*/*.spec.ts',
  'test/store/*/*.spec.ts',
  'test/extras/sync/*.spec.ts'
]).filter((spec) => !spec.endsWith('.browser.spec.ts'))
/** These simulate many histories on code that other specs run in browsers too. */
const SIMULATIONS = [
  'test/light-push/**/*.property.spec.ts',
  'test/store/**/*.property.spec.ts',
  'test/store/follow/follow-costs.spec.ts'
]
/** Without a seed, these commands draw one. */
const SEED = process.env.FC_SEED === undefined ? '' : ` --seed ${process.env.FC_SEED}`

const QUICK = {
  // A third process uses the time in which specs wait. Each further one would load and optimize the library again.
  node: inNode('quick', availableParallelism() > 2 ? 4 : 3),
  chromium: karma('Chromium', { only: QUICK_IN_CHROMIUM })
}

/** Jobs that can use only one core come first. The specs for Node come last, and keep all cores busy until the end. */
const LONG = {
  reach: script('test/reach/main.ts'),
  interop: interop(),
  firefox: karma('Firefox', { except: SIMULATIONS }, '--quick'),
  'chaos-pages': script(`test/chaos/main.ts --channel --messages 150${SEED}`),
  chaos: script(`test/chaos/main.ts --count 3${SEED}`),
  chromium: karma('Chromium', { except: [...QUICK_IN_CHROMIUM, ...PURE_SPECS, ...SIMULATIONS] }),
  webkit: karma('WebKit', { only: [...BROWSER_SPECS, ...STORAGE_SPECS, HASH_SPEC] }, '--quick'),
  // The manual's first programs, and a channel in two real tabs.
  'webkit-pages': { command: 'mocha "test/webkit/*.spec.ts"' },
  fuzz: script(`--expose-gc test/fuzz/main.ts --frames 5000${SEED}`),
  mini: {
    ...mocha('--jobs 3 "test/node/*.node.spec.ts"', listSpecs('test/node/*.node.spec.ts')),
    env: { LIGHT_NODE: 'mini' }
  },
  node: inNode('long', 5, { TEST_LONG: '1' })
}

const isLong = process.argv.includes('--long')
const jobs = isLong ? LONG : QUICK
const names = process.argv.slice(2).filter((name) => name !== '--long')
const unknown = names.find((name) => !Object.hasOwn(jobs, name))
if (unknown !== undefined) {
  console.error(`There is no job '${unknown}'. The jobs are: ${Object.keys(jobs).join(', ')}.`)
  process.exit(2)
}

chooseChromium()
const missing = [CHROMIUM, SYMBOLIC_LINKS].filter((need) => !need.isMet())
if (missing.includes(CHROMIUM)) {
  if (isCi || isLong || names.includes('chromium')) {
    console.error(describeFailure(CHROMIUM))
    process.exit(1)
  }
  delete jobs.chromium
}

process.env.NODE_COMPILE_CACHE ??= resolve('.cache/compiled')
const { failed } = await runJobs(
  names.length === 0 ? jobs : Object.fromEntries(names.map((name) => [name, jobs[name]])),
  { lanes: isLong ? 3 : 2, intervalMs: isLong ? 30_000 : 10_000, print: console.log, summarize }
)
for (const need of missing) {
  console.log(`\n${describeSkip(need)}`)
}
process.exitCode = failed === 0 ? 0 : 1

function summarize(results) {
  return [...(isLong ? [] : listParts(results)), ...listSlowest(results), '']
}

function inNode(run, processes, env) {
  return {
    ...mocha(`--require test/selection.ts --jobs ${processes}`, listNodeSpecs(run)),
    env: { ...env, TEST_RUN: run }
  }
}

function mocha(args, specs) {
  return { command: `mocha --parallel --require test/progress.ts ${args}`, specs }
}

function karma(browser, { only, except }, flag = '') {
  return {
    command: `karma start karma.conf.cjs ${flag}`,
    env: {
      BROWSERS: browser,
      ...(only && { SPECS: joinGlobs(only) }),
      ...(except && { EXCEPT: joinGlobs(except) })
    }
  }
}

/** Throws if a pattern matches nothing, since a spec that has moved would otherwise drop out unnoticed. */
function joinGlobs(globs) {
  const stale = globs.find((glob) => listSpecs(glob).length === 0)
  if (stale !== undefined) {
    throw new Error(`no spec matches ${stale}`)
  }
  return globs.length === 1 ? globs[0] : `{${globs.join()}}`
}

function script(args) {
  return { command: `node --import=./scripts/use-sources.js ${args}`, mayWarn: true }
}

/** Runs the other implementations, and then go-waku again with the small host. */
function interop() {
  const specs = globSync('test/interop/*.spec.ts').sort()
  const onMini = specs.filter((spec) =>
    /go-waku-(conformance|discovery|filter|service-node|store-node)/.test(spec)
  )
  const commands = [
    'npm run --silent pretest:interop',
    mocha(`--jobs 2 ${specs.join(' ')}`).command,
    `LIGHT_NODE=mini ${mocha(`--jobs 2 ${onMini.join(' ')}`).command}`
  ]
  return { command: commands.join(' && '), specs, mayWarn: true }
}
