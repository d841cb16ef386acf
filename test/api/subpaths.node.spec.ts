import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'

const root = fileURLToPath(new URL('../../', import.meta.url))

/** The specifiers that plain Node can resolve through the exports map. */
function resolvable(specifiers: readonly string[]): string[] {
  const code = `
    const resolves = (specifier) => { try { import.meta.resolve(specifier); return true } catch { return false } }
    console.log(JSON.stringify(${JSON.stringify(specifiers)}.filter(resolves)))`
  const output = execFileSync(process.execPath, ['--input-type=module', '--eval', code], {
    cwd: root
  })
  return JSON.parse(output.toString()) as string[]
}

function readManifest(folder: string): { name: string; exports?: object; workspaces: string[] } {
  return JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8'))
}

/** Returns the type errors of a server project that imports these specifiers. */
function compile(specifiers: readonly string[]): string[] {
  mkdirSync(join(root, '.cache'), { recursive: true })
  const folder = mkdtempSync(join(root, '.cache/types-'))
  try {
    const file = join(folder, 'main.ts')
    writeFileSync(
      file,
      specifiers.map((one, index) => `export * as m${index} from '${one}'`).join('\n')
    )
    const flags =
      '--ignoreConfig --noEmit --pretty false --strict --types node --module nodenext --target es2023'
    const args = ['node_modules/typescript7/bin/tsc', ...flags.split(' '), file]
    const { status, stdout, stderr } = spawnSync(process.execPath, args, {
      cwd: root,
      encoding: 'utf8'
    })
    return status === 0 ? [] : ((stdout + stderr).match(/^\S.*/gm) ?? [`exit status ${status}`])
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

describe('exports map', () => {
  it('resolves the public subpaths', () => {
    const specifiers = ['waku-light', 'waku-light/store/beta2', 'waku-light/package.json']
    expect(resolvable(specifiers)).to.deep.equal(specifiers)
  })

  it('works with require() [slow]', () => {
    const code = `
      for (const subpath of Object.keys(require('waku-light/package.json').exports)) {
        if (subpath !== './bundle') require('waku-light' + subpath.slice(1))
      }
      // The bundle is built for pages, so libp2p's logger reads localStorage, which makes Node.js warn.
      delete globalThis.localStorage
      require('waku-light/bundle')
      console.log(typeof require('waku-light/node').createLightNode)`
    const output = execFileSync(process.execPath, ['--input-type=commonjs', '--eval', code], {
      cwd: root
    })
    expect(output.toString()).to.equal('function\n')
  })

  it('has types that compile at the target ES2023 without skipLibCheck [slow]', () => {
    const specifiers = readManifest('.').workspaces.flatMap((folder) => {
      const { name, exports = {} } = readManifest(folder)
      const typed = Object.entries(exports).filter(([, target]) => typeof target === 'object')
      return typed.map(([subpath]) => name + subpath.slice(1))
    })
    expect(specifiers).to.include.members(['waku-light/channel', 'waku-light-service-node'])
    const isSdk = (specifier: string) => specifier.startsWith('waku-light-sdk')
    expect(compile(specifiers.filter((one) => !isSdk(one)))).to.deep.equal([])
    // The SDK passes on the types of @waku/interfaces, which have errors of their own.
    const inSdk = compile(specifiers.filter(isSdk))
    expect(inSdk.filter((line) => !line.startsWith('node_modules/'))).to.deep.equal([])
  })

  it('hides internal modules', () => {
    const inside = [
      'dist/errors.js',
      'transport',
      'lib/bytes',
      'wire/generated/message',
      'src/index.ts'
    ]
    expect(resolvable(inside.map((path) => `waku-light/${path}`))).to.deep.equal([])
  })
})
