// Reads the built files, and uses nothing of the script that writes their notices.
import { globSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { build, transform } from 'esbuild'

const read = (file: string): string => readFileSync(file, 'utf8')
const words = (text: string): string => text.trim().replace(/\s+/g, ' ')

/** Returns what the notices lack for a bundle that is not minified. In it, esbuild names each file in a comment. */
function findMissing(notices: string, code: string): string[] {
  const files = new Set(code.match(/(?<=^\/\/ )\S*node_modules\/\S+$/gm))
  const folders = new Set(
    [...files].map((file) => file.replace(/(.*node_modules\/(@[^/]+\/)?[^/]+).*/, '$1'))
  )
  expect(folders.size).to.be.above(5)
  const sections = notices.split(/^={80}$/m).map(words)
  const apache = words(read('LICENSE-APACHE'))
  const missing = [...folders].flatMap((folder) => {
    const { name, version } = JSON.parse(read(`${folder}/package.json`)) as Record<string, string>
    const own = readdirSync(folder)
      .filter((file) => /licen|notice/i.test(file))
      .map((file) => words(read(`${folder}/${file}`)))
    const texts = own.some((text) => text.length > 500) ? own : [...own, apache] // a short file only has links
    const its = sections.filter((section) => ` ${section}`.includes(` ${name} ${version},`))
    return texts
      .filter((text) => !its.some((section) => section.includes(text)))
      .map((text) => `${name}: ${text.slice(0, 40)}`)
  })
  const holders = [...files].flatMap((file) => read(file).match(/Copyright .*/g) ?? [])
  return [...missing, ...holders.filter((line) => !notices.includes(line))]
}

describe('dist/waku-light.min.js', () => {
  let comment: string

  before(() => {
    comment = /^\/\*[^]*?\*\//.exec(read('dist/waku-light.min.js'))?.[0] ?? ''
  })

  it('starts with the licence of every package that has code in it', async () => {
    const { outputFiles } = await build({
      entryPoints: ['dist/bundle.js'],
      bundle: true,
      format: 'esm',
      write: false
    })
    expect(findMissing(comment, outputFiles[0]!.text)).to.deep.equal([])
  })

  it('has our own licences, each once', () => {
    for (const file of ['LICENSE-MIT', 'LICENSE-APACHE']) {
      expect(words(comment).split(words(read(file))).length - 1, file).to.equal(1)
    }
  })

  it('keeps its notices when it is minified again', async () => {
    const { code } = await transform(`${comment}run()`, { minify: true })
    expect(code).to.include('Permission is hereby granted').and.include(comment)
  })
})

describe('the bundled ReliableChannel', () => {
  it('comes with the licence of every package that has code in it', () => {
    const [notices, code] = ['LICENSES.txt', 'index.js'].map((file) =>
      read(`sdk/dist/original/${file}`)
    )
    expect(findMissing(notices!, code!)).to.deep.equal([])
  })
})

describe("the website's example page [slow]", () => {
  it('comes with the licence of every package that has code in it', async () => {
    const { buildExamplePage } = await import('../../scripts/lib/example-page.ts')
    const folder = mkdtempSync(join(tmpdir(), 'waku-light-page-'))
    try {
      await buildExamplePage(folder)
      const { outputFiles } = await build({
        entryPoints: ['examples/chat/main.ts'],
        tsconfigRaw: {}, // Like the page, it then takes the built package and its files for browsers.
        bundle: true,
        format: 'esm',
        write: false
      })
      const notices = read(join(folder, 'LICENSES.txt'))
      expect(findMissing(notices, outputFiles[0]!.text)).to.deep.equal([])
    } finally {
      rmSync(folder, { recursive: true })
    }
  })
})

for (const folder of ['.', 'sdk', 'rln', 'service-node']) {
  const { name, files } = JSON.parse(read(`${folder}/package.json`)) as {
    name: string
    files: string[]
  }

  describe(`the package ${name}`, () => {
    it('has our licences among its files', () => {
      const packed = globSync(files, { cwd: folder })
      for (const file of ['LICENSE-MIT', 'LICENSE-APACHE']) {
        expect(packed).to.include(file)
        expect(read(`${folder}/${file}`)).to.equal(read(file))
      }
    })
  })
}
