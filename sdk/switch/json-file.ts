// Reads and writes the app's JSON files in their own format.
import { readFileSync, writeFileSync } from 'node:fs'

export const SDK = '@waku/sdk'
export const OUR_SDK = 'waku-light-sdk'

/** The fields of package.json whose packages a project installs for itself. */
export const SECTIONS = ['dependencies', 'devDependencies', 'optionalDependencies'] as const

export type Specs = Record<string, string>

/** Only npm nests them. */
export interface Overrides {
  [selector: string]: string | Overrides
}

/** The fields of package.json that matter here. */
export interface Manifest {
  name?: string
  version?: string
  private?: boolean
  publishConfig?: object
  files?: string[]
  main?: string
  bin?: unknown
  exports?: unknown
  scripts?: Specs
  packageManager?: string
  workspaces?: string[] | { packages?: string[] }
  dependencies?: Specs
  devDependencies?: Specs
  optionalDependencies?: Specs
  peerDependencies?: Specs
  peerDependenciesMeta?: Record<string, { optional?: boolean }>
  overrides?: Overrides
  resolutions?: Overrides
  pnpm?: { overrides?: Overrides }
}

export function readJson<T = Manifest>(file: string): T {
  try {
    const value: unknown = JSON.parse(readFileSync(file, 'utf8').replace(/^\uFEFF/, ''))
    if (typeof value !== 'object' || value === null || Array.isArray(value)) {
      throw new Error('it is not a JSON object')
    }
    return value as T
  } catch (cause) {
    throw new Error(
      `Cannot read ${file}: ${(cause as Error).message}. Fix the file and try again.`,
      { cause }
    )
  }
}

/** Lets `edit` change the content of a file. Keeps its indentation, line ends and byte order mark. */
export function editJson<T = Manifest>(file: string, edit: (value: T) => void): void {
  const value = readJson<T>(file)
  const original = JSON.stringify(value)
  edit(value)
  if (JSON.stringify(value) === original) {
    return
  }
  const text = readFileSync(file, 'utf8')
  const json = JSON.stringify(value, null, /\n([ \t]+)"/.exec(text)?.[1])
  const body = json.replaceAll('\n', text.includes('\r\n') ? '\r\n' : '\n')
  const [start, end] = [text.indexOf('{'), text.lastIndexOf('}') + 1]
  writeFileSync(file, text.slice(0, start) + body + text.slice(end))
}

/** Tells whether a project installs a package for itself. */
export function declares(manifest: Manifest, name: string): boolean {
  return SECTIONS.some((section) => manifest[section]?.[name] !== undefined)
}
