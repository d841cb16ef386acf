// Reads the public subpaths and names from package.json, which is their only list.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

export const root = fileURLToPath(new URL('../..', import.meta.url))

/** The command that compiles and checks types. The older and slower `typescript` is there for ESLint and TypeDoc, which need its API. */
export const TSC = 'node node_modules/typescript7/bin/tsc'
/** Many apps still use this one, so the samples have to compile with it too. */
export const TSC_6 = 'node node_modules/typescript/bin/tsc'

const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))

/** The folders of the workspaces that are built and packed. */
export const packages = manifest.workspaces.filter((folder) =>
  existsSync(join(root, folder, 'tsconfig.build.json'))
)

/**
 * The subpaths with code for apps, without the bundle of several: `specifier` is what users import, `file` the built module,
 * `source` its source file.
 */
export const subpaths = Object.entries(manifest.exports)
  .filter(
    ([subpath, target]) => typeof target === 'object' && !/^\.\/(bundle|internal)$/.test(subpath)
  )
  .map(([subpath, target]) => ({
    subpath,
    specifier: subpath === '.' ? manifest.name : `${manifest.name}/${subpath.slice(2)}`,
    file: join(root, target.default),
    source: join(root, target.default.replace(/^\.\/dist\//, 'src/').replace(/\.js$/, '.ts'))
  }))

/**
 * Returns the names that each subpath exports at run time, sorted, with their values: `[{
 * specifier, file, names, module }]`.
 */
export async function publicExports() {
  const found = []
  for (const entry of subpaths) {
    if (!existsSync(entry.file)) {
      throw new Error(`${entry.specifier} is not built: ${entry.file} is missing (npm run build)`)
    }
    const module = await import(pathToFileURL(entry.file).href)
    found.push({ ...entry, module, names: Object.keys(module).sort() })
  }
  return found
}
