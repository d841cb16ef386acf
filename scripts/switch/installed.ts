// Reads what is installed, as Node.js would resolve it. That is the same for npm and pnpm.
import { existsSync, realpathSync, statSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import type { App } from './find-app.ts'
import { type Manifest, OUR_SDK, readJson, SDK, SECTIONS } from './json-file.ts'

export interface Package {
  readonly folder: string
  /** `name@version`, or the path of package.json for a project of the app. */
  readonly id: string
  readonly manifest: Manifest
  readonly isProject: boolean
  /** Changes when the package is unpacked again. */
  readonly stamp: string
  /** Without optional peers, which it may only find by chance. */
  readonly dependencies: Map<string, Package>
}

export interface Installed {
  /** The projects and their packages, without those that only the SDK needs. */
  readonly ofApp: readonly Package[]
  /** All copies of the SDK, ours too, and their packages. */
  readonly ofSdk: readonly Package[]
}

/** An app may have installed the last two by hand. */
const SDK_NAMES = [SDK, OUR_SDK, 'waku-light']

export function readInstalled({ root, projects }: App): Installed {
  const packages = new Map<string, Package>()
  const read = (folder: string): Package => {
    const known = packages.get(folder)
    if (known !== undefined) {
      return known
    }
    const file = join(folder, 'package.json')
    const manifest = readJson(file)
    const isProject = projects.includes(folder)
    const id = isProject ? relative(root, file) : `${manifest.name}@${manifest.version}`
    const { ino, birthtimeMs } = statSync(folder)
    const stamp = `${ino} ${birthtimeMs}`
    const found: Package = { folder, id, manifest, isProject, stamp, dependencies: new Map() }
    packages.set(folder, found)
    return found
  }
  const tops = projects.map(read)
  // Iterating a Map also visits what is added meanwhile.
  for (const { folder, manifest, isProject, dependencies } of packages.values()) {
    for (const name of listRequired(manifest, isProject)) {
      const target = findPackage(folder, name, root)
      if (target !== undefined) {
        dependencies.set(name, read(target))
      }
    }
  }
  const ofApp = reach(tops, SDK_NAMES)
  const sdks = ofApp.flatMap(({ dependencies }) =>
    SDK_NAMES.flatMap((name) => dependencies.get(name) ?? [])
  )
  return { ofApp, ofSdk: reach(sdks, []) }
}

/** Returns the real folder of the package that code in `from` gets for `name`. Does not look above `root`. */
export function findPackage(from: string, name: string, root: string): string | undefined {
  const folder = join(from, 'node_modules', name)
  if (existsSync(join(folder, 'package.json'))) {
    return realpathSync(folder)
  }
  const isLast = from === root || from === dirname(from)
  return isLast ? undefined : findPackage(dirname(from), name, root)
}

export function findVersion(from: string, name: string, root: string): string | undefined {
  const folder = findPackage(from, name, root)
  return folder === undefined ? undefined : readJson(join(folder, 'package.json')).version
}

export function usesSdk({ manifest, dependencies }: Package): boolean {
  return dependencies.has(SDK) || manifest.peerDependencies?.[SDK] !== undefined
}

/** Tells whether a project, or one of its libraries, has the SDK as a peer dependency. */
export function needsSdkAsPeer(project: string, { ofApp }: Installed): boolean {
  const start = ofApp.filter(({ folder }) => folder === project)
  return reach(start, SDK_NAMES).some(
    ({ manifest }) => manifest.peerDependencies?.[SDK] !== undefined
  )
}

export function listRequired(manifest: Manifest, isProject: boolean): string[] {
  const sections = SECTIONS.filter((section) => isProject || section !== 'devDependencies')
  const peers = Object.keys(manifest.peerDependencies ?? {})
  return [
    ...sections.flatMap((section) => Object.keys(manifest[section] ?? {})),
    ...peers.filter((name) => manifest.peerDependenciesMeta?.[name]?.optional !== true)
  ]
}

function reach(starts: readonly Package[], skipped: readonly string[]): Package[] {
  const reached = new Set(starts)
  for (const { dependencies } of reached) {
    for (const [name, dependency] of dependencies) {
      if (!skipped.includes(name)) {
        reached.add(dependency)
      }
    }
  }
  return [...reached]
}
