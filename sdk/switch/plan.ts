// Backs up an app and its linked libraries, and installs them as they are, to learn which versions their packages get.
import { existsSync } from 'node:fs'
import { type Backup, backUp } from './backup.ts'
import { type App, findLibrary, listLockFiles, toLoneApp } from './find-app.ts'
import { findUndeclaredImports, type UndeclaredImport } from './imports.ts'
import { installOriginal, uninstall } from './install.ts'
import { type Installed, isInstalled, readInstalled } from './installed.ts'
import { type Library, listLibraries } from './libraries.ts'
import { isInside } from './links.ts'
import { readLocked } from './locked.ts'
import { assertNotInterrupted } from './run.ts'

/** The app, or a linked library. */
export interface Part {
  readonly app: App
  /** The folder whose tarball it uses. A library outside of the app gets its own, because it may be another repository. */
  readonly home: string
  /** It runs with the packages of the app that links it. */
  readonly isServed: boolean
  /** Is missing if only its package.json is to change. */
  readonly original?: Original
  /** Why its lock file cannot be updated. */
  readonly problem?: string
}

/** A part before the switch. */
export interface Original {
  /** What was on the disk, if anything. */
  readonly unpacked: Installed | undefined
  readonly hadLockFile: boolean
  /** Locked packages that the manifests did not allow or need, and that any install replaces or removes. */
  readonly outdated: readonly string[]
  readonly installed: Installed
  readonly locked: ReadonlySet<string>
  readonly imports: readonly UndeclaredImport[]
  /** False if it could not be installed, so that `installed` may differ from its lock file. */
  readonly isComplete: boolean
}

/** Returns each library before the part that links it. Adds to `backups` before it changes anything. */
export async function plan(app: App, backups: Backup[]): Promise<Part[]> {
  const seen = new Set(app.projects)

  const withLibraries = async (part: Part): Promise<Part[]> => {
    const libraries = part.original === undefined ? [] : listLibraries(part.original.installed)
    const unseen = libraries.filter(({ folder }) => !seen.has(folder))
    for (const { folder } of unseen) {
      seen.add(folder)
    }
    const parts: Part[] = []
    for (const library of unseen) {
      parts.push(...(await planLibrary(library, part)))
    }
    return [...parts, withoutImportsOf(parts, part)]
  }

  const roots = new Set([app.root])
  const planLibrary = async ({ folder, isServedByApp }: Library, user: Part): Promise<Part[]> => {
    let problem: string | undefined
    const tolerate = async (cause: Error): Promise<undefined> => {
      await assertNotInterrupted()
      if (!isServedByApp) {
        throw new Error(`Cannot switch the linked library ${folder}. ${cause.message}`, { cause })
      }
      problem = cause.message.split('. ')[0] // without the advice, which is for an app
    }
    const found = await findLibrary(folder, user.app).catch(tolerate)
    const library = found ?? toLoneApp(folder, user.app.manager)
    // Two libraries may be members of one workspace.
    if (roots.has(library.root)) {
      return []
    }
    roots.add(library.root)
    backups.push(backUp(library))
    const home = isInside(user.home, library.root) ? user.home : library.root
    const isServed = isServedByApp && isInside(user.app.root, library.root)
    const part = { app: library, home, isServed }
    const needsInstall = found && (!isServed || listLockFiles(library.root).length > 0)
    if (needsInstall) {
      console.log(`Switching the linked library ${library.root} with ${library.manager}`)
      // The app's install has pruned that folder, and pnpm would not notice.
      uninstall(isServed ? [library.root] : [])
    }
    const original = needsInstall ? await readOriginal(library).catch(tolerate) : undefined
    return await withLibraries({
      ...part,
      ...(original && { original }),
      ...(problem && { problem })
    })
  }

  backups.push(backUp(app))
  return await withLibraries({
    app,
    home: app.root,
    isServed: false,
    original: await readOriginal(app)
  })
}

/** A library with an install of its own declares its imports itself, at the versions that it gets there. */
function withoutImportsOf(libraries: readonly Part[], part: Part): Part {
  const theirs = libraries.flatMap(({ original }) => original?.imports ?? [])
  const isOwn = ({ importer, name }: UndeclaredImport): boolean =>
    !theirs.some((other) => other.name === name && other.importer.folder === importer.folder)
  const { original } = part
  return original
    ? { ...part, original: { ...original, imports: original.imports.filter(isOwn) } }
    : part
}

async function readOriginal(app: App): Promise<Original> {
  const unpacked = isInstalled(app) ? readInstalled(app) : undefined
  const hadLockFile = existsSync(app.lockFile)
  const earlier = readLocked(app)
  const isComplete = await installOriginal(app)
  const installed = readInstalled(app)
  const locked = readLocked(app)
  const outdated = [...earlier].filter((id) => !locked.has(id))
  const imports = findUndeclaredImports(app, installed)
  return { unpacked, hadLockFile, outdated, installed, locked, imports, isComplete }
}
