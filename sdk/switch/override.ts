// Makes the package manager give our tarball to every library that asks for the SDK.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { describe, editManifest } from './edit.ts'
import { type App, PNPM_SETTINGS } from './find-app.ts'
import { type Overrides, readJson, SDK } from './json-file.ts'
import { run } from './run.ts'

/** Matches `@waku/sdk`, `@waku/sdk@0.0.34`, pnpm's `library>@waku/sdk` and yarn's `library/@waku/sdk`. */
const SELECTS_SDK = /(^|[>/])@waku\/sdk(@([^>]|(?<=[@ |])>)*)?$/

const YAML_KEY = /^ +(['"]?)([^#]+?)\1: /

/** Replaces earlier overrides of the SDK, and returns the changes. */
export async function override(app: App, tarball: string): Promise<string[]> {
  const spec = `file:${relative(app.root, tarball)}`
  if (app.manager === 'pnpm' && (await readsOverridesFromSettings(app))) {
    return await overrideInSettings(app, spec)
  }
  return editManifest(app, app.root, (manifest) => {
    if (app.manager === 'npm') {
      manifest.overrides = withSdk(spec, manifest.overrides)
    } else {
      manifest.pnpm = { ...manifest.pnpm, overrides: withSdk(spec, manifest.pnpm?.overrides) }
      manifest.resolutions &&= withoutSdk(manifest.resolutions)
    }
  })
}

/** pnpm 9 reads overrides from package.json, pnpm 11 from its settings, and pnpm 10 from one of them. */
async function readsOverridesFromSettings({ root }: App): Promise<boolean> {
  const major = Number.parseInt(await run('pnpm', ['--version'], root), 10)
  const file = join(root, PNPM_SETTINGS)
  const hasSome = existsSync(file) && /^overrides:/m.test(readFileSync(file, 'utf8'))
  const { pnpm, resolutions } = readJson(join(root, 'package.json'))
  return major > 10 || (major === 10 && hasSome && !pnpm?.overrides && !resolutions)
}

/** Edits the text where it can, because `pnpm config set` drops the comments among the overrides. */
async function overrideInSettings({ root }: App, spec: string): Promise<string[]> {
  const file = join(root, PNPM_SETTINGS)
  // Without the file, pnpm would print the overrides of a workspace further up.
  const printed = existsSync(file)
    ? await run('pnpm', ['config', 'get', '--json', 'overrides'], root)
    : ''
  const before = printed.trim().startsWith('{') ? (JSON.parse(printed) as Overrides) : {}
  const after = withSdk(spec, before)
  const changes = describe(PNPM_SETTINGS, { overrides: before }, { overrides: after })
  if (changes.length === 0) {
    return []
  }
  const text = existsSync(file) ? readFileSync(file, 'utf8') : ''
  const lineEnd = text.includes('\r\n') ? '\r\n' : '\n'
  const entry = `'${SDK}': ${spec}${lineEnd}`
  const lines = text.replace(/(?<=[^\n])$/, lineEnd).split(/(?<=\n)/)
  const start = lines.findIndex((line) => /^overrides:\s*(#.*\s*)?$/.test(line)) + 1
  if (start > 0) {
    const end = lines.findIndex((line, index) => index >= start && /^[^\s#]/.test(line))
    const block = lines.slice(start, end < 0 ? undefined : end)
    const indent = /^ +(?=[^\s#])/m.exec(block.join(''))?.[0] ?? '  '
    const others = block.filter((line) => !SELECTS_SDK.test(YAML_KEY.exec(line)?.[2] ?? ''))
    writeFileSync(file, lines.toSpliced(start, block.length, indent + entry, ...others).join(''))
  } else if (text.includes('overrides')) {
    const args = ['--location=project', '--json', 'overrides', JSON.stringify(after)]
    await run('pnpm', ['config', 'set', ...args], root)
  } else {
    writeFileSync(file, `${lines.join('')}overrides:${lineEnd}  ${entry}`)
  }
  return changes
}

function withSdk(spec: string, overrides: Overrides = {}): Overrides {
  return { ...withoutSdk(overrides), [SDK]: spec }
}

function withoutSdk(overrides: Overrides): Overrides {
  const others = Object.entries(overrides).filter(([selector]) => !SELECTS_SDK.test(selector))
  return Object.fromEntries(
    others.flatMap(([selector, value]): [string, string | Overrides][] => {
      const rest = typeof value === 'string' ? value : withoutSdk(value)
      return Object.keys(rest).length === 0 ? [] : [[selector, rest]]
    })
  )
}
