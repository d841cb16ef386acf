// The names that each subpath of the built package exports at run time. A difference is an API change. If it is intended,
// update the snapshot with UPDATE_API=1 npm run test:node -- test/api/exports.node.spec.ts
import { readFileSync, writeFileSync } from 'node:fs'
import { expect } from 'chai'

const root = new URL('../../', import.meta.url)
const snapshotFile = new URL('exports.json', import.meta.url)

interface Manifest {
  readonly name: string
  readonly exports: Readonly<Record<string, string | { readonly default: string }>>
}

const manifest = JSON.parse(readFileSync(new URL('package.json', root), 'utf8')) as Manifest

async function exportedNames(): Promise<Record<string, string[]>> {
  const found: Record<string, string[]> = {}
  for (const [subpath, target] of Object.entries(manifest.exports)) {
    if (typeof target === 'object' && subpath !== './bundle') {
      const module = (await import(new URL(target.default, root).href)) as object
      found[subpath] = Object.keys(module).sort()
    }
  }
  found['waku-light-rln'] = Object.keys(await import('waku-light-rln')).sort()
  return found
}

describe('public exports', () => {
  it('match the snapshot', async () => {
    const found = await exportedNames()
    if (process.env.UPDATE_API !== undefined) {
      writeFileSync(snapshotFile, `${JSON.stringify(found, null, 2)}\n`)
    }
    expect(found).to.deep.equal(JSON.parse(readFileSync(snapshotFile, 'utf8')))
  })

  it('include no default export', async () => {
    expect(Object.values(await exportedNames()).flat()).not.to.include('default')
  })
})
