// Saves what a switch may change, and puts it back.
import {
  copyFileSync,
  cpSync,
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync
} from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { type App, LOCK_FILES, PNPM_SETTINGS } from './find-app.ts'
import { VENDOR } from './pack.ts'

export interface Backup {
  restore(): void
  discard(): void
}

/** Package managers change these files of node_modules in place. They replace all others. */
const CHANGED_IN_PLACE = /node_modules\/(\.[^/]+|\.bin\/[^/]+|\.pnpm\/lock\.yaml)$/

/** The backup lies in the app, because hard links cannot leave a file system. */
export function backUp({ root, projects }: App): Backup {
  const folder = join(root, '.waku-light-backup')
  if (existsSync(folder)) {
    throw new Error(
      `Another switch is running, or was killed. ${folder} has the files from before it. Copy back what you need, and delete that folder.`
    )
  }
  const inProjects = (names: readonly string[]): string[] =>
    projects.flatMap((project) => names.map((name) => join(project, name)))
  const files = inProjects(['package.json', PNPM_SETTINGS, ...Object.keys(LOCK_FILES)])
  const modules = inProjects(['node_modules'])
  const entries = [...files, join(root, VENDOR), ...modules].map((path) => ({
    path: existsSync(path) ? realpathSync(path) : path,
    // A workspace may lie outside of the root.
    copy: join(folder, relative(root, path).replaceAll('../', '__/')),
    save: modules.includes(path) ? linkTree : copyTree
  }))
  const discard = (): void => rmSync(folder, { recursive: true, force: true })
  try {
    for (const { path, copy, save } of entries.filter(({ path }) => existsSync(path))) {
      mkdirSync(dirname(copy), { recursive: true })
      save(path, copy)
    }
  } catch (error) {
    discard()
    throw error
  }
  const restore = (): void => {
    for (const { path, copy } of entries) {
      rmSync(path, { recursive: true, force: true })
      if (existsSync(copy)) {
        move(copy, path)
      }
    }
    discard()
  }
  return { restore, discard }
}

function copyTree(from: string, to: string): void {
  cpSync(from, to, { recursive: true, verbatimSymlinks: true, preserveTimestamps: true })
}

function move(from: string, to: string): void {
  try {
    renameSync(from, to)
  } catch {
    copyTree(from, to) // to another file system
  }
}

/** Copies a folder with hard links, which is quick and takes no space. */
function linkTree(from: string, to: string): void {
  mkdirSync(to)
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    const [source, target] = [join(from, entry.name), join(to, entry.name)]
    if (entry.isDirectory()) {
      linkTree(source, target)
    } else if (entry.isSymbolicLink()) {
      symlinkSync(readlinkSync(source), target)
    } else if (CHANGED_IN_PLACE.test(source)) {
      copyFileSync(source, target)
    } else {
      try {
        linkSync(source, target)
      } catch {
        copyFileSync(source, target)
      }
    }
  }
}
