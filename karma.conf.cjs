// Runs the specs that work in browsers: in Chromium, and in Firefox if it is installed. SPECS=glob selects some of them.
// BROWSERS=Chromium,Firefox names the browsers, and fails if one is missing.
const { join } = require('node:path')
const { build } = require('esbuild')
const { listSpecs, TIMEOUT_MS } = require('./test/specs.cjs')

const BUNDLE = join(__dirname, '.cache/karma/specs.js')

/** With `--short`, as in `npm test`: the main specs of IndexedDB, WebCrypto and websockets. The others run only in Node then. */
const SHORT_SPECS = [
  '{test,*/test}/**/*.browser.spec.ts',
  'test/{channel,conformance}/*.spec.ts',
  'test/{encryption/encryption,files/round-trip,node/crypto}.spec.ts'
]

module.exports = async (config) => {
  await import('./scripts/use-sources.js')
  const { findChromium, findFirefox, isRoot } = await import('./test/helpers/browsers.ts')
  const { startServiceNodes } = await import('./test/browser/start-service-nodes.ts')

  process.env.CHROME_BIN = findChromium()
  const installed = ['Chromium']
  const firefox = findFirefox()
  if (firefox !== undefined) {
    process.env.FIREFOX_BIN = firefox
    installed.push('Firefox')
  }
  await bundleSpecs(
    process.env.SPECS ?? (config.short ? SHORT_SPECS : '{test,*/test}/**/*.spec.ts')
  )
  const { close: _, ...serviceNodes } = await startServiceNodes()

  config.set({
    frameworks: ['mocha'],
    plugins: [
      'karma-mocha',
      'karma-chrome-launcher',
      'karma-firefox-launcher',
      { 'reporter:counts': ['type', CountsReporter] }
    ],
    files: [BUNDLE, { pattern: `${BUNDLE}.map`, included: false }],
    client: {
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

/** Prints the counts as mocha does, for scripts/test.js and .ci/run. */
function CountsReporter() {
  this.onRunComplete = (_, { success, failed }) => {
    console.log(`\n  ${success} passing\n  ${failed} failing`)
  }
}

async function bundleSpecs(patterns) {
  const specs = listSpecs(patterns).filter((spec) => !spec.endsWith('.node.spec.ts'))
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
    outfile: BUNDLE,
    sourcemap: true,
    target: 'es2022',
    external: ['waku-light-service-node'], // runs in this process
    ignoreAnnotations: true, // package.json declares no side effects, but specs have them
    logOverride: { 'empty-import-meta': 'silent' }, // only for the prover's worker, which test/interop runs
    define: { global: 'globalThis' }
  })
}
