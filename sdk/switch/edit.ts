// Changes the app's package.json files. Each function returns its changes, as lines for the user.
import { join, relative } from 'node:path'
import { type App } from './find-app.ts'
import type { UndeclaredImport } from './imports.ts'
import {
  findVersion,
  type Installed,
  isForProduction,
  isSdkForDevelopment,
  needsSdkAsPeer
} from './installed.ts'
import { declares, editJson, type Manifest, OUR_SDK, readJson, SDK, SECTIONS } from './json-file.ts'

/** Lets the root depend on the tarball, so that all of the app's code can import it, and npm finds it there for each library. */
export function dependOnTarball(app: App, tarball: string, installed: Installed): string[] {
  return app.projects.flatMap((project) =>
    editManifest(app, project, (manifest) => {
      const spec = `file:${relative(project, tarball)}`
      const isRoot = project === app.root
      // pnpm applies overrides to workspaces. npm does not always.
      const names = isRoot || app.manager === 'npm' ? [SDK, OUR_SDK] : [OUR_SDK]
      for (const specs of SECTIONS.map((section) => manifest[section] ?? {})) {
        for (const name of names.filter((name) => name in specs)) {
          specs[name] = spec
        }
      }
      // A peer that a project does not declare would be the original, or be looked for in the wrong folder.
      const isPeer = manifest.peerDependencies?.[SDK] !== undefined
      if ((isRoot || needsSdkAsPeer(project, installed)) && !declares(manifest, SDK)) {
        add(manifest, SDK, spec, isPeer || isSdkForDevelopment(installed))
      }
    })
  )
}

/** Removes a tarball of waku-light that was installed by hand, for the SDK's sake. */
export function removeLibrary(app: App): string[] {
  return app.projects.flatMap((project) =>
    editManifest(app, project, (manifest) => {
      for (const section of SECTIONS) {
        delete manifest[section]?.['waku-light']
      }
    })
  )
}

/** Declares packages at the version that their importer gets now. The root declares them for libraries. */
export function declareImports(app: App, imports: readonly UndeclaredImport[]): string[] {
  const root = readJson(join(app.root, 'package.json'))
  // Production comes first, so that it decides the section of a package that tests import too.
  const atRisk = imports
    .filter(({ importer, isSafe }) => importer.isProject || !isSafe)
    .toSorted((a, b) => Number(a.isForDevelopment) - Number(b.isForDevelopment))
  return atRisk.flatMap(({ importer, name, version, isForDevelopment }) => {
    const project = importer.isProject ? importer.folder : app.root
    const has = (manifest: Manifest): boolean =>
      declares(manifest, name) && (isForDevelopment || isForProduction(manifest, name))
    const own = readJson(join(project, 'package.json'))
    const gets = (folder: string): boolean =>
      (findVersion(folder, name, app.root) ?? version) === version
    if ((has(root) && gets(app.root)) || has(own) || !gets(project)) {
      return []
    }
    // npm refuses a dependency that differs from its override.
    const override = root.overrides?.[name]
    const spec = own.devDependencies?.[name] ?? (typeof override === 'string' ? override : version)
    const by = importer.isProject ? 'your code' : importer.id
    return editManifest(app, project, (manifest) => {
      delete manifest.devDependencies?.[name]
      add(manifest, name, spec, isForDevelopment)
    }).map((line) => `${line} (${by} imports this package without declaring it)`)
  })
}

/** Inserts a dependency in alphabetical order, and leaves the order of the others. */
function add(manifest: Manifest, name: string, spec: string, isForDevelopment: boolean): void {
  const section = isForDevelopment ? 'devDependencies' : 'dependencies'
  const entries = Object.entries(manifest[section] ?? {}).filter(([other]) => other !== name)
  const index = entries.findLastIndex(([other]) => other.localeCompare(name, 'en') < 0) + 1
  manifest[section] = Object.fromEntries(entries.toSpliced(index, 0, [name, spec]))
}

export function editManifest(
  app: App,
  project: string,
  edit: (manifest: Manifest) => void
): string[] {
  const file = join(project, 'package.json')
  const before = readJson(file)
  editJson(file, edit)
  return describe(relative(app.root, file), before, readJson(file))
}

export function describe(file: string, before: object, after: object): string[] {
  const [old, current] = [new Map(flatten(before)), new Map(flatten(after))]
  return [...new Set([...old.keys(), ...current.keys()])]
    .filter((path) => old.get(path) !== current.get(path))
    .map((path) => `${file}: ${path}: ${old.get(path) ?? 'none'} -> ${current.get(path) ?? 'none'}`)
}

function flatten(value: unknown, path: readonly string[] = []): [string, string][] {
  return typeof value === 'object' && value !== null
    ? Object.entries(value).flatMap(([key, child]) => flatten(child, [...path, key]))
    : [[path.join('.'), String(value)]]
}
