// `npm run switch -- /path/to/app`: replaces @waku/sdk with waku-light-sdk in an npm or pnpm project, and in all its libraries.
import { existsSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { Backup } from './backup.ts'
import { type App, findApp } from './find-app.ts'
import { listRequired, usesSdk } from './installed.ts'
import { OUR_SDK, readJson, SDK } from './json-file.ts'
import { findLink } from './links.ts'
import { buildIfStale, VENDOR } from './pack.ts'
import { type Part, plan } from './plan.ts'
import { assertNotInterrupted, catchSignals } from './run.ts'
import { runScripts, switchParts, warn } from './switch-parts.ts'
import { toList } from './verify.ts'

const USAGE = `Usage: npm run switch -- /path/to/app

Replaces ${SDK} with ${OUR_SDK} in an npm or pnpm project and all of its dependencies.`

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
  const backups: Backup[] = []
  let caveat = ''
  let parts: Part[]
  try {
    parts = await plan(app, backups)
    if (parts.length === 1 && !parts.some(mayHaveSdk)) {
      throw noSdkError(app)
    }
    await switchParts(parts)
    await runScripts(parts, () => {
      caveat = ' Files written by install scripts may remain.'
    })
    warn(parts)
    await assertNotInterrupted()
  } catch (cause) {
    const outcome = backups.length > 0 ? `\n\n${restore(backups)}${caveat}` : ''
    throw new Error((cause as Error).message + outcome, { cause })
  }
  for (const backup of backups) {
    backup.discard()
  }
  console.log(`
Switched. Commit the changed files together with ${VENDOR}/. To update, run this command again.
To undo the switch, revert those files, delete ${VENDOR}/ and node_modules, and run \`${app.manager} install\`.`)
  const libraries = parts.filter((part) => part.app !== app).map((part) => part.app.root)
  if (libraries.length > 0) {
    console.log(`${toList('Do the same in these linked libraries:', libraries)}\n`)
  }
  console.log(`Next, choose your nodes with setDefaultBootstrap from '${SDK}' (see sdk/README.md).`)
}

/** Starts with the last backup, because an earlier one may have an earlier state of the same files. Returns the outcome. */
function restore(backups: readonly Backup[]): string {
  const errors = backups.toReversed().flatMap((backup) => {
    try {
      backup.restore()
      return []
    } catch (error) {
      return [(error as Error).message]
    }
  })
  if (errors.length > 0) {
    return `The app could NOT be restored. ${errors.join(' ')}`
  }
  return `The app ${backups.length > 1 ? 'and its linked libraries have' : 'has'} been restored.`
}

function mayHaveSdk({ original }: Part): boolean {
  const { ofApp = [], ofSdk = [] } = original?.installed ?? {}
  return original?.isComplete === false || ofSdk.length > 0 || ofApp.some(usesSdk)
}

/** A quick look, without installing anything. */
function mayUseSdk({ projects, lockFile }: App): boolean {
  const required = projects.flatMap((project) => {
    const manifest = readJson(join(project, 'package.json'))
    return listRequired(manifest, true).map((name) => ({
      name,
      link: findLink(project, manifest, name)
    }))
  })
  // A lock file says little about linked libraries.
  if (required.some(({ name, link }) => name === SDK || name === OUR_SDK || link !== undefined)) {
    return true
  }
  return existsSync(lockFile) ? readFileSync(lockFile, 'utf8').includes(SDK) : required.length > 0
}

function noSdkError({ root }: App): Error {
  return new Error(
    `Neither ${root} nor any of its dependencies uses ${SDK}, so there is nothing to switch.`
  )
}
