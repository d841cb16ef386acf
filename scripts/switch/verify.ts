// Checks the result of a switch.
import { existsSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import type { App } from './find-app.ts'
import type { UndeclaredImport } from './imports.ts'
import { findPackage, findVersion, type Installed, usesSdk } from './installed.ts'
import { OUR_SDK, readJson, SDK } from './json-file.ts'

/** Prints what each project and library gets for the SDK. Throws unless all share our copy, which `setDefaultBootstrap` relies on. */
export function assertSwitched({ root }: App, { ofApp }: Installed): void {
  const shared = findPackage(root, SDK, root)
  const users = ofApp.filter(usesSdk).map(({ id, folder }) => {
    const sdk = findPackage(folder, SDK, root)
    const { name, version } = sdk === undefined ? {} : readJson(join(sdk, 'package.json'))
    const isSwitched = name === OUR_SDK && sdk === shared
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
      `Not switched: ${failed.join(', ')}. A library that bundles or shrinkwraps its own SDK cannot be overridden. Use a bundler alias instead: see docs/from-waku-sdk.md.`
    )
  }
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
        : [{ text: `${name} of ${id}: ${versions.at(-1)} -> ${version}`, isOfApp }]
    })
  })
}

/** Lists the undeclared imports that now get another version, or none. */
export function findMovedImports(
  { root }: App,
  imports: readonly UndeclaredImport[],
  { ofApp, ofSdk }: Installed
): string[] {
  return imports.flatMap(({ importer, name, version }) =>
    [...ofApp, ...ofSdk]
      .filter(({ id }) => id === importer.id)
      .map(({ folder }) => findVersion(folder, name, root) ?? 'none')
      .filter((current) => current !== version)
      .map((current) => `${name} of ${importer.id}: ${version} -> ${current}`)
  )
}

/** Returns `name@version` of all packages in the lock file, also those for other platforms. */
export function readLocked({ lockFile, manager }: App): Set<string> {
  if (!existsSync(lockFile)) {
    return new Set()
  }
  if (manager === 'pnpm') {
    const keys = readFileSync(lockFile, 'utf8').matchAll(/^ {2}['"]?\/?(@?[^@\s]+@\d[^:('"\s]*)/gm)
    return new Set([...keys].map(([, id]) => String(id)))
  }
  type Lock = { packages?: Record<string, { name?: string; version?: string }> }
  const entries = Object.entries(readJson<Lock>(lockFile).packages ?? {})
  return new Set(
    entries
      .filter(([path, { version }]) => path.includes('node_modules/') && version !== undefined)
      .map(
        ([path, { name, version }]) => `${name ?? path.split('node_modules/').at(-1)}@${version}`
      )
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
