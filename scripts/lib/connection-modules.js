// Builds the browser twin of src/node/connection-modules.ts. Noise and yamux ask for older major versions of uint8arrays,
// uint8arraylist and protons-runtime than libp2p does, so an app would bundle both. Copied into our package, they import ours.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import { root } from './package.js'

const COPIED = ['@chainsafe/libp2p-noise', '@chainsafe/libp2p-yamux', '@libp2p/websockets']

/** What @libp2p/websockets imports only for its method `_connect`, which src/node/websockets.ts replaces. */
const UNUSED = {
  '@multiformats/multiaddr-to-uri': 'multiaddrToUri',
  'p-event': 'pEvent',
  'progress-events': 'CustomProgressEvent'
}

export async function buildConnectionModules() {
  const notices = COPIED.map((name) => {
    const { version, license } = readManifest(join('node_modules', name))
    return ` * ${name} ${version}, ${license}`
  })
  await build({
    absWorkingDir: root,
    entryPoints: ['dist/node/connection-modules.js'],
    outfile: 'dist/node/connection-modules.browser.js',
    bundle: true,
    format: 'esm',
    target: 'es2022',
    sourcemap: true,
    banner: { js: ['/*! Contains code of:', ...notices, ' */'].join('\n') },
    plugins: [{ name: 'share-dependencies', setup: shareDependencies }]
  })
}

function shareDependencies(bundler) {
  const { dependencies } = readManifest('.')
  // `browser` in package.json would turn the entry into the output of the last build.
  bundler.onResolve({ filter: /./ }, ({ kind, path }) =>
    kind === 'entry-point' ? { path: join(root, path) } : undefined
  )
  bundler.onResolve({ filter: /^[^.]/ }, ({ path, importer }) => {
    const [name] = /^(@[^/]+\/)?[^/]+/.exec(path)
    if (COPIED.includes(name)) {
      return undefined
    }
    if (name in UNUSED && /@libp2p.websockets/.test(importer)) {
      return { path, namespace: 'unused' }
    }
    return name in dependencies
      ? { path, external: true, sideEffects: false }
      : { errors: [{ text: `add ${name} to the dependencies in package.json` }] }
  })
  bundler.onLoad({ filter: /./, namespace: 'unused' }, ({ path }) => ({
    contents: `export const ${UNUSED[path]} = undefined`
  }))
}

function readManifest(folder) {
  return JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8'))
}
