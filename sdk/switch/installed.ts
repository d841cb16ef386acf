// Reads what is installed, as Node.js would resolve it. That is the same for npm and pnpm.
import { existsSync, readdirSync, realpathSync, statSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import type { App } from './find-app.ts'
import { type Manifest, OUR_SDK, readJson, SDK, SECTIONS } from './json-file.ts'
import { findLink, isInside, isSource } from './links.ts'

export interface Package {
  readonly folder: string
  /** `name@version`, or the path of package.json for a project of the app. */
  readonly id: string
  readonly manifest: Manifest
  /** The root, a workspace, or a linked library in the app's folder that runs with the app's packages. */
  readonly isProject: boolean
  /** It is used in the folder where somebody works on it, but is no workspace. */
  readonly isLinked: boolean
  /** Changes when the package is unpacked again. */
  readonly stamp: string
  /** Without optional peers, which it may only find by chance. */
  readonly dependencies: Map<string, Package>
}

export interface Installed {
  /** The projects and their packages, without those that only the SDK needs, and without linked libraries that have an install of their own. */
  readonly ofApp: readonly Package[]
  /** All copies of the SDK, ours too, and their packages. */
  readonly ofSdk: readonly Package[]
  /** All linked libraries, also those that another one links. */
  readonly linked: readonly Package[]
  /** What an install without devDependencies has, apart from the SDK. */
  readonly inProduction: ReadonlySet<Package>
}

/** An app may have installed the last two by hand. */
const SDK_NAMES = [SDK, OUR_SDK, 'waku-light']

export function readInstalled({ root, projects, manager }: App): Installed {
  const packages = new Map<string, Package>()
  const read = (folder: string): Package => {
    const known = packages.get(folder)
    if (known !== undefined) {
      return known
    }
    const file = join(folder, 'package.json')
    const manifest = readJson(file)
    const isLinked = !projects.includes(folder) && isSource(folder, root)
    // npm installs the packages of a library in the app's folder. pnpm does not, but the library may find the app's.
    const isServed =
      isLinked && isInside(root, folder) && (manager === 'npm' || !hasModules(folder))
    const isProject =
      projects.includes(folder) || (isServed && !SDK_NAMES.includes(manifest.name ?? ''))
    const id = isProject ? relative(root, file) : `${manifest.name}@${manifest.version}`
    const { ino, birthtimeMs } = statSync(folder)
    const stamp = `${ino} ${birthtimeMs}`
    const found: Package = {
      folder,
      id,
      manifest,
      isProject,
      isLinked,
      stamp,
      dependencies: new Map()
    }
    packages.set(folder, found)
    return found
  }
  const tops = projects.map(read)
  // Iterating a Map also visits what is added meanwhile.
  for (const { folder, manifest, isProject, isLinked, dependencies } of packages.values()) {
    for (const name of listRequired(manifest, isProject)) {
      const link = isLinked ? findLink(folder, manifest, name) : undefined
      const target = findPackage(folder, name, root) ?? link
      if (target !== undefined) {
        dependencies.set(name, read(target))
      }
    }
  }
  const ofApp = reach(tops, ({ isProject, isLinked }) => isProject || !isLinked)
  const sdks = ofApp.flatMap(({ dependencies }) =>
    SDK_NAMES.flatMap((name) => dependencies.get(name) ?? [])
  )
  return {
    ofApp,
    ofSdk: walk(sdks, () => true),
    linked: reach(tops).filter(({ isLinked }) => isLinked),
    inProduction: new Set(reach(tops, (_, name, user) => isForProduction(user.manifest, name)))
  }
}

/** Tells whether any package of the app is on the disk. */
export function isInstalled({ root, projects }: App): boolean {
  return projects.some((project) =>
    listRequired(readJson(join(project, 'package.json')), true).some(
      (name) => findPackage(project, name, root) !== undefined
    )
  )
}

/** Tools keep their caches in hidden folders of node_modules, which do not count. */
export function hasModules(folder: string): boolean {
  const modules = join(folder, 'node_modules')
  return existsSync(modules) && readdirSync(modules).some((name) => !name.startsWith('.'))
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
  return reach(start).some(({ manifest }) => manifest.peerDependencies?.[SDK] !== undefined)
}

/** Tells whether the SDK is installed, but only because of devDependencies. */
export function isSdkForDevelopment({ ofApp, linked, inProduction }: Installed): boolean {
  const isNeeded = [...inProduction].some(({ manifest }) =>
    [SDK, OUR_SDK].some((name) => isForProduction(manifest, name))
  )
  return !isNeeded && reach([...ofApp, ...linked]).some(usesSdk)
}

export function isForProduction(manifest: Manifest, name: string): boolean {
  return listRequired(manifest, false).includes(name)
}

export function listRequired(manifest: Manifest, isProject: boolean): string[] {
  const sections = SECTIONS.filter((section) => isProject || section !== 'devDependencies')
  const peers = Object.keys(manifest.peerDependencies ?? {})
  return [
    ...sections.flatMap((section) => Object.keys(manifest[section] ?? {})),
    ...peers.filter((name) => manifest.peerDependenciesMeta?.[name]?.optional !== true)
  ]
}

type Follows = (dependency: Package, name: string, user: Package) => boolean

/** Lists packages with their dependencies, and theirs, but not the SDK. */
export function reach(starts: readonly Package[], follows: Follows = () => true): Package[] {
  return walk(
    starts,
    (found, name, user) => !SDK_NAMES.includes(name) && follows(found, name, user)
  )
}

function walk(starts: readonly Package[], follows: Follows): Package[] {
  const reached = new Set(starts)
  for (const user of reached) {
    for (const [name, dependency] of user.dependencies) {
      if (follows(dependency, name, user)) {
        reached.add(dependency)
      }
    }
  }
  return [...reached]
}
