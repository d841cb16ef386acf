// Finds the root of an app, its workspaces and its package manager.
import { existsSync, globSync, realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { readJson } from './json-file.ts'
import { CLONE, run } from './run.ts'

export interface App {
  /** The folder of the lock file. */
  readonly root: string
  /** The root, and the folders of its workspaces. */
  readonly projects: readonly string[]
  readonly manager: 'npm' | 'pnpm'
  /** May not exist yet. */
  readonly lockFile: string
}

export const PNPM_SETTINGS = 'pnpm-workspace.yaml'

export const LOCK_FILES = {
  'npm-shrinkwrap.json': 'npm',
  'package-lock.json': 'npm',
  'pnpm-lock.yaml': 'pnpm',
  'yarn.lock': 'yarn',
  'bun.lock': 'bun',
  'bun.lockb': 'bun'
}

const INSTALLED_BY = {
  'node_modules/.modules.yaml': 'pnpm',
  'node_modules/.package-lock.json': 'npm'
}
const CONFIGURED_FOR = { [PNPM_SETTINGS]: 'pnpm', '.yarnrc.yml': 'yarn', 'bunfig.toml': 'bun' }

/** @param path - the root of the app, or one of its workspaces */
export async function findApp(path: string): Promise<App> {
  if (!existsSync(join(path, 'package.json'))) {
    throw new Error(`There is no package.json in ${path}. Pass the path to your app.`)
  }
  const folder = realpathSync(path)
  readJson(join(folder, 'package.json'))
  const app = await readApp(findRoot(folder), 'npm')
  if (!app.projects.includes(folder)) {
    throw new Error(
      `${folder} is inside the workspace ${app.root}, but is not one of its packages. Add it to the workspace first.`
    )
  }
  return app
}

/** Returns the workspace that a linked library is a member of, or the library alone. In doubt it has the package manager of its user. */
export async function findLibrary(folder: string, user: App): Promise<App> {
  const root = findRoot(folder)
  const app = await readApp(root === user.root ? folder : root, user.manager)
  return app.projects.includes(folder) ? app : await readApp(folder, user.manager)
}

/** Describes a folder as an app without workspaces. */
export function toLoneApp(root: string, manager: App['manager']): App {
  const npmLock = existsSync(join(root, 'npm-shrinkwrap.json')) ? 'npm-shrinkwrap' : 'package-lock'
  const lockFile = join(root, manager === 'npm' ? `${npmLock}.json` : 'pnpm-lock.yaml')
  return { root, projects: [root], manager, lockFile }
}

export function listLockFiles(folder: string): string[] {
  return Object.keys(LOCK_FILES)
    .map((name) => join(folder, name))
    .filter((file) => existsSync(file))
}

async function readApp(root: string, defaultManager: string): Promise<App> {
  if (root === CLONE) {
    throw new Error(`${root} belongs to waku-light itself. Pass the path to your app.`)
  }
  const manager = findManager(root) ?? defaultManager
  if (manager !== 'npm' && manager !== 'pnpm') {
    throw new Error(
      `${root} uses ${manager}, but this command supports only npm and pnpm. Use a bundler alias instead (see sdk/README.md).`
    )
  }
  const members = manager === 'npm' ? listNpmWorkspaces(root) : await listPnpmWorkspaces(root)
  return { ...toLoneApp(root, manager), projects: [...new Set([root, ...members])] }
}

function findRoot(folder: string): string {
  const isNpmApp = existsSync(join(folder, 'package-lock.json'))
  for (let parent = folder; parent !== dirname(parent); parent = dirname(parent)) {
    const isPnpmRoot = !isNpmApp && existsSync(join(parent, PNPM_SETTINGS))
    if (isPnpmRoot || listNpmWorkspaces(parent).includes(folder)) {
      return parent
    }
  }
  return folder
}

function findManager(root: string): string | undefined {
  const file = join(root, 'package.json')
  if (!existsSync(file)) {
    throw new Error(`The workspace ${root} has no package.json. Create one with \`pnpm init\`.`)
  }
  const { packageManager, pnpm } = readJson(file)
  if (typeof packageManager === 'string') {
    return packageManager.replace(/@.*/, '')
  }
  const find = (signs: Record<string, string>): string[] => {
    const found = Object.entries(signs).filter(([name]) => existsSync(join(root, name)))
    return [...new Set(found.map(([, manager]) => manager))]
  }
  const locked = find(LOCK_FILES)
  if (locked.length > 1) {
    throw new Error(
      `${root} has lock files for ${locked.join(' and ')}. Delete the one that you do not use, or set "packageManager" in package.json.`
    )
  }
  return locked[0] ?? find(INSTALLED_BY)[0] ?? find(CONFIGURED_FOR)[0] ?? (pnpm && 'pnpm')
}

function listNpmWorkspaces(root: string): string[] {
  const file = join(root, 'package.json')
  const { workspaces = [] } = existsSync(file) ? readJson(file) : {}
  const patterns = Array.isArray(workspaces) ? workspaces : (workspaces.packages ?? [])
  const match = (globs: readonly string[]): string[] =>
    globSync(
      globs.map((glob) => join(glob, 'package.json')),
      { cwd: root, exclude: ['**/node_modules'] }
    )
  const excluded = match(patterns.filter((glob) => glob[0] === '!').map((glob) => glob.slice(1)))
  return match(patterns.filter((glob) => glob[0] !== '!'))
    .filter((manifest) => !excluded.includes(manifest))
    .map((manifest) => realpathSync(join(root, dirname(manifest))))
}

async function listPnpmWorkspaces(root: string): Promise<string[]> {
  if (!existsSync(join(root, PNPM_SETTINGS))) {
    return []
  }
  const lines = await run('pnpm', ['list', '--recursive', '--depth=-1', '--parseable'], root)
  return lines
    .split('\n')
    .filter((line) => line !== '' && existsSync(join(line, 'package.json')))
    .map((line) => realpathSync(line))
}
