// `npm run switch` on apps that link libraries.
import { existsSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { expect } from 'chai'
import { SYMBOLIC_LINKS, skipWithout } from '../../../test/helpers/needs.ts'
import { findApp } from '../../switch/find-app.ts'
import { findPackage, readInstalled } from '../../switch/installed.ts'
import { readJson, SDK } from '../../switch/json-file.ts'
import { listLibraries } from '../../switch/libraries.ts'
import { listInstallFolders } from '../../switch/links.ts'
import { readLocked } from '../../switch/locked.ts'
import {
  createSandbox,
  describeOnPosix,
  type Files,
  type Sandbox,
  snapshot,
  useFolder,
  writeFiles
} from './sandbox.ts'

const WITH_SDK = { dependencies: { [SDK]: '0.0.36' } }

describeOnPosix('npm run switch, with linked libraries', () => {
  describe('and npm [slow]', () => {
    const inner = { name: 'inner', dependencies: { [SDK]: '0.0.36', x: '1.0.0' } }
    const dependencies = { inner: 'file:inner', outer: 'file:../outer' }
    let sandbox: Sandbox
    let work: string
    const readSdkName = (folder: string): string | undefined =>
      readJson(join(String(findPackage(join(work, folder), SDK, work)), 'package.json')).name

    before(async () => {
      sandbox = await createSandbox([
        {
          name: SDK,
          version: '0.0.36',
          dependencies: { '@waku/utils': '1.0.0' },
          optionalDependencies: { 'for-aix': '1.0.0' } // is locked, but not installed
        },
        { name: 'for-aix', version: '1.0.0', os: ['aix'] },
        { name: '@waku/utils', version: '1.0.0' },
        { name: 'user', version: '1.0.0', ...WITH_SDK },
        { name: 'x', version: '1.0.0' },
        { name: 'x', version: '2.0.0' }
      ])
      work = join(sandbox.root, 'work')
      writeFiles(work, {
        'app/package.json': { dependencies },
        'app/inner/package.json': inner,
        'outer/package.json': { name: 'outer', dependencies: { user: '1.0.0' } },
        'outer/index.js': "import '@waku/utils'"
      })
      for (const folder of ['outer', 'app/inner']) {
        await sandbox.exec(`work/${folder}`, 'npm install')
      }
      // The library's lock file and node_modules now disagree with its package.json.
      writeFiles(work, {
        'app/inner/package.json': { ...inner, dependencies: { [SDK]: '0.0.36', x: '2.0.0' } }
      })
    })
    after(() => sandbox.close())

    it('restores the libraries when it is interrupted', async () => {
      const before = snapshot(work)
      const { code, output } = await sandbox.runSwitch('work/app', /resolves to/)
      expect(snapshot(work)).to.eql(before)
      expect(output).to.match(/Interrupted[^]*The app and its linked libraries have been restored/)
      expect(code).to.equal(1)
    })

    it('switches them, also for an install in their own folders', async () => {
      const { code, output } = await sandbox.runSwitch('work/app')
      expect(code, output).to.equal(0)
      expect(output).to.match(/was out of sync.*\n {2}x@1\.0\.0/)
      expect(['app', 'app/inner', 'outer'].map(readSdkName)).to.eql(Array(3).fill('waku-light-sdk'))
      expect(existsSync(join(work, 'app/inner/node_modules', SDK))).to.equal(false)
      expect(existsSync(join(work, 'outer/.waku-light'))).to.equal(true)
      expect(existsSync(join(work, 'outer/node_modules/@waku/utils'))).to.equal(true)

      await sandbox.exec('work/app/inner', 'npm ci')
      expect(readSdkName('app/inner')).to.equal('waku-light-sdk')
      expect(readFileSync(join(work, 'outer/package-lock.json'), 'utf8')).not.to.contain(
        'sdk-0.0.36'
      )
    })
  })

  describe('as they lie on the disk', () => {
    before(function () {
      skipWithout(SYMBOLIC_LINKS, this)
    })

    const root = useFolder()
    const create = (files: Files, links: Record<string, string>): void => {
      writeFiles(root(), files)
      for (const [link, target] of Object.entries(links)) {
        mkdirSync(dirname(join(root(), link)), { recursive: true })
        symlinkSync(join(root(), target), join(root(), link))
      }
    }
    const list = async (): Promise<string[]> =>
      listLibraries(readInstalled(await findApp(join(root(), 'app')))).map(
        ({ folder, isServedByApp }) => relative(root(), folder) + (isServedByApp ? ', served' : '')
      )

    it('follows links through a library that is not installed, and does not use the SDK itself', async () => {
      create(
        {
          'app/package.json': { dependencies: { ui: 'file:../ui' } },
          'ui/package.json': { dependencies: { core: '../core', app: 'file:../app' } },
          'core/package.json': { dependencies: { own: 'file:own' } },
          'core/own/package.json': WITH_SDK
        },
        { 'app/node_modules/ui': 'ui' }
      )
      expect(await list()).to.eql(['core'])
    })

    it('leaves a library alone if only its tests use the SDK', async () => {
      const manifest = { devDependencies: WITH_SDK.dependencies }
      create(
        {
          'app/package.json': { dependencies: { a: 'file:../a', b: 'file:../b' } },
          'a/package.json': manifest,
          'a/a.test.ts': `import '${SDK}'`,
          'b/package.json': manifest,
          'b/b.ts': `import '${SDK}'`
        },
        { 'app/node_modules/a': 'a', 'app/node_modules/b': 'b' }
      )
      expect(await list()).to.eql(['b'])
    })

    it("knows that pnpm does not install a library's own node_modules", async () => {
      create(
        {
          'app/package.json': {
            packageManager: 'pnpm@10.0.0',
            dependencies: { a: 'link:a', b: 'link:b' }
          },
          'app/a/package.json': WITH_SDK,
          'app/b/package.json': WITH_SDK,
          'app/b/node_modules/@waku/sdk/package.json': {}
        },
        { 'app/node_modules/a': 'app/a', 'app/node_modules/b': 'app/b' }
      )
      expect(await list()).to.eql(['app/a, served', 'app/b'])
    })

    it('backs up each folder that npm may prune, also if it is no longer linked', async () => {
      create(
        {
          'package.json': { dependencies: { a: 'file:a' } },
          'package-lock.json': { packages: { locked: {} } },
          'a/package.json': { devDependencies: { b: '../b' } },
          'b/package.json': {},
          'locked/package.json': {},
          'stale/package.json': {},
          'unrelated/package.json': {}
        },
        { 'node_modules/@scope/stale': 'stale' }
      )
      const folders = listInstallFolders(await findApp(root()))
      const expected = ['', 'a', 'b', 'locked', 'stale']
      expect(folders.map((folder) => relative(root(), folder))).to.have.members(expected)
    })

    it('does not count what npm has left in the lock file', async () => {
      const packages = {
        '': { dependencies: { a: 'file:a', b: 'file:../b' } },
        'node_modules/a': { link: true, resolved: 'a' },
        'node_modules/b': { link: true, resolved: '../b' },
        a: { optionalDependencies: { needed: '1' } },
        '../b': { dependencies: { seen: '1' } },
        '../b/node_modules/seen': { version: '1.0.0' },
        'node_modules/needed': { version: '1.0.0' },
        'node_modules/dropped': { version: '1.0.0' }
      }
      create({ 'package.json': {}, 'package-lock.json': { packages } }, {})
      expect([...readLocked(await findApp(root()))]).to.eql(['needed@1.0.0'])
    })
  })
})
