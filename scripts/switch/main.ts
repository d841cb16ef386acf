// `npm run switch -- /path/to/app`: replaces @waku/sdk with waku-light-sdk in an npm or pnpm project, and in all its libraries.
import { existsSync, readFileSync } from 'node:fs'
import { basename, join, relative, resolve } from 'node:path'
import { backUp } from './backup.ts'
import { declareImports, dependOnTarball, removeLibrary } from './edit.ts'
import { type App, findApp } from './find-app.ts'
import { findUndeclaredImports, type UndeclaredImport, usesLibrary } from './imports.ts'
import { installOriginal, installSwitched, installWithScripts, rebuild } from './install.ts'
import { type Installed, listRequired, readInstalled, usesSdk } from './installed.ts'
import { declares, OUR_SDK, readJson, SDK } from './json-file.ts'
import { override } from './override.ts'
import { buildIfStale, packInto, removeOtherTarballs, VENDOR } from './pack.ts'
import { assertNotInterrupted, catchSignals } from './run.ts'
import {
  assertSwitched,
  findMovedImports,
  findMoves,
  listUnpublishable,
  readLocked,
  toList
} from './verify.ts'

const USAGE = `Usage: npm run switch -- /path/to/app

Replaces ${SDK} with ${OUR_SDK} in an npm or pnpm project, and in all its libraries.`

/** The app before the switch. */
interface Original {
  readonly installed: Installed
  readonly locked: ReadonlySet<string>
  readonly imports: readonly UndeclaredImport[]
  /** False if it could not be installed, so that `installed` may differ from its lock file. */
  readonly isComplete: boolean
}

const [path = '', ...rest] = process.argv.slice(2)
if (path === '--help' || path === '-h') {
  console.log(USAGE)
} else if (path === '' || path.startsWith('-') || rest.length > 0) {
  console.error(USAGE)
  process.exitCode = 2
} else {
  catchSignals()
  // npm runs scripts in the clone, and says in INIT_CWD where the user is.
  await main(resolve(process.env.INIT_CWD ?? '.', path)).catch((error: Error) => {
    console.error(`\n${error.message}`)
    process.exitCode = 1
  })
}

async function main(folder: string): Promise<void> {
  if (process.platform === 'win32') {
    throw new Error('This command needs Linux or macOS. On Windows, run it in WSL.')
  }
  const app = await findApp(folder)
  if (!mayUseSdk(app)) {
    throw noSdkError(app)
  }
  await buildIfStale()
  console.log(`Switching ${app.root} with ${app.manager}`)
  const backup = backUp(app)
  try {
    await switchApp(app)
    await assertNotInterrupted()
  } catch (cause) {
    let outcome = 'The app is as it was.'
    try {
      backup.restore()
    } catch (error) {
      outcome = `The app could NOT be restored. ${(error as Error).message}`
    }
    throw new Error(`${(cause as Error).message}\n\n${outcome}`, { cause })
  }
  backup.discard()
  const cleanInstall = app.manager === 'npm' ? 'npm ci' : 'pnpm install --frozen-lockfile'
  console.log(`
Switched. Commit the changed files together with ${VENDOR}/. To update, run this command again.
To undo it, revert these files, delete ${VENDOR}/, and run \`${cleanInstall}\`.
Next, choose your nodes with setDefaultBootstrap from '${SDK}': see docs/from-waku-sdk.md.`)
}

async function switchApp(app: App): Promise<void> {
  const unpacked = readInstalled(app)
  const original = await readOriginal(app)
  const tarball = await packInto(app.root)
  const changes = [
    ...dependOnTarball(app, tarball, original.installed),
    ...(await override(app, tarball)),
    ...(hasLibrary(app) && !usesLibrary(app, original.installed) ? removeLibrary(app) : []),
    ...declareImports(app, original.imports)
  ]
  const added = `${relative(app.root, tarball)}: ${OUR_SDK}, with waku-light inside`
  console.log(changes.length > 0 ? toList('Changes:', [added, ...changes]) : '\nUp to date.')
  await installSwitched(app, tarball)
  removeOtherTarballs(app.root, tarball)
  const installed = readInstalled(app)
  assertSwitched(app, installed)
  assertVersionsKept(app, original, installed)
  if (unpacked.ofSdk.length > 0 || unpacked.ofApp.some(({ isProject }) => !isProject)) {
    await rebuild(app, unpacked, installed)
  } else {
    console.log('\nThe app was not installed. Installing it with its scripts')
    await installWithScripts(app)
  }
  if (hasLibrary(app)) {
    console.log('\nThe app also uses waku-light directly. That copy has not been updated.')
  }
  const unpublishable = listUnpublishable(app)
  if (unpublishable.length > 0) {
    const title = 'Warning: do not publish these, because their users would lack the tarball:'
    console.log(toList(title, unpublishable))
  }
}

/** Installs the app as it is, to learn which versions its packages get. */
async function readOriginal(app: App): Promise<Original> {
  const locked = readLocked(app)
  const isComplete = await installOriginal(app)
  const installed = readInstalled(app)
  if (isComplete && installed.ofSdk.length === 0 && !installed.ofApp.some(usesSdk)) {
    throw noSdkError(app)
  }
  return { installed, locked, isComplete, imports: findUndeclaredImports(app, installed) }
}

function assertVersionsKept(app: App, original: Original, installed: Installed): void {
  const lockName = basename(app.lockFile)
  const locked = readLocked(app)
  const removed = [...original.locked].filter((id) => !locked.has(id))
  const ofSdk = new Set(original.installed.ofSdk.map(({ id }) => id))
  const moves = findMoves(original.installed, installed)
  const lost = removed.filter((id) => !ofSdk.has(id))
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
      `${toList('The switch would change other versions:', moved).trimStart()}\nIf ${lockName} is out of date, run \`${app.manager} install\` first. Otherwise pin or update these packages.`
    )
  }
  const added = [...locked].filter((id) => !original.locked.has(id))
  if (original.locked.size === 0) {
    console.log(`\nCreated ${lockName}.`)
  } else {
    console.log(`\n${lockName}: ${added.length} packages added, ${removed.length} removed.`)
  }
  console.log(
    original.isComplete || lost.length === 0
      ? "The app's other locked versions are unchanged."
      : toList('Warning: the app could not be installed before. Check that it does not need:', lost)
  )
  const movedWithSdk = [
    ...moves.map(({ text }) => text),
    ...findMovedImports(app, ofLibraries, installed)
  ]
  if (movedWithSdk.length > 0) {
    console.log(toList('These came with the SDK, and have changed:', movedWithSdk))
  }
}

/** A quick look, without installing anything. */
function mayUseSdk({ projects, lockFile }: App): boolean {
  const manifests = projects.map((project) => readJson(join(project, 'package.json')))
  const names = manifests.flatMap((manifest) => listRequired(manifest, true))
  if (names.includes(SDK) || names.includes(OUR_SDK)) {
    return true
  }
  return existsSync(lockFile) ? readFileSync(lockFile, 'utf8').includes(SDK) : names.length > 0
}

function hasLibrary({ projects }: App): boolean {
  return projects.some((project) => declares(readJson(join(project, 'package.json')), 'waku-light'))
}

function noSdkError({ root }: App): Error {
  return new Error(`Neither ${root} nor its libraries use ${SDK}, so there is nothing to switch.`)
}
