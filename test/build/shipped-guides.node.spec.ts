import { globSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { expect } from 'chai'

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
      expect(documents).to.include('README.md')
      expect(dead).to.deep.equal([])
    })
  })
}
