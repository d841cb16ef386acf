// With `node --import=./scripts/use-sources.js`, imports of our packages load their TypeScript sources instead of dist/.
// Node strips the types itself, which is much faster than a loader such as tsx.
// With `LIGHT_NODE=mini`, imports of waku-light/node load waku-light/node/mini, so that any spec can run on the small host.
import { readFileSync } from 'node:fs'
import { enableCompileCache, registerHooks } from 'node:module'
import { packages } from './lib/package.js'

enableCompileCache() // Tests start hundreds of processes, and each then needs a third of the time to load.

const sources = new Map(packages.flatMap(listSources))

const replaced = process.env.LIGHT_NODE === 'mini' ? sources.get('waku-light/node') : undefined

registerHooks({
  resolve: (specifier, context, next) => {
    const resolved = next(sources.get(specifier) ?? specifier, context)
    return resolved.url === replaced ? next(sources.get('waku-light/node/mini'), context) : resolved
  }
})

/** Pairs each import specifier of a package with the URL of its source file. */
function listSources(folder) {
  const manifest = new URL(`../${folder}/package.json`, import.meta.url)
  const { name, exports } = JSON.parse(readFileSync(manifest, 'utf8'))
  return Object.entries(exports)
    .filter(([, { types }]) => types !== undefined)
    .map(([subpath, { types }]) => [
      name + subpath.slice(1),
      new URL(types.replace('/dist/', '/src/').replace('.d.ts', '.ts'), manifest).href
    ])
}
