// Checks the result of a switch.
import { basename, join, relative } from 'node:path'
import type { App } from './find-app.ts'
import type { UndeclaredImport } from './imports.ts'
import { findPackage, findVersion, type Installed, usesSdk } from './installed.ts'
import { OUR_SDK, readJson, SDK } from './json-file.ts'
import { readLocked } from './locked.ts'
import type { Original } from './plan.ts'

/** Prints what each project and library gets for the SDK. Throws unless that is our package. */
export function assertSwitched({ root }: App, { ofApp }: Installed): void {
  const users = ofApp.filter(usesSdk).map(({ id, folder }) => {
    const sdk = findPackage(folder, SDK, root)
    const { name, version } = sdk === undefined ? {} : readJson(join(sdk, 'package.json'))
    const isSwitched = name === OUR_SDK
    const target = sdk === undefined ? 'nothing' : `${name}@${version}`
    return { id, isSwitched, line: `${id} -> ${target}${isSwitched ? '' : ' (NOT SWITCHED)'}` }
  })
  console.log(
    toList(
      `'${SDK}' resolves to:`,
      users.map(({ line }) => line)
    )
  )
  const failed = users.filter(({ isSwitched }) => !isSwitched).map(({ id }) => id)
  if (failed.length > 0) {
    throw new Error(
      `Could not switch ${failed.join(', ')}. Overrides do not apply to a library that bundles or shrinkwraps its own copy of the SDK. Use a bundler alias instead (see sdk/README.md).`
    )
  }
}

/** Prints what has changed in the lock file. Throws if the switch has changed a version that the app needs. */
export function assertVersionsKept(app: App, original: Original, installed: Installed): void {
  const lockName = basename(app.lockFile)
  const locked = readLocked(app)
  const removed = [...original.locked].filter((id) => !locked.has(id))
  const moves = findMoves(original.installed, installed)
  const lost = removed.filter((id) => !cameWithSdk(id, original.installed))
  const { true: ofProjects = [], false: ofLibraries = [] } = Object.groupBy(
    original.imports,
    ({ importer }) => `${importer.isProject}` as const
  )
  const moved = [
    ...moves.filter(({ isOfApp }) => isOfApp).map(({ text }) => text),
    ...findMovedImports(app, ofProjects, installed),
    ...(original.isComplete ? lost.map((id) => `${id} is no longer in ${lockName}`) : [])
  ]
  if (moved.length > 0) {
    throw new Error(
      `${toList('Switching would change the versions of other packages:', moved).trimStart()}\nAdd these packages to ${join(app.root, 'package.json')} at the versions you want, then try again.`
    )
  }
  const added = [...locked].filter((id) => !original.locked.has(id))
  if (!original.hadLockFile) {
    console.log(`\nCreated ${lockName}.`)
  } else {
    const noun = added.length === 1 ? 'package' : 'packages'
    console.log(`\n${lockName}: ${added.length} ${noun} added, ${removed.length} removed.`)
  }
  if (original.outdated.length > 0) {
    const title = `Warning: ${lockName} was out of sync with a package.json file, so these packages were replaced or removed:`
    console.log(toList(title, original.outdated))
  }
  console.log(
    original.isComplete || lost.length === 0
      ? 'Other packages in the lock file are unchanged.'
      : toList(
          'Warning: the original dependencies could not be installed, and the switch removed these packages. Check that you do not need them:',
          lost
        )
  )
  const movedWithSdk = [
    ...moves.map(({ text }) => text),
    ...findMovedImports(app, ofLibraries, installed)
  ]
  if (movedWithSdk.length > 0) {
    console.log(toList('These dependencies of the SDK have changed version:', movedWithSdk))
  }
}

/** A lock file also has the optional packages for other platforms, which are not on the disk. */
function cameWithSdk(locked: string, { ofSdk }: Installed): boolean {
  const name = locked.slice(0, locked.lastIndexOf('@'))
  return ofSdk.some(
    ({ id, manifest, dependencies }) =>
      id === locked ||
      (manifest.optionalDependencies?.[name] !== undefined && !dependencies.has(name))
  )
}

/** A package gets another version of a dependency. */
export interface Move {
  readonly text: string
  /** The app needed that package also without the SDK. */
  readonly isOfApp: boolean
}

export function findMoves(before: Installed, after: Installed): Move[] {
  const earlier = Map.groupBy([...before.ofApp, ...before.ofSdk], ({ id }) => id)
  const [ofAppBefore, ofAppAfter] = [new Set(before.ofApp), new Set(after.ofApp)]
  return after.ofApp.flatMap(({ id, folder, dependencies }) => {
    // Copies of one package can have different dependencies. A package in a new folder may be any of them.
    const all = earlier.get(id) ?? []
    const inPlace = all.filter((copy) => copy.folder === folder)
    const copies = inPlace.length > 0 ? inPlace : all
    const isOfApp = copies.every((copy) => ofAppBefore.has(copy))
    return [...dependencies].flatMap(([name, dependency]) => {
      const version = String(dependency.manifest.version)
      const versions = copies.flatMap((copy) => copy.dependencies.get(name)?.manifest.version ?? [])
      const isKept = versions.length === 0 || versions.includes(version)
      return isKept || !ofAppAfter.has(dependency)
        ? []
        : [{ text: `${name} (used by ${id}): ${versions.at(-1)} -> ${version}`, isOfApp }]
    })
  })
}

/** Lists the undeclared imports that now get another version, or none. */
function findMovedImports(
  { root }: App,
  imports: readonly UndeclaredImport[],
  { ofApp, ofSdk }: Installed
): string[] {
  return imports.flatMap(({ importer, name, version }) =>
    [...ofApp, ...ofSdk]
      .filter(({ id }) => id === importer.id)
      .map(({ folder }) => findVersion(folder, name, root) ?? 'none')
      .filter((current) => current !== version)
      .map((current) => `${name} (used by ${importer.id}): ${version} -> ${current}`)
  )
}

/** Lists the projects that look as if they were published, and whose users would not find the tarball. */
export function listUnpublishable({ root, projects }: App): string[] {
  return projects.flatMap((project) => {
    const file = join(project, 'package.json')
    const { private: isPrivate, files, publishConfig, dependencies = {} } = readJson(file)
    const isPublished = isPrivate !== true && (files ?? publishConfig) !== undefined
    return isPublished && dependencies[SDK]?.startsWith('file:') ? [relative(root, file)] : []
  })
}

export function toList(title: string, lines: readonly string[]): string {
  return [`\n${title}`, ...new Set(lines)].join('\n  ')
}
