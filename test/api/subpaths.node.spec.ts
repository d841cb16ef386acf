import { execFileSync } from 'node:child_process'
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

describe('exports map', () => {
  it('resolves the public subpaths', () => {
    const specifiers = ['waku-light', 'waku-light/store/beta2', 'waku-light/package.json']
    expect(resolvable(specifiers)).to.deep.equal(specifiers)
  })

  it('works with require() [slow]', () => {
    const code = `
      for (const subpath of Object.keys(require('waku-light/package.json').exports)) {
        require('waku-light' + subpath.slice(1))
      }
      console.log(typeof require('waku-light/node').createLightNode)`
    const output = execFileSync(process.execPath, ['--input-type=commonjs', '--eval', code], {
      cwd: root
    })
    expect(output.toString()).to.equal('function\n')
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
