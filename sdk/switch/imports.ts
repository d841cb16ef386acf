// Finds the packages that came with the SDK, and that code imports without declaring them.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { listProductionFiles } from './development.ts'
import type { App } from './find-app.ts'
import {
  findPackage,
  findVersion,
  type Installed,
  isForProduction,
  isSdkForDevelopment,
  listRequired,
  type Package,
  reach,
  usesSdk
} from './installed.ts'
import { OUR_SDK, SDK } from './json-file.ts'
import { CLONE } from './run.ts'

export interface UndeclaredImport {
  readonly importer: Package
  readonly name: string
  readonly version: string
  /** Only type declarations, tests or tools import it. */
  readonly isForDevelopment: boolean
  /** The importer gets a copy that the app needs anyway, and will go on finding it. */
  readonly isSafe: boolean
}

/** The packages that code imports. */
interface Imports {
  readonly all: ReadonlySet<string>
  readonly inProduction: ReadonlySet<string>
  /** In production, and not with `import type`. */
  readonly atRunTime: ReadonlySet<string>
}

const IMPORT = /\b(?:from|import|require)\s*\(?\s*['"]([^'"\s]+)['"]/g
const TYPE_IMPORT = /\b(?:import|export)\s+type\s[^'"=;]+?\bfrom\s*['"][^'"]+['"]/g
const PACKAGE_NAME = /^(?:@[\w.-]+\/)?\w[\w.-]*(?=\/|$)/
const COMMENT_LINE = /^[ \t]*(\*\s|\/\/).*/gm
const APP_CODE = /\.([cm]?[jt]sx?|vue|svelte|astro|mdx|html)$/
const LIBRARY_CODE = /(?<!\.spec|\.test)\.([cm]?js|d\.[cm]?ts)$/
const DECLARATIONS = /\.d\.[cm]?ts$/
const MANAGED_BY_PNPM = /\/\.pnpm\/[^/]+\/node_modules\/(@[^/]+\/)?[^/]+$/
const BUILD_OUTPUT = ['dist', 'build', 'out', 'coverage']

/**
 * Looks at the app's own code first. Then at libraries that use the SDK, and at Waku's packages: they rely on it, too.
 * `@waku/interfaces`, for example, takes its libp2p types from whatever is installed beside it.
 */
export function findUndeclaredImports(app: App, installed: Installed): UndeclaredImport[] {
  const { ofApp, ofSdk, inProduction } = installed
  const cameWithSdk = new Set(ofSdk.map(({ id }) => id))
  const projects = ofApp.filter(({ isProject }) => isProject)
  const libraries = new Set([
    ...ofApp.filter(
      (found) => !found.isProject && (usesSdk(found) || found.id.startsWith('@waku/'))
    ),
    ...ofSdk.filter(({ manifest }) => manifest.name === '@waku/interfaces')
  ])
  const foreign = listForeign(installed)
  const hasTypes = projects.some((project) =>
    listCode(project, foreign).some((file) => /\.[cm]?tsx?$/.test(file))
  )
  const isSdkInProduction = !isSdkForDevelopment(installed)
  const scan = (importer: Package, runsInProduction: boolean): UndeclaredImport[] => {
    const { folder, manifest, isProject } = importer
    const known = [SDK, OUR_SDK, manifest.name, ...listRequired(manifest, isProject)]
    const files = listCode(importer, foreign).filter((file) => hasTypes || !DECLARATIONS.test(file))
    const imports = readImports(importer, files)
    // A devDependency is in production too, as long as the SDK brings it there.
    const leavesProduction = (name: string): boolean => {
      const copy = importer.dependencies.get(name)
      const isBrought = copy !== undefined && ofSdk.includes(copy) && !inProduction.has(copy)
      const isNeeded = imports.atRunTime.has(name) && inProduction.has(importer)
      return isSdkInProduction && isBrought && isNeeded && name !== SDK && name !== OUR_SDK
    }
    return [...imports.all]
      .filter(
        (name) =>
          !known.includes(name) || (!isForProduction(manifest, name) && leavesProduction(name))
      )
      .flatMap((name) => {
        const version = findVersion(folder, name, app.root)
        const copy = findPackage(folder, name, app.root)
        const isForDevelopment = !runsInProduction || !imports.inProduction.has(name)
        const needed = isForDevelopment ? ofApp : [...inProduction]
        // pnpm shows libraries one copy of each package, and may choose ours next time.
        const isSafe = needed.some(({ folder }) => folder === copy && !MANAGED_BY_PNPM.test(folder))
        return version !== undefined && cameWithSdk.has(`${name}@${version}`)
          ? [{ importer, name, version, isSafe, isForDevelopment }]
          : []
      })
  }
  const found = [...projects, ...libraries].flatMap((importer) =>
    scan(importer, importer.isProject || inProduction.has(importer))
  )
  // Waku's packages that stay have undeclared imports of their own. The loop also visits what it adds.
  const scanned = new Set<string>()
  for (const { importer, name, isForDevelopment } of found) {
    const copy = findPackage(importer.folder, name, app.root)
    for (const kept of reach(ofSdk.filter(({ folder }) => folder === copy))) {
      const key = `${kept.folder} ${isForDevelopment}`
      if (kept.id.startsWith('@waku/') && !scanned.has(key)) {
        scanned.add(key)
        found.push(...scan(kept, !isForDevelopment))
      }
    }
  }
  return found
}

/** Tells whether a linked library imports the SDK in production. */
export function importsSdk(library: Package): boolean {
  return readImports(library, listCode(library, [])).atRunTime.has(SDK)
}

/** Tells whether the app uses waku-light other than through our SDK. */
export function usesLibrary(installed: Installed): boolean {
  const foreign = listForeign(installed)
  return [...installed.ofApp, ...installed.linked].some((found) =>
    found.isProject
      ? readImports(found, listCode(found, foreign)).all.has('waku-light') ||
        Object.values(found.manifest.scripts ?? {}).some((script) => /\bwaku-light\b/.test(script))
      : found.manifest.peerDependencies?.['waku-light'] !== undefined
  )
}

function readImports({ folder, manifest }: Package, files: readonly string[]): Imports {
  const find = (text: string): string[] => [...text.matchAll(IMPORT)].map(([, to]) => String(to))
  const code = files.map((file) => {
    const text = readFileSync(file, 'utf8').replace(COMMENT_LINE, '')
    const values = find(text.replace(TYPE_IMPORT, ''))
    return { path: relative(folder, file), all: find(text), values }
  })
  const paths = listProductionFiles(
    new Map(code.map(({ path, values }) => [path, values])),
    manifest
  )
  const production = code.filter(({ path }) => paths.has(path) && !DECLARATIONS.test(path))
  const toNames = (specifiers: readonly string[]): Set<string> =>
    new Set(specifiers.flatMap((specifier) => PACKAGE_NAME.exec(specifier)?.[0] ?? []))
  return {
    all: toNames(code.flatMap(({ all }) => all)),
    inProduction: toNames(production.flatMap(({ all }) => all)),
    atRunTime: toNames(production.flatMap(({ values }) => values))
  }
}

/** Lists the folders whose code does not belong to a package that contains them. */
function listForeign({ ofApp, linked }: Installed): string[] {
  return [...ofApp.filter(({ isProject }) => isProject), ...linked].map(({ folder }) => folder)
}

function listCode(found: Package, foreign: readonly string[]): string[] {
  const { folder: top, manifest, isProject, isLinked } = found
  const entryPoints = JSON.stringify([manifest.main, manifest.exports])
  // A library that was copied into the app may have nothing but its build.
  const isOnlyCode = (name: string): boolean =>
    entryPoints.includes(`${name}/`) && !existsSync(join(top, 'src'))
  const output = isProject ? BUILD_OUTPUT.filter((name) => !isOnlyCode(name)) : []
  const skipped = [CLONE, ...foreign, ...output.map((name) => join(top, name))]
  const code = isProject || isLinked ? APP_CODE : LIBRARY_CODE
  const list = (folder: string): string[] =>
    readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
      const path = join(folder, entry.name)
      if (!entry.isDirectory()) {
        return entry.isFile() && code.test(path) ? [path] : []
      }
      const isHidden = /^(node_modules$|\.(?!storybook$))/.test(entry.name)
      return isHidden || skipped.includes(path) ? [] : list(path)
    })
  return list(top)
}
