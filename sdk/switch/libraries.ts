// Chooses the linked libraries that need a switch of their own.

import { readFileSync } from 'node:fs'
import { listLockFiles } from './find-app.ts'
import { importsSdk } from './imports.ts'
import { hasModules, type Installed, listRequired, type Package, reach } from './installed.ts'
import { declares, OUR_SDK, SDK } from './json-file.ts'
import { isInside } from './links.ts'

export interface Library {
  readonly folder: string
  /** The app's packages serve it, so an install in its own folder only has to keep its lock file right. */
  readonly isServedByApp: boolean
}

/** An override does not reach an install in a library's own folder. Leaves out a library that another one contains and links. */
export function listLibraries({ linked }: Installed): Library[] {
  const own = new Map(linked.map((library) => [library, listOwn(library)]))
  const users = linked.filter((library) => own.get(library)?.some(needsSdk))
  const isLeftTo = (other: Package, library: Package): boolean =>
    other !== library && !other.isProject && own.get(other)?.includes(library) === true
  return users
    .filter((library) => !users.some((other) => isLeftTo(other, library)))
    .map(({ folder, isProject }) => ({ folder, isServedByApp: isProject }))
}

/** Lists the packages that an install in the library's folder manages. */
function listOwn(library: Package): Package[] {
  return reach([library], ({ isLinked, folder }) => !isLinked || isInside(library.folder, folder))
}

function needsSdk(found: Package): boolean {
  const { folder, manifest, isProject, isLinked } = found
  const names = listRequired(manifest, isProject)
  if (names.includes(SDK) || names.includes(OUR_SDK) || manifest.peerDependencies?.[SDK]) {
    return true
  }
  const locksSdk = (file: string): boolean => readFileSync(file, 'utf8').includes(SDK)
  const isHidden = !isProject && !hasModules(folder) && listLockFiles(folder).some(locksSdk)
  return isLinked && (isHidden || (declares(manifest, SDK) && importsSdk(found)))
}
