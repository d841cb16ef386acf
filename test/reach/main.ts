// `npm run test:reach`: installs the packed package into a project, and runs the same few lines in every set-up: they publish a
// message and read it back. `-- Deno` runs the set-ups with this word in their name. `-- all` runs all, which docs/reference/platforms.md
// sums up, and compares the sizes of their bundles. Only `-- all` installs the newest versions; other runs install those of a fixed date.
import { execFile, execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { brotliCompressSync } from 'node:zlib'
import { chromium, type Page } from 'playwright-core'
import { readSdkSample } from '../../scripts/lib/sdk-guide.js'
import { startServiceNodes } from '../browser/start-service-nodes.ts'
import { chromiumOptions } from '../helpers/browsers.ts'
import { INSTALL_DATE, installDateEnv } from '../helpers/install-date.ts'
import { readFirstProgram } from '../samples/first-programs.ts'

interface Setup {
  readonly name: string
  /** Runs in the project. Prints the message, unless there is a `page`. */
  readonly command?: string
  /** The module or HTML file that a browser loads, relative to the project. It defines a global function `run`. */
  readonly page?: string
  /** The name of the function, if it is not `run`. */
  readonly call?: string
  readonly csp?: string
  /** It installs into a folder of its own, so it can run beside the others. */
  readonly isApart?: boolean
}

const STRICT = "default-src 'none'; script-src 'self'; connect-src ws://127.0.0.1:*"
const ESBUILD = 'npx esbuild page.js --bundle --minify --format=esm --outfile=out/esbuild/page.js'
const REACT =
  'npx esbuild react.jsx --bundle --jsx=automatic --format=esm --outfile=out/react/page.js'
const MINI =
  'npx esbuild page.js --bundle --minify --format=esm --alias:waku-light/node=waku-light/node/mini --outfile=out/mini/page.js'
const VITE = 'npx vite build --logLevel error --base ./ --outDir out/vite'
const WEBPACK =
  'npx webpack ./page.js --mode production --stats errors-only --output-path out/webpack'
const ROLLUP =
  'npx rollup --silent --config && npx esbuild --minify out/rollup/page.js --allow-overwrite --outfile=out/rollup/page.js'
// Parcel reads package.json beside the lock file.
const PARCEL =
  'touch yarn.lock && npx parcel build page.js --no-cache --no-source-maps --dist-dir out/parcel'
const METRO =
  'mkdir -p out/metro && cd metro && npx metro build ../page.js --config metro.config.cjs --out ../out/metro/page.js'
const NEXT = `NEXT_TELEMETRY_DISABLED=1 npx next build next >&2 && sed -n 's:.*<p>\\([^<]*\\)</p>.*:\\1:p' next/out/index.html`
const WORKERD = `${ESBUILD.replaceAll('page.js', 'workerd.js')} && npx workerd test workerd.capnp`

const FRAMEWORKS = 'npx vite build --logLevel error --config vite.frameworks.js'
/** The last commit of this clone. */
const GIT_URL = `git+${new URL('../..', import.meta.url).href.slice(0, -1)}`
const TARBALL = '"$PROJECT"/waku-light-[0-9]*.tgz'
const PNPM = '"$PROJECT"/node_modules/.bin/pnpm'

const DENO = 'node_modules/.bin/deno run --allow-all'
const BUN = 'node_modules/.bin/bun run'

/** What CI runs. */
const SELECTION: readonly Setup[] = [
  { name: 'Vite', command: VITE, page: 'out/vite/page.js' },
  { name: 'Vite, in a worker', page: 'out/vite/workers.js', call: 'runInWorker' },
  { name: 'Vite, in a shared worker', page: 'out/vite/workers.js', call: 'runInSharedWorker' },
  { name: 'Vite, in a service worker', page: 'out/vite/workers.js', call: 'runInServiceWorker' },
  { name: 'webpack', command: WEBPACK, page: 'out/webpack/main.js' },
  { name: 'esbuild', command: ESBUILD, page: 'out/esbuild/page.js' },
  { name: 'esbuild, with waku-light/node/mini', command: MINI, page: 'out/mini/page.js' },
  { name: 'Rollup', command: ROLLUP, page: 'out/rollup/page.js' },
  { name: 'a strict Content-Security-Policy', page: 'out/esbuild/page.js', csp: STRICT },
  { name: 'a sandboxed page', page: 'out/esbuild/page.js', csp: 'sandbox allow-scripts' },
  { name: 'Node, import', command: `${process.execPath} main.js` },
  { name: 'Node, require', command: `${process.execPath} main.cjs` },
  { name: 'Deno', command: 'npx deno run --allow-all main.js' },
  { name: 'Bun', command: 'npx bun run main.js' },
  withLargeMessages('Node', process.execPath),
  withLargeMessages('Deno', DENO),
  withLargeMessages('Bun', BUN),
  withSqlite('Deno', DENO),
  withSqlite('Bun', BUN),
  { name: 'Vue', command: FRAMEWORKS, page: 'out/frameworks/vue.js' },
  { name: 'Svelte', command: FRAMEWORKS, page: 'out/frameworks/svelte.js' },
  ...['Vue', 'Svelte'].map((framework) => ({
    name: `${framework}, with the feed of the guide`,
    command: FRAMEWORKS,
    page: 'out/frameworks/feeds.js',
    call: `runIn${framework}`
  })),
  inEmptyProject('npm, from git', `npm install "${GIT_URL}"`),
  inEmptyProject('pnpm, from tarballs', `${PNPM} add ${TARBALL}`),
  withSdkAlias('Vite', 'npx vite build --logLevel error --config sdk/vite.config.js'),
  withSdkAlias('webpack', 'npx webpack --stats errors-only --config sdk/webpack.config.js'),
  afterSwitch('npm'),
  afterSwitch('pnpm'),
  { name: 'waku-light-rln in Node', command: `${process.execPath} prover.js` },
  inJest('Jest', `--config '{ "transform": {} }'`),
  inJest('Jest, with jsdom and a set-up file', '--config jest.config.json'),
  typeCheck('6')
]

/** The full set has these, too. They need {@link OTHER_PACKAGES}. */
const OTHERS: readonly Setup[] = [
  // The selection has each package manager and each source once.
  inEmptyProject('npm, from tarballs', `npm install ${TARBALL}`),
  inEmptyProject(
    'pnpm, from git',
    `${PNPM} add "--allow-build=waku-light@${GIT_URL}" "${GIT_URL}"`
  ),
  { name: 'Parcel', command: PARCEL, page: 'out/parcel/page.js' },
  { name: 'Metro', command: METRO, page: 'out/metro/page.js' },
  { name: 'React in strict mode', command: REACT, page: 'out/react/page.js' },
  { name: 'Next, in a server component', command: NEXT },
  { name: 'Next, in a client component', page: 'next/out/index.html' }, // built with the one above
  {
    name: 'Next, with the feed of the guide',
    command: `"${process.execPath}" ../../test/reach/next-feed.ts`
  },
  inVitest('Vitest', ''),
  inVitest('Vitest, with happy-dom', '--environment happy-dom'),
  inVitest('Vitest, with jsdom and a set-up file', '--config vitest.jsdom.js'),
  { name: 'Cloudflare workerd', command: WORKERD },
  ...['5.7', '5.8', '5.9', '7'].map(typeCheck)
]

/** These take minutes to install. */
const OTHER_PACKAGES = [
  '@babel/plugin-transform-modules-commonjs@7',
  '@lezer/lr@1.4.8', // Parcel 2.16 fails with 1.4.14
  '@waku/sdk@0.0.36',
  'happy-dom@21',
  'jsdom@29',
  'metro@0.88',
  'next@16',
  'parcel@2',
  'process@0.11', // Parcel needs it for @waku/sdk
  'react@19',
  'react-dom@19',
  'typescript5.7@npm:typescript@5.7',
  'typescript5.8@npm:typescript@5.8',
  'typescript5.9@npm:typescript@5.9',
  'typescript7@npm:typescript@7',
  'vitest@5',
  'workerd@1',
  'ws@8'
]

/** Set-ups whose bundles are compared. */
const BUNDLERS = ['Vite', 'webpack', 'esbuild', 'Rollup', 'Parcel']

/** Only ends a process that hangs, such as a runtime that does not exit after `close()`. */
const TIMEOUT_S = 900

const root = fileURLToPath(new URL('../../', import.meta.url))
const project = join(root, '.cache/reach')
const run = promisify(execFile)
/** The commands that have run. Some build the pages of several set-ups. */
const built = new Set<string | undefined>()

const [, , word] = process.argv
const isFull = word === 'all'
const setups =
  word === undefined
    ? SELECTION
    : [...SELECTION, ...OTHERS].filter(({ name }) => isFull || name.includes(word))

console.log(`installing the package and the bundlers, as of ${isFull ? 'today' : INSTALL_DATE}`)
// npm would ask the registry for advisories and for its own updates in each installation.
Object.assign(process.env, {
  npm_config_audit: 'false',
  npm_config_fund: 'false',
  npm_config_update_notifier: 'false',
  ...(!isFull && installDateEnv())
})
install()
const nodes = await startServiceNodes()
const browser = await chromium.launch(chromiumOptions())
let failing = 0
const apart = setups.filter(({ isApart }) => isApart)
await Promise.all([
  checkAll(apart),
  checkAll(setups.filter(({ isApart }) => !isApart)).then(() => checkAll(apart))
])
if (isFull) {
  console.table(await compareSizes())
}
await browser.close()
await nodes.close()
console.log(`\n  ${setups.length - failing} passing\n  ${failing} failing`)
process.exit(failing === 0 ? 0 : 1)

/** Takes one set-up after the other off a list. */
async function checkAll(waiting: Setup[]): Promise<void> {
  for (let setup = waiting.shift(); setup !== undefined; setup = waiting.shift()) {
    const [index, start] = [setups.indexOf(setup), performance.now()]
    const problem = await check(setup, `setup-${index}`).catch(
      (error: Error & { stdout?: string }) => `${error.message}${error.stdout ?? ''}`
    )
    failing += problem === undefined ? 0 : 1
    const title = `${setup.name} (${Math.round((performance.now() - start) / 1_000)} s)`
    console.log(problem === undefined ? `ok      ${title}` : `FAILED  ${title}: ${problem}`)
  }
}

function typeCheck(version: string): Setup {
  return {
    name: `TypeScript ${version}`,
    command: `node node_modules/typescript${version}/bin/tsc --noEmit -p . && echo "$NAME"`
  }
}

function withLargeMessages(name: string, runtime: string): Setup {
  return {
    name: `${name}, with 100 kB through each entry point`,
    command: `RUNTIME="${runtime}" ${runtime} entry-points.js`
  }
}

/** Starts a bot three times on one file, the second time in Node. Each runtime must keep the other out meanwhile. */
function withSqlite(name: string, runtime: string): Setup {
  const steps = [
    `OTHER_RUNTIME="${process.execPath}" ${runtime} bot.js 1`,
    `OTHER_RUNTIME="${runtime}" ${process.execPath} bot.js 2`,
    `${runtime} bot.js 3`,
    'echo "$NAME"'
  ]
  return { name: `${name} and Node, in turns on one SQLite file`, command: steps.join(' && ') }
}

function inVitest(name: string, flags: string): Setup {
  return { name, command: `npx vitest run --testTimeout 0 ${flags} >&2 && echo "$NAME"` }
}

function inJest(name: string, flags: string): Setup {
  const jest = "npx jest --roots jest --testRegex 'jest\\.js$' --testTimeout 600000"
  return {
    name,
    command: `NODE_OPTIONS=--experimental-vm-modules ${jest} ${flags} >&2 && echo "$NAME"`
  }
}

function withSdkAlias(bundler: string, command: string): Setup {
  return {
    name: `waku-light-sdk, as an alias in ${bundler}`,
    command,
    page: `out/sdk-${bundler}/page.js`
  }
}

function afterSwitch(manager: string): Setup {
  return {
    name: `waku-light-sdk, after npm run switch in a project of ${manager}`,
    command: `"${process.execPath}" ../../test/reach/switch.ts ${manager}`,
    isApart: true
  }
}

/** Installs the library with a command, and the service node with it. The project is outside of the clone, whose packages it must not find. */
function inEmptyProject(name: string, installLibrary: string): Setup {
  const steps = [
    'PROJECT=$PWD && EMPTY=$(mktemp -d) && cd "$EMPTY"',
    `trap 'rm -rf "$EMPTY"' EXIT`,
    `echo '{ "type": "module" }' > package.json`,
    `${installLibrary} "$PROJECT"/waku-light-service-node-*.tgz >&2`,
    'cp "$PROJECT"/pages.js "$PROJECT"/command.js "$PROJECT"/readme.js .',
    'node readme.js > printed && grep -qx published printed && grep -qx hello printed',
    'node command.js && node pages.js'
  ]
  return { name, command: steps.join(' && '), isApart: true }
}

/** Installs the packed package, and what the set-ups need. */
function install(): void {
  rmSync(project, { recursive: true, force: true }) // npm would keep the versions of an earlier run.
  cpSync(join(root, 'test/reach/project'), project, { recursive: true })
  const options = { cwd: project, encoding: 'utf8' } as const
  const pack = (folder: string): string =>
    `./${execFileSync('npm', ['pack', '--ignore-scripts', '--silent', join(root, folder)], options).trim()}`
  const tarballs = ['.', 'sdk', 'rln'].map(pack)
  pack('service-node')
  cpSync(join(root, 'rln/test/vectors/rln-keystore.json'), join(project, 'keystore.json'))
  writeFileSync(join(project, 'sdk/alias.js'), readSdkSample('alias'))
  writeFileSync(join(project, 'readme.js'), readFirstProgram('clients', 'process.env.SERVICE_NODE'))
  const feedGuide = readFileSync(join(root, 'docs/feed.md'), 'utf8')
  for (const [, type, code = ''] of feedGuide.matchAll(/^```(vue|svelte)\n([^`]*)/gm)) {
    writeFileSync(join(project, `Feed.${type}`), code)
  }
  const guide = readFileSync(join(root, 'docs/more/testing.md'), 'utf8')
  writeFileSync(join(project, 'jsdom-setup.js'), /```js\n([^`]*'ws'[^`]*)/.exec(guide)?.[1] ?? '')
  const [, jestSetup = '', jestConfig = ''] =
    /## Tests with Jest[^]*?```js\n([^`]*)[^]*?```json\n([^`]*)/.exec(guide) ?? []
  writeFileSync(join(project, 'jest.setup.cjs'), jestSetup)
  writeFileSync(join(project, 'jest.config.json'), jestConfig)
  const others = setups.some((setup) => OTHERS.includes(setup)) ? OTHER_PACKAGES : []
  const args = ['install', '--no-package-lock', '--loglevel=error', ...tarballs, ...others]
  execFileSync('npm', args, options)
}

/** Returns what is wrong, or undefined. */
async function check(setup: Setup, name: string): Promise<string | undefined> {
  const serviceNode = nodes.addresses[0]?.[0] ?? ''
  const env = { SERVICE_NODE: serviceNode, TCP_NODE: nodes.tcpAddress, NAME: name }
  const isBuilt = setup.page !== undefined && built.has(setup.command)
  const printed = isBuilt ? '' : await runCommand(setup.command, env)
  built.add(setup.command)
  const result = setup.page === undefined ? printed : await runPage(setup, [serviceNode, name])
  return result === name ? undefined : `read '${result}'`
}

async function runCommand(command = '', env: NodeJS.ProcessEnv = {}): Promise<string> {
  const args = [String(TIMEOUT_S), 'sh', '-c', command]
  const { stdout } = await run('timeout', args, { cwd: project, env: { ...process.env, ...env } })
  return stdout.trim()
}

/** Calls the function of a page. */
async function runPage(setup: Setup, args: readonly string[]): Promise<string> {
  const { page, close } = await openPage(setup)
  try {
    return await page.evaluate(`${setup.call ?? 'run'}(...${JSON.stringify(args)})`)
  } finally {
    await close()
  }
}

/** An open page, and the scripts that it has loaded. */
interface OpenPage {
  readonly page: Page
  readonly scripts: readonly Buffer[]
  close(): Promise<void>
}

/** Serves the project, and opens the page of a set-up. */
async function openPage({ page: file = '', call = 'run', csp }: Setup): Promise<OpenPage> {
  const scripts: Buffer[] = []
  const server = createServer(({ url = '' }, response) => {
    const isScript = url.endsWith('.js')
    response.setHeader('content-type', isScript ? 'text/javascript' : 'text/html')
    response.setHeader('access-control-allow-origin', '*') // for sandboxed pages
    if (csp !== undefined) {
      response.setHeader('content-security-policy', csp)
    }
    if (isScript) {
      scripts.push(readFileSync(join(project, url)))
      response.end(scripts.at(-1))
    } else if (file.endsWith('.html')) {
      response.end(readFileSync(join(project, file)))
    } else {
      response.end(`<!doctype html><body><script type="module" src="/${file}"></script>`)
    }
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const page = await browser.newPage()
  page.setDefaultTimeout(TIMEOUT_S * 1_000)
  const close = async (): Promise<void> => {
    await page.close()
    server.close()
  }
  try {
    await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`)
    await page.waitForFunction(`globalThis.${call} !== undefined`)
    return { page, scripts, close }
  } catch (error) {
    await close()
    throw error
  }
}

/** Returns a table of what a browser downloads for app.js, and for the same app with @waku/sdk. */
async function compareSizes(): Promise<Record<string, Record<string, string>>> {
  const bundlers = setups.filter(({ name }) => BUNDLERS.includes(name))
  const sizes: Record<string, Record<string, string>> = {}
  for (const app of ['app.js', 'app-waku-sdk.js']) {
    cpSync(join(root, 'test/reach/project', app), join(project, 'app.js'))
    for (const setup of bundlers) {
      await runCommand(setup.command)
      const { scripts, close } = await openPage(setup)
      await close()
      const bytes = scripts.reduce((sum, script) => sum + brotliCompressSync(script).length, 0)
      sizes[setup.name] = { ...sizes[setup.name], [app]: `${Math.round(bytes / 1_000)} kB` }
    }
  }
  return sizes
}
