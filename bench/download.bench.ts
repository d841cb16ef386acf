// The download of one app that publishes a message and reads it back, on waku-light and on @waku/sdk.
// `npm run test:reach` runs that app.
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { brotliCompressSync, gzipSync } from 'node:zlib'
import * as esbuild from 'esbuild'
import * as vite from 'vite'
import { keepResults, packageVersion, printTable, type Row } from './lib/results.ts'

/** Each client's app, and a folder from which its imports lead to the built package. */
const APPS = {
  'waku-light': { file: 'test/reach/project/app.js', folder: '.' },
  '@waku/sdk': { file: 'test/reach/project/app-waku-sdk.js', folder: 'test/interop/js-waku' }
}
const BUNDLERS = { Vite: bundleWithVite, esbuild: bundleWithEsbuild }

const rows: Row[] = []
for (const [bundler, bundle] of Object.entries(BUNDLERS)) {
  for (const [client, { file, folder }] of Object.entries(APPS)) {
    const app = `${readFileSync(file, 'utf8')}\nglobalThis.run = run`
    const scripts = await bundle(app, resolve(folder))
    rows.push({
      bundler,
      client,
      brotliKB: totalKB(scripts.map((script) => brotliCompressSync(script))),
      gzipKB: totalKB(scripts.map((script) => gzipSync(script)))
    })
  }
}
printTable(rows)
keepResults('download', {}, rows, {
  '@waku/sdk': packageVersion('test/interop/js-waku/node_modules/@waku/sdk/package.json'),
  vite: vite.version,
  esbuild: esbuild.version
})

function totalKB(files: readonly Uint8Array[]): number {
  return files.reduce((sum, { length }) => sum + length, 0) / 1000
}

async function bundleWithVite(app: string, root: string): Promise<string[]> {
  const input = resolve(root, 'app.js')
  const { output } = (await vite.build({
    root,
    configFile: false,
    logLevel: 'error',
    build: { write: false, rolldownOptions: { input } },
    plugins: [
      {
        name: 'app',
        resolveId: (id) => (id === input ? id : undefined),
        load: (id) => (id === input ? app : undefined)
      }
    ]
  })) as vite.Rolldown.RolldownOutput
  return output.filter((file) => file.type === 'chunk').map(({ code }) => code)
}

async function bundleWithEsbuild(app: string, resolveDir: string): Promise<string[]> {
  const { outputFiles } = await esbuild.build({
    stdin: { contents: app, resolveDir },
    bundle: true,
    minify: true,
    format: 'esm',
    target: 'es2022',
    external: ['node:*'],
    legalComments: 'none',
    write: false,
    tsconfigRaw: {} // Our tsconfig.json would lead to the sources.
  })
  return outputFiles.map(({ text }) => text)
}
