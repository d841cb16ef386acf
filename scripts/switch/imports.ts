// Finds the packages that came with the SDK, and that code imports without declaring them.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { App } from './find-app.ts'
import {
  findPackage,
  findVersion,
  type Installed,
  listRequired,
  type Package,
  usesSdk
} from './installed.ts'
import { OUR_SDK, SDK } from './json-file.ts'
import { CLONE } from './run.ts'

export interface UndeclaredImport {
  readonly importer: Package
  readonly name: string
  readonly version: string
  /** Only type declarations import it. */
  readonly isForTypes: boolean
  /** The importer gets a copy that the app needs anyway, and will go on finding it. */
  readonly isSafe: boolean
}

const IMPORT =
  /\b(?:from|import|require)\s*\(?\s*['"]((?:@[\w.-]+\/)?\w[\w.-]*)(?:\/[^'"\n]*)?['"]/g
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
export function findUndeclaredImports(app: App, { ofApp, ofSdk }: Installed): UndeclaredImport[] {
  const cameWithSdk = new Set(ofSdk.map(({ id }) => id))
  const projects = ofApp.filter(({ isProject }) => isProject)
  const libraries = new Set([
    ...ofApp.filter(
      (found) => !found.isProject && (usesSdk(found) || found.id.startsWith('@waku/'))
    ),
    ...ofSdk.filter(({ manifest }) => manifest.name === '@waku/interfaces')
  ])
  const hasTypes = projects.some((project) =>
    listCode(project, app).some((file) => /\.[cm]?tsx?$/.test(file))
  )
  return [...projects, ...libraries].flatMap((importer) => {
    const known = [SDK, OUR_SDK, ...listRequired(importer.manifest, importer.isProject)]
    const files = listCode(importer, app)
    const atRunTime = readImports(files.filter((file) => !DECLARATIONS.test(file)))
    const forTypes = hasTypes ? readImports(files.filter((file) => DECLARATIONS.test(file))) : []
    return [...new Set([...atRunTime, ...forTypes])]
      .filter((name) => !known.includes(name) && name !== importer.manifest.name)
      .flatMap((name) => {
        const version = findVersion(importer.folder, name, app.root)
        const copy = findPackage(importer.folder, name, app.root)
        // pnpm shows libraries one copy of each package, and may choose ours next time.
        const isSafe = ofApp.some(({ folder }) => folder === copy && !MANAGED_BY_PNPM.test(folder))
        return version !== undefined && cameWithSdk.has(`${name}@${version}`)
          ? [{ importer, name, version, isSafe, isForTypes: !atRunTime.includes(name) }]
          : []
      })
  })
}

/** Tells whether the app uses waku-light other than through our SDK. */
export function usesLibrary(app: App, { ofApp }: Installed): boolean {
  return ofApp.some((found) =>
    found.isProject
      ? readImports(listCode(found, app)).includes('waku-light') ||
        Object.values(found.manifest.scripts ?? {}).some((script) => /\bwaku-light\b/.test(script))
      : found.manifest.peerDependencies?.['waku-light'] !== undefined
  )
}

function readImports(files: readonly string[]): string[] {
  const names = files.flatMap((file) =>
    [...readFileSync(file, 'utf8').replace(COMMENT_LINE, '').matchAll(IMPORT)].map(([, name]) =>
      String(name)
    )
  )
  return [...new Set(names)]
}

function listCode({ folder: top, isProject }: Package, { projects }: App): string[] {
  const isForeign = (folder: string): boolean => folder === CLONE || projects.includes(folder)
  const list = (folder: string): string[] =>
    readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
      const path = join(folder, entry.name)
      if (!entry.isDirectory()) {
        return entry.isFile() && (isProject ? APP_CODE : LIBRARY_CODE).test(path) ? [path] : []
      }
      const isOutput = isProject && folder === top && BUILD_OUTPUT.includes(entry.name)
      return isOutput || /^(node_modules$|\.)/.test(entry.name) || isForeign(path) ? [] : list(path)
    })
  return list(top)
}
