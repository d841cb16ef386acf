// Where `npm run switch` declares the packages that came with the SDK.
import { join } from 'node:path'
import { expect } from 'chai'
import { declareImports, dependOnTarball } from '../../switch/edit.ts'
import { findApp } from '../../switch/find-app.ts'
import { findUndeclaredImports } from '../../switch/imports.ts'
import { readInstalled } from '../../switch/installed.ts'
import { type Manifest, readJson, SDK, SECTIONS } from '../../switch/json-file.ts'
import { describeOnPosix, type Files, useFolder, writeFiles } from './sandbox.ts'

const IMPORT = "import { a } from 'utils'"
const WITH_SDK = { dependencies: { [SDK]: '0.0.36' } }
const LIBRARY = {
  'node_modules/library/package.json': { name: 'library', version: '1.0.0', ...WITH_SDK },
  'node_modules/library/index.js': IMPORT
}

const FOR_DEVELOPMENT = [
  'src/chat.test.ts',
  'src/app/chat.spec.tsx',
  'src/__tests__/chat.js',
  'test/helpers/node.js',
  'test.js',
  'cypress/support/commands.js',
  'src/Chat.stories.tsx',
  '.storybook/preview.ts',
  'src/setupTests.ts',
  'vite.config.ts',
  'config/webpack.prod.js',
  'examples/demo/main.js',
  'src/types.d.ts'
]
const FOR_PRODUCTION = [
  'src/latest.ts',
  'src/waku.config.ts',
  'src/__generated__/api.ts',
  'app/stories/page.tsx',
  'src/examples/list.ts',
  'next.config.js'
]

describeOnPosix('npm run switch, with undeclared imports', () => {
  const root = useFolder()
  const edit = async (files: Files): Promise<void> => {
    writeFiles(root(), {
      'package.json': WITH_SDK,
      'src/main.ts': '',
      'node_modules/@waku/sdk/package.json': { name: SDK, dependencies: { utils: '1' } },
      'node_modules/utils/package.json': { name: 'utils', version: '1.0.0' },
      ...files
    })
    const app = await findApp(root())
    const installed = readInstalled(app)
    dependOnTarball(app, join(root(), 'sdk.tgz'), installed)
    declareImports(app, findUndeclaredImports(app, installed))
  }
  const sectionOf = (name: string, folder = ''): string => {
    const manifest = readJson(join(root(), folder, 'package.json'))
    return SECTIONS.filter((section) => manifest[section]?.[name]).join()
  }

  for (const file of [...FOR_DEVELOPMENT, ...FOR_PRODUCTION]) {
    const section = FOR_DEVELOPMENT.includes(file) ? 'devDependencies' : 'dependencies'
    it(`adds an import of ${file} to ${section}`, async () => {
      await edit({ [file]: IMPORT })
      expect(sectionOf('utils')).to.equal(section)
    })
  }

  const IN_PRODUCTION: Record<string, Files> = {
    'tests and source import it': { 'a.test.js': IMPORT, 'b.js': IMPORT },
    'source imports the test file': {
      'src/main.ts': "import '@/mocks'",
      'src/mocks/index.ts': "import './node.js'",
      'src/mocks/node.ts': IMPORT
    },
    'the test file is what the app starts': {
      'package.json': { ...WITH_SDK, scripts: { start: 'node ./speed-test.js' } },
      'speed-test.js': IMPORT
    },
    'tests and a library import it': {
      ...LIBRARY,
      'package.json': { dependencies: { library: '1' } },
      'a.test.js': IMPORT
    },
    'it is a devDependency that source imports': {
      'package.json': { ...WITH_SDK, devDependencies: { utils: '1' } },
      'src/main.ts': IMPORT
    }
  }
  for (const [name, files] of Object.entries(IN_PRODUCTION)) {
    it(`keeps a package in production if ${name}`, async () => {
      await edit(files)
      expect(sectionOf('utils')).to.equal('dependencies')
    })
  }

  it('leaves a devDependency of which source imports only types', async () => {
    const manifest: Manifest = { ...WITH_SDK, devDependencies: { utils: '1' } }
    await edit({ 'package.json': manifest, 'src/main.ts': "import type { A } from 'utils'" })
    expect(sectionOf('utils')).to.equal('devDependencies')
  })

  it('adds nothing to production for a library that is a devDependency', async () => {
    await edit({ ...LIBRARY, 'package.json': { devDependencies: { library: '1' } } })
    expect([sectionOf('utils'), sectionOf(SDK)]).to.eql(['devDependencies', 'devDependencies'])
  })

  it("follows the imports of Waku's packages that it declares", async () => {
    await edit({
      'node_modules/@waku/sdk/package.json': { dependencies: { '@waku/core': '1', utils: '1' } },
      'node_modules/@waku/core/package.json': { name: '@waku/core', version: '1.0.0' },
      'node_modules/@waku/core/index.js': IMPORT,
      'src/main.ts': "import '@waku/core'"
    })
    expect(sectionOf('utils')).to.equal('dependencies')
  })

  it('declares it in a workspace that gets another version than the root declares', async () => {
    await edit({
      'package.json': { dependencies: { utils: '1' }, workspaces: ['web'] },
      'web/package.json': WITH_SDK,
      'web/main.js': IMPORT,
      'web/node_modules/@waku/sdk/package.json': { name: SDK, dependencies: { utils: '2' } },
      'web/node_modules/utils/package.json': { name: 'utils', version: '2.0.0' }
    })
    expect(readJson(join(root(), 'web/package.json')).dependencies?.utils).to.equal('2.0.0')
  })

  it('decides for each workspace', async () => {
    await edit({
      'package.json': { ...WITH_SDK, workspaces: ['web'] },
      'a.test.js': IMPORT,
      'web/package.json': {},
      'web/main.js': IMPORT
    })
    expect([sectionOf('utils'), sectionOf('utils', 'web')]).to.eql([
      'devDependencies',
      'dependencies'
    ])
  })
})
