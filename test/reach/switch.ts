// Installs an app with the package manager that the argument names, and checks each promise of `npm run switch` on it.
// Runs in the project of main.ts, and prints the message that the switched app has read.
import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { createSandbox, snapshot, writeFiles } from '../../sdk/test/switch/sandbox.ts'

const manager = String(process.argv[2])
const isNpm = manager === 'npm'
const root = fileURLToPath(new URL('../../', import.meta.url))
const project = process.cwd()
const scratch = mkdtempSync(join(tmpdir(), 'switch-'))
const app = join(scratch, 'my app')
const clone = join(scratch, 'elsewhere/deeper/clone')
const lockFile = isNpm ? 'package-lock.json' : 'pnpm-lock.yaml'
const env = {
  ...process.env,
  PATH: `${join(project, 'node_modules/.bin')}${delimiter}${process.env.PATH}`,
  npm_config_local_prefix: undefined
}
process.on('exit', () => rmSync(scratch, { recursive: true, force: true }))

await checkLinks()
createApp()
await checkInterruption()
await checkSwitch()
checkClone()
await checkUpdate()
console.log(exec(clone, process.execPath, 'main.js').trim())

/** Has tiny packages. A library that bundles the SDK makes the command refuse, after it has switched two linked libraries. */
async function checkLinks(): Promise<void> {
  const sandbox = await createSandbox([{ name: '@waku/sdk', version: '0.0.34' }], env.PATH)
  const work = join(sandbox.root, 'work')
  const withSdk = { dependencies: { '@waku/sdk': '0.0.34' } }
  const link = isNpm ? 'file' : 'link'
  const dependencies = { inner: `${link}:inner`, outer: `${link}:../outer` }
  const libraries = ['outer', 'app/inner']
  try {
    writeFiles(work, {
      'app/package.json': { dependencies: { ...dependencies, bundling: 'file:../bundling.tgz' } },
      'app/inner/package.json': toManifest('inner', withSdk),
      'outer/package.json': toManifest('outer', withSdk),
      'package/package.json': toManifest('bundling', {
        ...withSdk,
        bundleDependencies: ['@waku/sdk']
      }),
      'package/node_modules/@waku/sdk/package.json': toManifest('@waku/sdk', { version: '0.0.34' })
    })
    exec(work, 'tar', '-czf', 'bundling.tgz', 'package')
    for (const folder of ['app', ...libraries]) {
      await sandbox.exec(`work/${folder}`, `${manager} install`)
    }
    const before = snapshot(work)
    const failed = await sandbox.runSwitch('work/app')
    equal(failed.code, 1, failed.output)
    match(failed.output, /bundling@1\.0\.0 -> @waku\/sdk@0\.0\.34 \(NOT SWITCHED\)/)
    deepEqual(snapshot(work), before)
    if (isNpm) {
      return // sdk/test/switch/links.node.spec.ts has the success
    }
    writeFiles(work, { 'app/package.json': { dependencies } })
    const { code, output } = await sandbox.runSwitch('work/app')
    equal(code, 0, output)
    for (const folder of libraries) {
      await sandbox.exec(`work/${folder}`, 'pnpm install --frozen-lockfile')
      match(read(work, `${folder}/node_modules/@waku/sdk/package.json`), /waku-light-sdk/)
    }
  } finally {
    sandbox.close()
  }
}

/** The app has the SDK, an old @libp2p/crypto that its range would let rise, and a library that pins another SDK. */
function createApp(): void {
  packLibrary('pinning', {
    'package.json': toManifest('pinning', { dependencies: { '@waku/sdk': '0.0.34' } }),
    'index.js': "export * from '@waku/sdk'"
  })
  const manifest = {
    name: 'app',
    type: 'module',
    scripts: { postinstall: 'echo ran >> node_modules/.scripts.log' },
    dependencies: {
      '@libp2p/crypto': '5.1.6',
      '@waku/sdk': '0.0.36',
      pinning: 'file:pinning.tar.gz'
    },
    ...(isNpm && { overrides: { 'left-pad': '1.3.0' } })
  }
  const settings =
    '# ours\nstrictDepBuilds: false\nshamefullyHoist: true\noverrides:\n  left-pad: 1.3.0\n'
  writeFiles(app, {
    'package.json': `\uFEFF${JSON.stringify(manifest, null, '\t')}\n`.replaceAll('\n', '\r\n'),
    '.gitignore': 'node_modules\n*.tgz\nvendor\n',
    'main.js': read(project, 'main.js'),
    'app.js': read(project, 'app-waku-sdk.js').replace('@waku/sdk', 'pinning'),
    'typed.ts': read(project, 'sdk/typed.ts'),
    ...(!isNpm && { 'pnpm-workspace.yaml': settings })
  })
  install(app)
  replace(app, 'package.json', '"5.1.6"', '"^5.1.6"')
  install(app)
  exec(app, 'git', 'init')
}

async function checkInterruption(): Promise<void> {
  const before = snapshot(app)
  const { output } = await runSwitch({ interruptAt: 'Changes:' })
  match(output, /Interrupted/)
  deepEqual(snapshot(app), before)
}

async function checkSwitch(): Promise<void> {
  const [locked, log] = [readLocked(), read(app, 'node_modules/.scripts.log')]
  const utils = readVersion(app, '@waku/utils')
  const { code, output } = await runSwitch()
  equal(code, 0, output)
  match(output, /package\.json: dependencies\.@waku\/sdk: 0\.0\.36 -> file:/)
  match(output, /pinning@1\.0\.0 -> waku-light-sdk@/)
  match(output, /To undo the switch/)

  ok(locked.length > 3)
  deepEqual(
    locked.filter((entry) => !read(app, lockFile).includes(entry)),
    []
  )
  equal(readVersion(app, '@libp2p/crypto'), '5.1.6')
  equal(readVersion(app, '@waku/utils'), utils)
  match(read(app, 'package.json'), new RegExp(`"@waku/utils": "${utils}"`))
  match(read(app, 'package.json'), /^\uFEFF\{\r\n(\t+[^ \n][^\n]*\r\n)+\}\r\n$/)
  match(
    read(app, isNpm ? 'package.json' : 'pnpm-workspace.yaml'),
    isNpm ? /left-pad/ : /# ours[^]*left-pad/
  )
  equal(read(app, 'node_modules/.scripts.log'), log, 'install scripts ran again')
  ok(!existsSync(join(app, '.waku-light-backup')))
}

function checkClone(): void {
  exec(app, 'git', 'add', '--all')
  exec(app, 'git', '-c', 'user.name=a', '-c', 'user.email=a@example.org', 'commit', '-m', 'switch')
  exec(app, 'git', 'clone', '.', clone)
  rmSync(app, { recursive: true }) // so that no absolute path works
  exec(clone, manager, ...(isNpm ? ['ci'] : ['install', '--frozen-lockfile']))
  install(clone)
  equal(exec(clone, 'git', 'status', '--porcelain'), '')
  const sameInstance = `import { setDefaultBootstrap as ours } from '@waku/sdk'
    import { setDefaultBootstrap as theirs } from 'pinning'
    console.log(ours === theirs)`
  equal(exec(clone, process.execPath, '--input-type=module', '-e', sameInstance), 'true\n')
  const tsc = join(project, 'node_modules/typescript6/bin/tsc')
  const flags = ['--noEmit', '--strict', '--skipLibCheck', '--module', 'nodenext']
  exec(clone, process.execPath, tsc, ...flags, 'typed.ts')
}

/** Makes the app look as if an earlier state of our clone had switched it, and leaves it without node_modules. */
async function checkUpdate(): Promise<void> {
  const vendor = join(clone, '.waku-light')
  const [name = ''] = readdirSync(vendor).filter((file) => file.endsWith('.tgz'))
  const hash = createHash('sha256')
    .update(readFileSync(join(vendor, name)))
    .digest('hex')
  const earlier = name.replace(hash.slice(0, 8), '00000000')
  notEqual(earlier, name, 'the name does not depend on the content')
  cpSync(join(vendor, name), join(vendor, earlier))
  rmSync(join(vendor, name))
  for (const file of ['package.json', lockFile, ...(isNpm ? [] : ['pnpm-workspace.yaml'])]) {
    replace(clone, file, hash.slice(0, 8), '00000000')
  }
  rmSync(join(clone, 'node_modules'), { recursive: true })
  const { code, output } = await runSwitch({ folder: clone })
  equal(code, 0, output)
  deepEqual(readdirSync(vendor).sort(), ['.gitattributes', '.gitignore', name])
  equal(exec(clone, 'git', 'status', '--porcelain', 'package.json'), '')
  equal(read(clone, 'node_modules/.scripts.log'), 'ran\n')
}

/** Runs the command from the folder above the app. */
async function runSwitch({ folder = 'my app', interruptAt = '' } = {}) {
  const args = ['--prefix', root, 'run', '--silent', 'switch', '--', folder]
  const child = spawn('npm', args, { cwd: scratch, env, detached: true })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text
      if (interruptAt !== '' && text.includes(interruptAt)) {
        process.kill(-Number(child.pid), 'SIGINT') // the whole group, as a terminal does
      }
    })
  }
  await once(child, 'close')
  return { code: child.exitCode, output }
}

/** Returns the checksums that the lock file has for @libp2p/crypto, @waku/utils and their dependencies. */
function readLocked(): string[] {
  const lock = read(app, lockFile)
  return ['@libp2p/crypto', '@waku/utils', '@noble/curves', 'uint8arrays'].map((name) => {
    const version = readVersion(app, name)
    const start = isNpm ? `"node_modules/${name}"` : `\n  '?${name}@${version}'?:`
    return String(new RegExp(`${start}[^]*?(sha512-[\\w+/=]+)`).exec(lock)?.[1])
  })
}

function packLibrary(name: string, files: Record<string, string>): void {
  writeFiles(join(scratch, name, 'package'), files)
  mkdirSync(app, { recursive: true })
  exec(join(scratch, name), 'tar', '-czf', join(app, `${name}.tar.gz`), 'package')
}

function toManifest(name: string, fields: object): string {
  return JSON.stringify({ name, version: '1.0.0', type: 'module', main: 'index.js', ...fields })
}

function install(folder: string): void {
  exec(folder, manager, 'install', ...(isNpm ? [] : ['--no-frozen-lockfile']))
}

function readVersion(folder: string, name: string): string {
  return JSON.parse(read(folder, `node_modules/${name}/package.json`)).version
}

function read(folder: string, file: string): string {
  return readFileSync(join(folder, file), 'utf8')
}

function replace(folder: string, file: string, text: string, by: string): void {
  writeFiles(folder, { [file]: read(folder, file).replaceAll(text, by) })
}

function exec(cwd: string, program: string, ...args: string[]): string {
  return execFileSync(program, args, { cwd, env, encoding: 'utf8', stdio: 'pipe' })
}
