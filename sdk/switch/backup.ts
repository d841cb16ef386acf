// Saves what a switch may change, and puts it back.
import {
  copyFileSync,
  cpSync,
  existsSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { type App, LOCK_FILES, PNPM_SETTINGS } from './find-app.ts'
import { listInstallFolders } from './links.ts'
import { VENDOR } from './pack.ts'

export interface Backup {
  restore(): void
  discard(): void
}

/** Package managers change these files of node_modules in place. They replace all others. */
const CHANGED_IN_PLACE = /node_modules\/(\.[^/]+|\.bin\/[^/]+|\.pnpm\/lock\.yaml)$/

/** The backup lies in the app, because hard links cannot leave a file system. */
export function backUp(app: App): Backup {
  const { root } = app
  const folder = join(root, '.waku-light-backup')
  if (existsSync(folder)) {
    throw new Error(
      `This command is already running, or an earlier run was killed. If it was killed, restore your original files from ${folder} (except node_modules), delete that folder and reinstall your dependencies. Do the same in each linked library that has a backup folder.`
    )
  }
  const projects = listInstallFolders(app)
  const inProjects = (names: readonly string[]): string[] =>
    projects.flatMap((project) => names.map((name) => join(project, name)))
  const files = inProjects(['package.json', PNPM_SETTINGS, ...Object.keys(LOCK_FILES)])
  const modules = inProjects(['node_modules'])
  const entries = [...files, join(root, VENDOR), ...modules].map((path) => ({
    path,
    link: lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() && readlinkSync(path),
    real: existsSync(path) ? realpathSync(path) : path,
    // A workspace may lie outside of the root.
    copy: join(folder, relative(root, path).replaceAll('../', '__/')),
    save: modules.includes(path) ? linkTree : copyTree
  }))
  const discard = (): void => rmSync(folder, { recursive: true, force: true })
  const saved = entries.filter(({ real }) => existsSync(real))
  mkdirSync(folder)
  try {
    writeFileSync(join(folder, '.gitignore'), '*\n')
    for (const { real, copy, save } of saved) {
      mkdirSync(dirname(copy), { recursive: true })
      save(real, copy)
    }
  } catch (error) {
    discard()
    throw error
  }
  const restore = (): void => {
    if (!saved.every(({ copy }) => existsSync(copy))) {
      throw new Error(`The backup in ${folder} is missing or incomplete.`)
    }
    for (const { path, link, real, copy } of entries) {
      putBack(copy, real)
      // npm replaces a linked node_modules with a folder.
      if (typeof link === 'string') {
        rmSync(path, { recursive: true, force: true })
        symlinkSync(link, path)
      }
    }
    discard()
  }
  return { restore, discard }
}

/** Works in place, because a file may have hard links, and a folder may be a mounted volume. */
function putBack(copy: string, path: string): void {
  if (!existsSync(copy)) {
    rmSync(path, { recursive: true, force: true })
  } else if (statSync(copy).isDirectory()) {
    empty(path)
    for (const name of readdirSync(copy)) {
      move(join(copy, name), join(path, name))
    }
  } else if (!existsSync(path) || !readFileSync(path).equals(readFileSync(copy))) {
    copyFileSync(copy, path)
  }
}

/** Leaves an empty folder. A mounted volume cannot be removed. */
export function empty(folder: string): void {
  mkdirSync(folder, { recursive: true })
  for (const name of readdirSync(folder)) {
    rmSync(join(folder, name), { recursive: true })
  }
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
    } else if (CHANGED_IN_PLACE.test(target)) {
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
