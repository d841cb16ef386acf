// Packs waku-light-sdk with waku-light inside, and puts the tarball into an app.
import { createHash } from 'node:crypto'
import {
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Manifest, OUR_SDK, readJson } from './json-file.ts'
import { assertNotInterrupted, CLONE, run } from './run.ts'

/** The folder of the tarball, in the root of the app. */
export const VENDOR = '.waku-light'

const BUILD_INPUTS = [
  '{.,sdk}/src/**',
  '{.,sdk}/{package,tsconfig}*.json',
  'scripts/{build.js,lib/*}'
]

/** Returns the path of the tarball. Its name changes with its content, because package managers cache by name. */
export async function writeTarball(root: string, content: Buffer): Promise<string> {
  const hash = createHash('sha256').update(content).digest('hex').slice(0, 8)
  const { version } = readJson(join(CLONE, 'sdk/package.json'))
  const tarball = join(root, VENDOR, `${OUR_SDK}-${version}-${hash}.tgz`)
  mkdirSync(join(root, VENDOR), { recursive: true })
  writeFileSync(tarball, content)
  writeFileSync(join(root, VENDOR, '.gitignore'), '!*.tgz\n')
  writeFileSync(join(root, VENDOR, '.gitattributes'), '*.tgz binary\n')
  await assertCommittable(root, tarball)
  return tarball
}

export function removeOtherTarballs(root: string, tarball: string): void {
  for (const name of globSync(`${OUR_SDK}-*.tgz`, { cwd: join(root, VENDOR) })) {
    if (join(root, VENDOR, name) !== tarball) {
      rmSync(join(root, VENDOR, name))
    }
  }
}

/** Builds the clone if a source is newer than the build. Other processes may be reading dist/. */
export async function buildIfStale(): Promise<void> {
  const changedAt = (file: string): number =>
    statSync(join(CLONE, file), { throwIfNoEntry: false })?.mtimeMs ?? 0
  const builtAt = changedAt('sdk/dist/index.js') && changedAt('dist/waku-light.min.js')
  if (globSync(BUILD_INPUTS, { cwd: CLONE }).some((file) => changedAt(file) > builtAt)) {
    console.log('Building waku-light')
    await run('npm', ['run', 'build'], CLONE, process.env)
  }
}

/**
 * One package without peers has one instance in the app, whichever library asks for it, and cannot conflict with the app's React.
 * It declares the dependencies of waku-light, too: package managers install none for a bundled package.
 */
export async function pack(): Promise<Buffer> {
  const stage = mkdtempSync(join(tmpdir(), 'waku-light-'))
  try {
    const library = readJson(join(CLONE, 'package.json'))
    const sdk = readJson(join(CLONE, 'sdk/package.json'))
    const dependencies = { ...library.dependencies, 'waku-light': String(library.version) }
    copyPackage(CLONE, join(stage, 'node_modules/waku-light'), { ...library, dependencies: {} })
    copyPackage(join(CLONE, 'sdk'), stage, {
      ...sdk,
      dependencies: { ...dependencies, ...sdk.dependencies },
      bundleDependencies: ['waku-light']
    })
    await run('npm', ['pack', '--ignore-scripts', '--pack-destination', stage], stage)
    return readFileSync(join(stage, `${OUR_SDK}-${sdk.version}.tgz`))
  } finally {
    rmSync(stage, { recursive: true, force: true })
  }
}

function copyPackage(
  from: string,
  to: string,
  manifest: Manifest & { bundleDependencies?: string[] }
): void {
  const patterns = [...(manifest.files ?? []), 'README.md'].filter((glob) => glob[0] !== '!')
  for (const name of globSync(patterns, { cwd: from })) {
    cpSync(join(from, name), join(to, name), { recursive: true })
  }
  const dropped = /^(scripts|allowScripts|workspaces|devDependencies|peerDependencies(Meta)?)$/
  const fields = Object.entries(manifest).filter(([field]) => !dropped.test(field))
  writeFileSync(join(to, 'package.json'), JSON.stringify(Object.fromEntries(fields), null, 2))
}

/** Our .gitignore wins against `*.tgz`, but not against a rule for the whole folder. */
async function assertCommittable(root: string, tarball: string): Promise<void> {
  const isIgnored = (file: string): Promise<boolean> =>
    run('git', ['check-ignore', '--quiet', file], root).then(
      () => true,
      () => false // also without git, or outside of a repository
    )
  if ((await isIgnored(tarball)) && !(await isIgnored('package.json'))) {
    throw new Error(
      `Git ignores ${VENDOR}/, so installs would fail in other clones of your app. Add the line \`!${VENDOR}/\` to the end of your .gitignore.`
    )
  }
  await assertNotInterrupted()
}
