import { globSync } from 'node:fs'
import { normalize } from 'node:path'
import { expect } from 'chai'
import { removeStaleOutput } from '../../scripts/lib/stale-output.js'
import { withFiles } from './with-files.ts'

describe('the output of an earlier build', () => {
  it('is deleted if it has no source', async () => {
    const outputOf = (name: string) =>
      ['js', 'js.map', 'd.ts', 'd.ts.map'].map((end) => `dist/node/${name}.${end}`)
    const kept = [
      'src/node/kept.ts',
      ...outputOf('kept'),
      'dist/waku-light.min.js',
      'dist/original/index.js'
    ]
    const all = [...kept, ...outputOf('deleted'), ...outputOf('kept.browser')]
    await withFiles(Object.fromEntries(all.map((file) => [file, ''])), async (folder) => {
      removeStaleOutput(folder)
      expect(globSync('**/*.*', { cwd: folder })).to.have.members(kept.map(normalize))
    })
  })

  it('is not in the built library', () => {
    const sources = new Set(globSync('**/*.ts', { cwd: 'src' }))
    const others = globSync('**/*.js', { cwd: 'dist' }).filter(
      (file) => !sources.has(file.replace(/js$/, 'ts'))
    )
    expect(others).to.deep.equal(['waku-light.min.js'])
  })
})
