// Finds the folders that a package links, without installing anything.
import { existsSync, globSync, realpathSync } from 'node:fs'
import { homedir } from 'node:os'
import { join, relative, resolve } from 'node:path'
import type { App } from './find-app.ts'
import { type Manifest, readJson, SECTIONS } from './json-file.ts'

const PATH_SPEC = /^(file:|link:|(?=\.|~?\/))/

/** Returns the real folder that the manifest in `folder` gives for a dependency, if it gives one. */
export function findLink(folder: string, manifest: Manifest, name: string): string | undefined {
  const spec = SECTIONS.map((section) => manifest[section]?.[name]).find(Boolean) ?? ''
  const path = resolve(folder, spec.replace(PATH_SPEC, '').replace(/^~(?=\/)/, homedir()))
  return PATH_SPEC.test(spec) && isPackage(path) ? realpathSync(path) : undefined
}

/** Lists the projects, and the folders in the app that are or were linked. npm installs and prunes the node_modules of them all. */
export function listInstallFolders({ root, projects, manager, lockFile }: App): string[] {
  const folders = new Set(projects)
  const add = (path: string | undefined): void => {
    const folder = path !== undefined && isPackage(path) && realpathSync(path)
    if (folder && isInside(root, folder) && isSource(folder, root)) {
      folders.add(folder)
    }
  }
  if (manager === 'npm' && existsSync(lockFile)) {
    for (const path of Object.keys(readJson<{ packages?: object }>(lockFile).packages ?? {})) {
      add(join(root, path))
    }
  }
  // Iterating a Set also visits what is added meanwhile.
  for (const folder of folders) {
    const manifest = readJson(join(folder, 'package.json'))
    for (const name of SECTIONS.flatMap((section) => Object.keys(manifest[section] ?? {}))) {
      add(findLink(folder, manifest, name))
    }
    for (const path of globSync('node_modules/{*,@*/*}', { cwd: folder })) {
      add(join(folder, path))
    }
  }
  return [...folders]
}

/** Tells a folder that somebody works in from a copy that a package manager has unpacked. */
export function isSource(folder: string, root: string): boolean {
  const modules = join(root, 'node_modules')
  const isInModules = existsSync(modules) && isInside(realpathSync(modules), folder)
  return !isInModules && !relative(root, folder).split('/').includes('node_modules')
}

export function isInside(parent: string, folder: string): boolean {
  return `${folder}/`.startsWith(`${parent}/`)
}

function isPackage(folder: string): boolean {
  return existsSync(join(folder, 'package.json'))
}
