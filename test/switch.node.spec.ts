// What `npm run switch` does without a registry. test/reach/switch.ts switches real apps.
import { spawnSync } from 'node:child_process'
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { dependOnTarball } from '../scripts/switch/edit.ts'
import { findApp } from '../scripts/switch/find-app.ts'
import { readInstalled } from '../scripts/switch/installed.ts'
import { override } from '../scripts/switch/override.ts'
import { findMoves } from '../scripts/switch/verify.ts'

const MAIN = fileURLToPath(new URL('../scripts/switch/main.ts', import.meta.url))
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
    'lock files of npm and pnpm'
  ]
]

describe('npm run switch', () => {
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
    it(`refuses ${name}, and changes nothing`, () => {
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
    expect(moves).to.eql([{ text: 'b of a@1.0.0: 1.0.0 -> 1.1.0', isOfApp: true }])
  })
})
