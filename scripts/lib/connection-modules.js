// Builds the browser twin of src/node/connection-modules.ts. Noise and yamux ask for older major versions of uint8arrays,
// uint8arraylist and protons-runtime than libp2p does, so an app would bundle both. Copied into our package, they import ours.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import { root } from './package.js'

const COPIED = ['@chainsafe/libp2p-noise', '@chainsafe/libp2p-yamux', '@libp2p/websockets']

/** Imports of the copied packages that a light node in a browser never calls, with their names. They become empty functions. */
const UNUSED = {
  // For the method `_connect` of the websocket transport.
  '@multiformats/multiaddr-to-uri': ['multiaddrToUri'],
  'p-event': ['pEvent'],
  'progress-events': ['CustomProgressEvent'],
  // Noise: a light node has no metrics, and only a variable of a process turns on the log of session keys.
  './metrics.js': ['registerMetrics'],
  './logger.js': [
    'logCipherState',
    'logLocalEphemeralKeys',
    'logLocalStaticKeys',
    'logRemoteEphemeralKey',
    'logRemoteStaticKey'
  ]
}

/** Code of the copied packages that does nothing in a light node, by file. */
const DEAD_CODE = [
  // The settings are constants of ours, which yamux checks in Node.
  [/libp2p-yamux.dist.src.muxer\.js$/, /verifyConfig\(init\);/],
  // src/node/websockets.ts replaces `_connect`, and a light node has no metrics.
  [/websockets.dist.src.index\.js$/, /^( +)(async _connect\(|if \(components\.metrics)[^]*?^\1\}/gm]
]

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
  bundler.onResolve({ filter: /./ }, ({ kind, path }) => {
    if (kind === 'entry-point') {
      return { path: join(root, path) } // `browser` in package.json would turn it into the last build's output
    }
    if (path in UNUSED) {
      return { path, namespace: 'unused' }
    }
    const [name] = /^(@[^/]+\/)?[^/]+/.exec(path)
    if (name.startsWith('.') || COPIED.includes(name)) {
      return undefined
    }
    return name in dependencies
      ? { path, external: true, sideEffects: false }
      : { errors: [{ text: `add ${name} to the dependencies in package.json` }] }
  })
  for (const [filter, code] of DEAD_CODE) {
    bundler.onLoad({ filter }, ({ path }) => {
      const contents = readFileSync(path, 'utf8')
      return code.test(contents)
        ? { contents: contents.replace(code, '') }
        : { errors: [{ text: `${path} no longer has ${code}` }] }
    })
  }
  bundler.onLoad({ filter: /./, namespace: 'unused' }, ({ path }) => ({
    contents: UNUSED[path].map((name) => `export function ${name}() {}`).join('\n')
  }))
}

function readManifest(folder) {
  return JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8'))
}
