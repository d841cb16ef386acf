import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { build } from 'esbuild'
import { rollup } from 'rollup'

const root = new URL('../../', import.meta.url)
const manifest = JSON.parse(readFileSync(new URL('package.json', root), 'utf8')) as {
  exports: Record<string, string | { default: string }>
}

describe('the built package [slow]', () => {
  for (const [name, files] of Object.entries({
    protobuf: /^\/\/ dist\/base\/message\/protobuf/m,
    follow: /^\/\/ dist\/store\/follow\//m,
    createFeed: /^\/\/ dist\/store\/feed\//m
  })) {
    it(`has the code of \`${name}\` only in a bundle that imports it`, async () => {
      const hasCode = async (names: string) => {
        const contents = `export { ${names} } from './dist/index.js'`
        const stdin = { contents, resolveDir: fileURLToPath(root) }
        const { outputFiles } = await build({ stdin, bundle: true, format: 'esm', write: false })
        return files.test(outputFiles[0]!.text)
      }
      expect(await hasCode('json, LightPushClient, StoreClient')).to.equal(false)
      expect(await hasCode(name)).to.equal(true)
    })
  }

  it('gives each hook of `waku-light/react` only its own code', async () => {
    const partsOf = async (name: string) => {
      const contents = `export { ${name} } from './dist/extras/react/index.js'`
      const stdin = { contents, resolveDir: fileURLToPath(root) }
      const { outputFiles } = await build({ stdin, bundle: true, format: 'esm', write: false })
      const parts = ['store/feed', 'extras/channel', 'extras/archive', 'extras/outbox', 'node']
      return parts.filter((part) => outputFiles[0]!.text.includes(`\n// dist/${part}/`))
    }
    expect(await partsOf('useFeed')).to.deep.equal(['store/feed'])
    expect(await partsOf('useFeed, usePost')).to.deep.equal(['store/feed', 'extras/outbox'])
    expect(await partsOf('useChannel')).to.deep.equal([
      'extras/channel',
      'extras/archive',
      'extras/outbox'
    ])
  })

  for (const [subpath, target] of Object.entries(manifest.exports)) {
    if (typeof target === 'string' || subpath === './bundle') continue // for pages without a bundler
    it(`adds no code to a bundle that imports nothing from ${subpath}`, async () => {
      const file = fileURLToPath(new URL(target.default, root))
      const bundle = await rollup({
        input: 'entry',
        external: /^[^./]/,
        // ignores `sideEffects: false` in package.json, which would hide code that runs on import
        treeshake: { moduleSideEffects: true },
        onLog: () => undefined,
        plugins: [
          {
            name: 'entry',
            resolveId: (id) => (id === 'entry' ? { id, external: false } : null),
            load: (id) => (id === 'entry' ? `import ${JSON.stringify(file)}` : null)
          }
        ]
      })
      const { output } = await bundle.generate({ format: 'es' })
      const left = output[0].code.replace(/^import '.*';$/gm, '').trim()
      expect(left).to.equal('')
    })
  }
})
