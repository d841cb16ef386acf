// Reads the pages of the API reference that typedoc has written.
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'

/**
 * @typedef {object} ListedName
 * @property {string} name
 * @property {string} page - relative to the folder of the reference, without `.md`
 * @property {string} summary
 */

/**
 * Returns the groups of names in an overview, in their order.
 * @param {string} folder - of the reference
 * @param {string} overview - such as `store` or `node/mini`
 * @returns {{ title: string, names: ListedName[] }[]}
 */
export function readOverview(folder, overview) {
  const [, ...sections] = readFileSync(`${folder}/${overview}.md`, 'utf8').split(/^## /m)
  return sections.map((section) => ({
    title: section.slice(0, section.indexOf('\n')),
    names: [...section.matchAll(/^\| \[`(.+?)`\]\((.+?)\.md\) \|(.*)\|$/gm)].map(
      ([, name, link, summary]) => ({
        name,
        page: posix.join(posix.dirname(overview), link),
        summary: summary.trim()
      })
    )
  }))
}
