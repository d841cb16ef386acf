// Runs the app's package manager.
import { existsSync } from 'node:fs'
import { basename, join } from 'node:path'
import { empty } from './backup.ts'
import { type App, PNPM_SETTINGS } from './find-app.ts'
import { hasModules, type Installed, type Package, readInstalled } from './installed.ts'
import { editJson } from './json-file.ts'
import { assertNotInterrupted, run } from './run.ts'

const SDK_FOLDER = /(^|\/)node_modules\/(@waku\/sdk|waku-light-sdk)$/

/** Failures that the switch may cure: a tarball that was added by hand, or a version of the SDK that the registry lacks. */
const CURABLE = /waku-light(-sdk)?-\d[^/]*\.tgz|(404|No matching version).*@waku(\/|%2f)/i

const FLAGS = {
  npm: ['--package-lock', '--include=dev', '--no-audit', '--no-fund', '--loglevel=error'],
  pnpm: ['--no-frozen-lockfile', '--config.confirm-modules-purge=false']
}

/** Installs what package.json asks for. Runs no scripts. */
async function install(app: App, flags: readonly string[] = []): Promise<void> {
  await runManager(app, ['install', '--ignore-scripts', ...FLAGS[app.manager], ...flags])
}

/** A linked library may lie in a pnpm workspace without being a member. pnpm would then install that workspace. */
async function runManager({ manager, root }: App, args: readonly string[]): Promise<void> {
  const isAlone = manager === 'pnpm' && !existsSync(join(root, PNPM_SETTINGS))
  await run(manager, [...args, ...(isAlone ? ['--ignore-workspace'] : [])], root)
}

/** Installs the app as it is. Returns false if that fails because of what the switch replaces. */
export async function installOriginal(app: App): Promise<boolean> {
  try {
    await install(app)
    await removeLeftovers(app)
    return true
  } catch (cause) {
    await assertNotInterrupted()
    const { message } = cause as Error
    if (CURABLE.test(message)) {
      return false
    }
    const hint =
      'If the install needs a flag, set it in .npmrc (for example, `legacy-peer-deps=true`).'
    throw new Error(
      `Could not install the existing dependencies of ${app.root}. ${hint}\n${message}`,
      { cause }
    )
  }
}

/** When npm links a library, it leaves what the library installed for itself. That hides the app's versions, until a later install prunes it. */
async function removeLeftovers(app: App): Promise<void> {
  const folders = readInstalled(app)
    .linked.filter(({ isProject, folder }) => isProject && hasModules(folder))
    .map(({ folder }) => folder)
  if (folders.length > 0) {
    uninstall(folders)
    await install(app)
  }
}

/** Installs the tarball, after package.json has been changed. */
export async function installSwitched(app: App, tarball: string): Promise<void> {
  if (app.manager === 'pnpm') {
    await install(app)
    return
  }
  // npm keeps a library's locked copy in spite of an override, and later looks for the tarball in that library's folder.
  if (existsSync(app.lockFile)) {
    editJson<{ packages?: Record<string, { resolved?: string }> }>(
      app.lockFile,
      ({ packages = {} }) => {
        const stale = Object.keys(packages).filter(
          (path) => SDK_FOLDER.test(path) && !packages[path]?.resolved?.endsWith(basename(tarball))
        )
        for (const path of Object.keys(packages)) {
          if (stale.some((folder) => `${path}/`.startsWith(`${folder}/`))) {
            delete packages[path]
          }
        }
      }
    )
  }
  // By default, npm would raise the app's packages to share them with ours. This puts ours below the SDK, where the lock file keeps them.
  await install(app, ['--install-strategy=shallow'])
}

/** Installs an app for the first time, with its scripts. */
export async function installWithScripts(app: App, { ofApp }: Installed): Promise<void> {
  uninstall(ofApp.filter(({ isProject }) => isProject).map(({ folder }) => folder))
  await runManager(app, ['install', ...FLAGS[app.manager]])
}

export function uninstall(projects: readonly string[]): void {
  for (const folder of projects.map((project) => join(project, 'node_modules'))) {
    if (existsSync(folder)) {
      empty(folder)
    }
  }
}

/** Runs the install scripts of the app's packages that have been unpacked again. All others still have what they built. */
export async function rebuild(
  app: App,
  before: Installed,
  after: Installed,
  onStart: () => void
): Promise<void> {
  const built = new Set([...before.ofApp, ...before.ofSdk].map(({ stamp }) => stamp))
  const unbuilt = after.ofApp.filter((found) => !built.has(found.stamp) && hasInstallScript(found))
  const names = [...new Set(unbuilt.map(({ manifest }) => String(manifest.name)))]
  if (names.length > 0) {
    console.log(`Running the install scripts of ${names.join(', ')}`)
    onStart()
    const flags = app.manager === 'pnpm' && app.projects.length > 1 ? ['--recursive'] : []
    await runManager(app, ['rebuild', ...flags, ...names])
  }
}

function hasInstallScript({ folder, manifest: { scripts = {} } }: Package): boolean {
  const hasScript = ['preinstall', 'install', 'postinstall'].some((name) => name in scripts)
  return hasScript || existsSync(join(folder, 'binding.gyp'))
}
