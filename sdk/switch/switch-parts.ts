// The steps that change an app and its linked libraries.
import { join, relative } from 'node:path'
import { declareImports, dependOnTarball, removeLibrary } from './edit.ts'
import type { App } from './find-app.ts'
import { usesLibrary } from './imports.ts'
import { installSwitched, installWithScripts, rebuild, uninstall } from './install.ts'
import { readInstalled } from './installed.ts'
import { declares, OUR_SDK, readJson, SDK } from './json-file.ts'
import { override } from './override.ts'
import { pack, removeOtherTarballs, writeTarball } from './pack.ts'
import type { Part } from './plan.ts'
import { assertSwitched, assertVersionsKept, listUnpublishable, toList } from './verify.ts'

/** Edits all parts before it installs any, because an install reads the package.json of each linked library. */
export async function switchParts(parts: readonly Part[]): Promise<void> {
  const content = await pack()
  const edited: [Part, string][] = []
  for (const part of parts) {
    const tarball = await writeTarball(part.home, content)
    const changes = await edit(part, tarball)
    const added = `${relative(part.app.root, tarball)}: ${OUR_SDK} (includes waku-light)`
    const where = parts.length > 1 ? ` in ${part.app.root}` : ''
    const isSame = changes.length === 0
    console.log(isSame ? `\nUp to date${where}.` : toList(`Changes${where}:`, [added, ...changes]))
    edited.push([part, tarball])
  }
  for (const [{ app, original, isServed }, tarball] of edited) {
    if (original !== undefined) {
      if (parts.length > 1) {
        console.log(`\nInstalling ${app.root}`)
      }
      await installSwitched(app, tarball)
      const installed = readInstalled(app)
      assertSwitched(app, installed)
      assertVersionsKept(app, original, installed)
      if (isServed) {
        uninstall([app.root]) // The app's install follows, and adds what belongs there.
      }
    }
  }
  for (const [{ home }, tarball] of edited) {
    removeOtherTarballs(home, tarball)
  }
}

async function edit({ app, original }: Part, tarball: string): Promise<string[]> {
  const installed = original?.installed ?? readInstalled(app)
  const isLibraryUnused = original !== undefined && hasLibrary(app) && !usesLibrary(installed)
  return [
    ...dependOnTarball(app, tarball, installed),
    ...(await override(app, tarball)),
    ...(isLibraryUnused ? removeLibrary(app) : []),
    ...declareImports(app, original?.imports ?? [])
  ]
}

/** Runs the install scripts that the switch has left out. Calls `onStart` before each run. */
export async function runScripts(parts: readonly Part[], onStart: () => void): Promise<void> {
  for (const { app, original } of parts.filter(({ isServed }) => !isServed)) {
    const installed = readInstalled(app)
    if (original?.unpacked === undefined) {
      console.log(
        `\n${app.root} had no dependencies installed before the switch. Installing them now, with install scripts enabled`
      )
      onStart()
      await installWithScripts(app, installed)
    } else {
      await rebuild(app, original.unpacked, installed, onStart)
    }
  }
}

export function warn(parts: readonly Part[]): void {
  for (const { app, problem } of parts) {
    if (problem !== undefined) {
      console.log(
        `\nWarning: ${problem}. The app has been switched, but installing in that folder may still fetch the original ${SDK}.`
      )
    }
    if (hasLibrary(app)) {
      console.log(`\n${app.root} also uses waku-light directly. That copy has not been updated.`)
    }
  }
  const unpublishable = parts.flatMap(({ app }) =>
    listUnpublishable(app).map((file) => join(app.root, file))
  )
  if (unpublishable.length > 0) {
    const title = 'Warning: do not publish these packages, because they depend on a local tarball:'
    console.log(toList(title, unpublishable))
  }
}

function hasLibrary({ projects }: App): boolean {
  return projects.some((project) => declares(readJson(join(project, 'package.json')), 'waku-light'))
}
