// Builds sdk/dist/original: the class ReliableChannel of @waku/sdk, with its types and licences. As a dependency, the SDK would
// install a second libp2p in every app, and an override of its name could replace it with ours.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join, posix } from 'node:path'
import { build } from 'esbuild'
import { formatNotices, listBundledPackages } from './notices.js'
import { root } from './package.js'

const OUTPUT = join(root, 'sdk/dist/original')
const ORIGINAL = 'waku-sdk-original'
const ENTRY = `${ORIGINAL}/dist/reliable_channel/index.js`

/** Dependencies of waku-light-sdk, which an app has anyway. */
const SHARED = ['@libp2p/interface', '@waku/interfaces']

/** The packages that declare the types of the class. */
const TYPED = [ORIGINAL, '@waku/sds', '@waku/proto']

/** Smaller modules in place of these. */
const REPLACED = {
  // It reads localStorage on import, which makes Node print a warning. The log is off unless an app turns it on.
  debug: 'export default () => () => {}',
  // SDS calls only this function. The library mentions `global` and `Function()`, which some bundlers polyfill or refuse.
  lodash: `export default {
    uniqBy(items, key) {
      const seen = new Set()
      return items.filter((item) => !seen.has(item[key]) && seen.add(item[key]))
    }
  }`
}

export async function buildOriginalChannel() {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: [locate(ENTRY)],
    bundle: true,
    format: 'esm',
    target: 'es2022',
    external: SHARED,
    write: false,
    metafile: true,
    tsconfigRaw: {},
    plugins: [{ name: 'leave-out-unused', setup: leaveOutUnused }]
  })
  const packages = listBundledPackages(metafile)
  const titles = new Set(packages.map(({ title }) => ` * ${title}`))
  const banner = ['/*! Contains code of these packages. See LICENSES.txt.', ...titles, ' */']
  write('index.js', [...banner, outputFiles[0].text].join('\n'))
  write('LICENSES.txt', formatNotices(packages))
  write('index.d.ts', `export * from './${ENTRY.replace(ORIGINAL, 'sdk')}'\n`)
  copyTypes(ENTRY, new Set())
}

function leaveOutUnused(bundler) {
  bundler.onResolve({ filter: /./ }, async ({ path, kind, resolveDir, pluginData }) => {
    if (pluginData === 'resolving' || kind !== 'import-statement' || SHARED.includes(path)) {
      return undefined
    }
    if (path in REPLACED) {
      return { path, namespace: 'replaced' }
    }
    // Waku's packages do not declare that they have no side effects, so one function of @waku/core would bring libp2p.
    const found = await bundler.resolve(path, { kind, resolveDir, pluginData: 'resolving' })
    return { path: found.path, errors: found.errors, sideEffects: false }
  })
  bundler.onLoad({ filter: /./, namespace: 'replaced' }, ({ path }) => ({
    contents: REPLACED[path]
  }))
}

/** Copies the declarations of a module, and those that they import. */
function copyTypes(module, copied) {
  if (copied.has(module)) {
    return
  }
  copied.add(module)
  const file = module.replace(/\.js$/, '.d.ts')
  const text = readFileSync(locate(file), 'utf8').replace(
    /(?<= from ["'])[^"']+(?=["'];)/g,
    (specifier) => {
      if (specifier.startsWith('.')) {
        copyTypes(posix.join(module, '..', specifier), copied)
      } else if (TYPED.includes(specifier)) {
        copyTypes(`${specifier}/dist/index.js`, copied)
        return posix.relative(posix.dirname(module), `${specifier}/dist/index.js`)
      }
      return specifier
    }
  )
  write(file.replace(ORIGINAL, 'sdk'), text)
}

/** Finds a file of an installed package, even if the package does not export it. */
function locate(file) {
  const folders = createRequire(join(root, 'sdk/package.json')).resolve.paths(file)
  const found = folders.map((folder) => join(folder, file)).find(existsSync)
  if (found === undefined) {
    throw new Error(`${file} is not installed; run npm ci`)
  }
  return found
}

/** Leaves an unchanged file alone, because running tests import it. */
function write(name, text) {
  const file = join(OUTPUT, name)
  if (!existsSync(file) || readFileSync(file, 'utf8') !== text) {
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, text)
  }
}
