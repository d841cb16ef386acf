// Runs the specs that work in browsers: in Chromium, and in Firefox if it is installed. SPECS=glob selects some of them.
// BROWSERS=Chromium,Firefox,WebKit names the browsers, and fails if one is missing. `--quick` leaves out the tests with [slow],
// and EXCEPT=glob leaves out specs.
const { mkdtempSync, rmSync } = require('node:fs')
const { tmpdir } = require('node:os')
const { join } = require('node:path')
const { build } = require('esbuild')
const { listSpecs, QUICK_TITLES, TIMEOUT_MS } = require('./test/specs.cjs')

const ALL_SPECS = '{test,*/test}/**/*.spec.ts'

module.exports = async (config) => {
  await import('./scripts/use-sources.js')
  const { findChromium, findFirefox, isRoot } = await import('./test/helpers/browsers.ts')
  const { startServiceNodes } = await import('./test/browser/start-service-nodes.ts')
  const { startWebKit } = await import('./test/helpers/webkit.ts')

  process.env.CHROME_BIN = findChromium()
  const installed = ['Chromium']
  const firefox = findFirefox()
  if (firefox !== undefined) {
    process.env.FIREFOX_BIN = firefox
    installed.push('Firefox')
  }
  const leftOut = listSpecs(process.env.EXCEPT ?? [])
  const bundle = await bundleSpecs(
    listSpecs(process.env.SPECS ?? ALL_SPECS).filter(
      (spec) => !spec.endsWith('.node.spec.ts') && !leftOut.includes(spec)
    )
  )
  const { close: _, ...serviceNodes } = await startServiceNodes()

  config.set({
    frameworks: ['mocha'],
    plugins: [
      'karma-mocha',
      'karma-chrome-launcher',
      'karma-firefox-launcher',
      { 'launcher:HeadlessWebKit': ['type', WebKitLauncher], startWebKit: ['value', startWebKit] },
      { 'reporter:counts': ['type', CountsReporter] }
    ],
    files: [bundle, { pattern: `${bundle}.map`, included: false }],
    client: {
      args: config.quick ? ['--grep', QUICK_TITLES] : [],
      mocha: { timeout: TIMEOUT_MS, forbidOnly: process.env.CI !== undefined },
      serviceNodes, // test/browser/service-nodes.ts reads them
      env: { FC_SEED: process.env.FC_SEED, TEST_LONG: process.env.TEST_LONG }
    },
    browsers: (process.env.BROWSERS?.split(',') ?? installed).map((name) => `Headless${name}`),
    customLaunchers: {
      HeadlessChromium: {
        base: 'Chrome',
        flags: ['--headless', '--disable-dev-shm-usage', ...(isRoot ? ['--no-sandbox'] : [])]
      },
      HeadlessFirefox: { base: 'FirefoxHeadless' }
    },
    reporters: ['dots', 'counts'],
    hostname: '127.0.0.1',
    listenAddress: '127.0.0.1',
    singleRun: true,
    captureTimeout: 120_000,
    browserNoActivityTimeout: 2 * TIMEOUT_MS,
    // Pings are answered on the page's main thread, which a property test can keep busy for longer than the default of
    // five seconds.
    pingTimeout: 2 * TIMEOUT_MS,
    logLevel: config.LOG_WARN
  })
}

/** Karma passes the arguments by their names. */
function WebKitLauncher(baseLauncherDecorator, captureTimeoutLauncherDecorator, startWebKit) {
  baseLauncherDecorator(this)
  captureTimeoutLauncherDecorator(this)
  this.name = 'WebKit'
  this.on('start', (url) => {
    const browser = startWebKit(url)
    this.once('kill', (done) => browser.close().then(done))
    browser.ended.then((output) => {
      const hasCrashed = [this.STATE_BEING_CAPTURED, this.STATE_CAPTURED].includes(this.state)
      if (hasCrashed) {
        console.error(`WebKit has ended: ${output}`)
      }
      this._done(hasCrashed ? 'crashed' : undefined)
    })
  })
}

/** Prints how far the run is, and then the counts as mocha does. scripts/test.js reads both. */
function CountsReporter() {
  this.onSpecComplete = ({ lastResult: { success, failed, total } }, { suite }) => {
    if ((success + failed) % 25 === 0) {
      console.log(`\n${success + failed} of ${total} tests, now ${suite[0]}`)
    }
  }
  this.onRunComplete = (_, { success, failed }) => {
    console.log(`\n  ${success} passing\n  ${failed} failing`)
  }
}

/** Returns the path of the bundle. Each run has its own, because several run at a time. */
async function bundleSpecs(specs) {
  const folder = mkdtempSync(join(tmpdir(), 'waku-light-karma-'))
  process.on('exit', () => rmSync(folder, { recursive: true }))
  const outfile = join(folder, 'specs.js')
  // mocha ignores unhandled rejections; thrown, they fail the running test
  const setup = "addEventListener('unhandledrejection', ({ reason }) => { throw reason })"
  await build({
    stdin: {
      contents: [
        setup,
        ...['test/helpers/expected-errors.ts', ...specs].map((file) => `import './${file}'`)
      ].join('\n'),
      resolveDir: __dirname
    },
    bundle: true,
    outfile,
    sourcemap: true,
    target: 'es2022',
    // The service node runs in this process. The fake timers load `util` only in Node.
    external: ['waku-light-service-node', 'util'],
    ignoreAnnotations: true, // package.json declares no side effects, but specs have them
    logOverride: { 'empty-import-meta': 'silent' }, // only for the prover's worker, which test/interop runs
    define: { global: 'globalThis' }
  })
  return outfile
}
