import { globSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { expect } from 'chai'
import { findDeadLinks, listGuides, readMap } from '../../scripts/lib/manual.ts'

/** The target of a link or an image that is no URL, without its heading. */
const LOCAL_LINK = /(?<=\]\(|<img src=")(?![a-z]+:)[^)"#\s]+/g

for (const folder of ['.', 'sdk', 'rln', 'service-node']) {
  const { name, files } = JSON.parse(readFileSync(`${folder}/package.json`, 'utf8')) as {
    name: string
    files: string[]
  }

  describe(`the documents in the package ${name}`, () => {
    it('link only to files that are installed with them', () => {
      const patterns = ['README.md', ...files].flatMap((pattern) => [pattern, `${pattern}/**`])
      const included = patterns.filter((pattern) => !pattern.startsWith('!'))
      const packed = globSync(included, { cwd: folder }).map((file) => file.replaceAll('\\', '/'))
      const documents = packed.filter((file) => file.endsWith('.md'))
      const dead = documents.flatMap((document) => {
        const links = readFileSync(`${folder}/${document}`, 'utf8').match(LOCAL_LINK) ?? []
        return links
          .filter((link) => !packed.includes(posix.join(posix.dirname(document), link)))
          .map((link) => `${document}: ${link}`)
      })
      const guides = listGuides().map((guide) => posix.relative(folder, guide))
      expect(documents).to.include.members(guides.filter((guide) => !guide.startsWith('..')))
      expect(documents).to.include('README.md')
      expect(dead).to.deep.equal([])
    })
  })
}

describe('the manual', () => {
  it('has each guide on its map once', () => {
    const listed = readMap().flatMap(({ pages }) => pages.map(({ path }) => path))
    expect([...listed, 'README.md', 'docs/README.md']).to.have.members([
      ...listGuides(),
      'CHANGELOG.md',
      'CONTRIBUTING.md'
    ])
  })

  it('names packed files as npm pack does today', () => {
    const { version } = JSON.parse(readFileSync('package.json', 'utf8'))
    const text = listGuides()
      .map((guide) => readFileSync(guide, 'utf8'))
      .join()
    expect([...new Set(text.match(/\d+\.\d+\.\d+(?=\.tgz)/g))]).to.deep.equal([version])
  })

  it('links only to files and headings that exist', () => {
    const others = globSync(['C*.md', 'bench/README.md', 'test/{*,interop/*}/README.md']).map(
      (file) => file.replaceAll('\\', '/')
    )
    expect([...listGuides(), ...others].flatMap(findDeadLinks)).to.deep.equal([])
  })

  it('has each page and heading that an error, a help text or a comment names', () => {
    const files = globSync('{src,*/src,scripts,examples}/**/*.{ts,tsx,js,html}')
    expect(files).to.not.deep.equal([])
    expect(files.flatMap(findDeadLinks)).to.deep.equal([])
  })
})
