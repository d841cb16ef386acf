import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import { rollup } from 'rollup'

const root = new URL('../../', import.meta.url)
const manifest = JSON.parse(readFileSync(new URL('package.json', root), 'utf8')) as {
  exports: Record<string, string | { default: string }>
}

describe('the built package [slow]', () => {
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
