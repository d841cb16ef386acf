// Tells the files that run in production from tests, stories, examples and the configuration of tools.
import { dirname, join } from 'node:path'
import type { Manifest } from './json-file.ts'

const TOOLS =
  'astro|babel|commitlint|craco|cypress|esbuild|eslint|jest|karma|metro|nuxt|playwright|postcss|prettier|rollup|rsbuild|rspack|stylelint|svelte|tailwind|tsdown|tsup|vite|vitest|vue|wdio|web-test-runner|webpack'

const NAMES = [
  /^examples\//,
  /(^|\/)(__(tests?|mocks?|fixtures?|stories)__\/|\.)/,
  /\.(tests?|test-d|spec|e2e|e2e-spec|cy|bench|stories|story)\.[^/]+$/,
  /(^|\/)(setup[.-]?tests?|tests?[.-]?(setup|utils?|helpers?)|gulpfile|gruntfile)\.[^/]+$/i,
  new RegExp(`(^|/)(${TOOLS})[.-](config|conf|setup|workspace|common|dev|prod)\\b[^/]*$`)
]

/** These names mean nothing in the folder of a router, where each file is a page. */
const PLAIN_NAMES = [
  /(^|\/)(tests?|specs?|e2e|cypress|playwright|stories|mocks|fixtures|bench(marks?)?|test-?(utils|helpers))\//,
  /(^|[/_-])(tests?|spec)\.\w+$/
]
const ROUTES = /^(src\/|server\/)?(app|pages|routes|api)\//

/** Where aliases such as `@/` and `$lib/` usually point. */
const ALIAS_ROOTS = ['.', 'src', 'app']

/**
 * Goes by the names of files. In doubt a file runs in production, because a missing package would break the app there.
 *
 * @param imports - the specifiers that each file imports, by its path in the package
 */
export function listProductionFiles(
  imports: ReadonlyMap<string, readonly string[]>,
  { main, bin, exports, scripts }: Manifest
): Set<string> {
  const files = [...imports.keys()]
  const entryPoints = JSON.stringify([main, bin, exports, scripts?.start])
    .split(/["\s]/)
    .map((word) => toModule(join(word)))
  const production = new Set(
    files.filter((file) => !hasDevelopmentName(file) || entryPoints.includes(toModule(file)))
  )
  const modules = Map.groupBy(files, toModule)
  // Iterating a Set also visits what is added meanwhile.
  for (const file of production) {
    const paths = (imports.get(file) ?? []).flatMap((specifier) => listPaths(file, specifier))
    for (const imported of paths.flatMap((path) => modules.get(toModule(path)) ?? [])) {
      production.add(imported)
    }
  }
  return production
}

function hasDevelopmentName(file: string): boolean {
  return [...NAMES, ...(ROUTES.test(file) ? [] : PLAIN_NAMES)].some((name) => name.test(file))
}

function listPaths(importer: string, specifier: string): string[] {
  return specifier.startsWith('.')
    ? [join(dirname(importer), specifier)]
    : ALIAS_ROOTS.map((root) => join(root, specifier.replace(/^[@~#$]/, '')))
}

/** Drops what an import may leave out, or write differently. */
function toModule(path: string): string {
  return path.replace(/\.([cm]?[jt]sx?|vue|svelte)$/, '').replace(/\/(index)?$/, '')
}
