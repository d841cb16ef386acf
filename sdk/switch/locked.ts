// Reads which packages a lock file holds.
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { App } from './find-app.ts'
import { type Manifest, readJson, SECTIONS } from './json-file.ts'

type Entry = Manifest & { link?: boolean; resolved?: string }

/** Returns `name@version` of the locked packages that the app needs, also those for other platforms. */
export function readLocked({ lockFile, manager }: App): Set<string> {
  if (!existsSync(lockFile)) {
    return new Set()
  }
  if (manager === 'pnpm') {
    const keys = readFileSync(lockFile, 'utf8').matchAll(/^ {2}['"]?\/?(@?[^@\s]+@\d[^:('"\s]*)/gm)
    return new Set([...keys].map(([, id]) => String(id)))
  }
  const { packages = {} } = readJson<{ packages?: Record<string, Entry> }>(lockFile)
  return new Set(
    listNeeded(packages).flatMap((path) => {
      const { name = path.split('node_modules/').at(-1), version } = packages[path] ?? {}
      return path.includes('node_modules/') && version !== undefined ? [`${name}@${version}`] : []
    })
  )
}

/**
 * npm also keeps what a linked library no longer needs, until something else changes.
 * And it notes what it once saw in a library outside of the app, but never installs that.
 */
function listNeeded(packages: Record<string, Entry>): string[] {
  const find = (from: string, name: string): string | undefined => {
    const path = join(from, 'node_modules', name)
    return path in packages ? path : from === '.' ? undefined : find(dirname(from), name)
  }
  const hasWorkspaces = packages['']?.workspaces !== undefined
  const links = Object.keys(packages).filter((path) => hasWorkspaces && packages[path]?.link)
  const needed = new Set(['', ...links])
  // Iterating a Set also visits what is added meanwhile.
  for (const path of needed) {
    const entry = packages[path] ?? {}
    const sections = [...SECTIONS, 'peerDependencies'] as const
    const names = sections.flatMap((section) => Object.keys(entry[section] ?? {}))
    for (const next of entry.link ? [entry.resolved] : names.map((name) => find(path, name))) {
      if (next !== undefined && !next.startsWith('..')) {
        needed.add(next)
      }
    }
  }
  return [...needed]
}
