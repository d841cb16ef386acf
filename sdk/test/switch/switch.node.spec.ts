// What `npm run switch` does without a registry. test/reach/switch.ts switches real apps.
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { SYMBOLIC_LINKS, skipWithout } from '../../../test/helpers/needs.ts'
import { backUp } from '../../switch/backup.ts'
import { dependOnTarball } from '../../switch/edit.ts'
import { findApp } from '../../switch/find-app.ts'
import { installOriginal } from '../../switch/install.ts'
import { readInstalled } from '../../switch/installed.ts'
import { override } from '../../switch/override.ts'
import { findMoves, listUnpublishable } from '../../switch/verify.ts'
import { describeOnPosix } from './sandbox.ts'

const MAIN = fileURLToPath(new URL('../../switch/main.ts', import.meta.url))
const WITH_SDK = '{ "dependencies": { "@waku/sdk": "0.0.36" } }'

const REFUSALS: [string, Record<string, string>, string][] = [
  ['a folder without package.json', { 'index.js': '' }, 'There is no package.json'],
  ['a broken package.json', { 'package.json': '{' }, 'Cannot read'],
  ['an app without the SDK', { 'package.json': '{}' }, 'nothing to switch'],
  ['yarn', { 'package.json': WITH_SDK, 'yarn.lock': '' }, 'uses yarn'],
  ['bun', { 'package.json': '{ "packageManager": "bun@1.2.0" }' }, 'uses bun'],
  [
    'two kinds of lock files',
    { 'package.json': WITH_SDK, 'package-lock.json': '{}', 'pnpm-lock.yaml': '' },
    'lock files for npm and pnpm'
  ]
]

describeOnPosix('npm run switch', () => {
  let root: string
  const write = (files: Record<string, string>): void => {
    for (const [file, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, file)), { recursive: true })
      writeFileSync(join(root, file), text)
    }
  }
  const read = (file: string): string => readFileSync(join(root, file), 'utf8')
  beforeEach(() => {
    root = realpathSync(mkdtempSync(join(tmpdir(), 'switch-')))
  })
  afterEach(() => rmSync(root, { recursive: true }))

  for (const [name, files, message] of REFUSALS) {
    it(`refuses ${name}, and changes nothing [slow]`, () => {
      write(files)
      const env = { ...process.env, INIT_CWD: root }
      const { status, stderr } = spawnSync(process.execPath, [MAIN, '.'], { env, encoding: 'utf8' })
      expect(stderr).to.contain(message)
      expect(status).to.equal(1)
      expect(Object.fromEntries(readdirSync(root).map((file) => [file, read(file)]))).to.eql(files)
    })
  }

  it("changes the whole workspace when given a member's folder", async () => {
    write({ 'package.json': '{ "workspaces": ["apps/*"] }', 'apps/web/package.json': WITH_SDK })
    const app = await findApp(join(root, 'apps/web'))
    dependOnTarball(app, join(root, 'sdk.tgz'), readInstalled(app))
    expect(read('package.json')).to.contain('"@waku/sdk":"file:sdk.tgz"')
    expect(read('apps/web/package.json')).to.contain('"@waku/sdk":"file:../../sdk.tgz"')
  })

  it('replaces earlier overrides of the SDK, and keeps the others', async () => {
    const overrides = { a: { '@waku/sdk': '0.0.35', b: '1.0.0' }, '@waku/sdk@<1': '0.0.36' }
    write({ 'package.json': JSON.stringify({ overrides }) })
    await override(await findApp(root), join(root, 'sdk.tgz'))
    const expected = { a: { b: '1.0.0' }, '@waku/sdk': 'file:sdk.tgz' }
    expect(JSON.parse(read('package.json')).overrides).to.eql(expected)
  })

  it('notices that a library gets another version of a dependency', async () => {
    write({
      'package.json': '{ "dependencies": { "a": "1" } }',
      'node_modules/a/package.json':
        '{ "name": "a", "version": "1.0.0", "dependencies": { "b": "1" } }',
      'node_modules/b/package.json': '{ "name": "b", "version": "1.0.0" }'
    })
    const app = await findApp(root)
    const before = readInstalled(app)
    write({ 'node_modules/b/package.json': '{ "name": "b", "version": "1.1.0" }' })
    const moves = findMoves(before, readInstalled(app))
    expect(moves).to.eql([{ text: 'b (used by a@1.0.0): 1.0.0 -> 1.1.0', isOfApp: true }])
  })

  it('restores a node_modules that is a symbolic link, which npm replaces with a folder', async function () {
    skipWithout(SYMBOLIC_LINKS, this)
    write({ 'package.json': WITH_SDK, 'modules.nosync/.package-lock.json': 'before' })
    symlinkSync('modules.nosync', join(root, 'node_modules'))
    const backup = backUp(await findApp(root))
    write({ 'node_modules/.package-lock.json': 'after' })
    rmSync(join(root, 'node_modules'))
    write({ 'node_modules/.package-lock.json': 'after' })
    backup.restore()
    expect(readlinkSync(join(root, 'node_modules'))).to.equal('modules.nosync')
    expect(read('node_modules/.package-lock.json')).to.equal('before')
  })

  it('restores in place, because a file may have hard links, and node_modules may be a mounted volume', async () => {
    write({ 'package.json': WITH_SDK, 'node_modules/a/index.js': 'a' })
    linkSync(join(root, 'package.json'), join(root, 'linked.json'))
    const { ino } = statSync(join(root, 'node_modules'))
    const backup = backUp(await findApp(root))
    rmSync(join(root, 'node_modules/a'), { recursive: true })
    write({ 'package.json': '{}', 'package-lock.json': '{}', 'node_modules/b/index.js': 'b' })
    backup.restore()
    expect(read('linked.json')).to.equal(WITH_SDK)
    expect(statSync(join(root, 'node_modules')).ino).to.equal(ino)
    expect(readdirSync(root, { recursive: true })).to.have.members([
      'linked.json',
      'node_modules',
      'node_modules/a',
      'node_modules/a/index.js',
      'package.json'
    ])
  })

  it('keeps the backup of a run that was killed', async () => {
    write({ 'package.json': WITH_SDK })
    const app = await findApp(root)
    backUp(app)
    write({ 'package.json': '{}' })
    expect(() => backUp(app)).to.throw('was killed')
    expect(read('.waku-light-backup/package.json')).to.equal(WITH_SDK)
  })

  it('hides the backup from git', async function () {
    write({ 'package.json': WITH_SDK })
    backUp(await findApp(root))
    if (spawnSync('git', ['init'], { cwd: root }).error !== undefined) {
      this.skip() // This machine has no git.
    }
    const { stdout } = spawnSync('git', ['status', '--porcelain'], { cwd: root, encoding: 'utf8' })
    expect(stdout).to.equal('?? package.json\n')
  })

  it("does not delete the app's files if somebody has deleted their backup", async () => {
    write({ 'package.json': WITH_SDK })
    const backup = backUp(await findApp(root))
    rmSync(join(root, '.waku-light-backup'), { recursive: true })
    expect(() => backup.restore()).to.throw('is missing or incomplete')
    expect(read('package.json')).to.equal(WITH_SDK)
  })

  it('names the packages that would be published with a path to the tarball', async () => {
    const library = { files: ['dist'], dependencies: { '@waku/sdk': '0.0.36' } }
    write({
      'package.json': '{ "workspaces": ["*"] }',
      'core/package.json': JSON.stringify(library),
      'internal/package.json': JSON.stringify({ ...library, private: true }),
      'react/package.json': '{ "files": ["dist"] }'
    })
    const app = await findApp(root)
    dependOnTarball(app, join(root, 'sdk.tgz'), readInstalled(app))
    expect(listUnpublishable(app)).to.eql(['core/package.json'])
  })

  it('goes on if the registry lacks the SDK that it replaces, but no other package [slow]', async () => {
    const registry = createServer((_, response) => response.writeHead(404).end('{}'))
    await once(registry.listen(0, '127.0.0.1'), 'listening')
    const { env } = process
    const url = `http://127.0.0.1:${(registry.address() as AddressInfo).port}/`
    // With a new cache, npm cannot know the SDK from earlier.
    process.env = { ...env, npm_config_registry: url, npm_config_cache: join(root, 'cache') }
    try {
      write({ 'package.json': WITH_SDK })
      const app = await findApp(root)
      expect(await installOriginal(app)).to.equal(false)
      write({ 'package.json': '{ "dependencies": { "other": "1.0.0" } }' })
      expect(await installOriginal(app).catch(String)).to.match(
        /Could not install the existing dependencies.*\.npmrc/
      )
    } finally {
      process.env = env
      registry.close()
    }
  })
})
