// Checks the structure of the API reference in the Markdown that typedoc has written.
import { globSync, readFileSync } from 'node:fs'
import { MAIN_NAMES } from './reference-order.js'
import { readOverview } from './reference-pages.js'

const GROUPS_OF_MEMBERS = ['Constructors', 'Properties', 'Accessors', 'Methods']

/**
 * @param {string} folder - of the reference
 * @returns {string[]} the problems
 */
export function checkReference(folder) {
  const overviews = Object.keys(MAIN_NAMES)
  const others = globSync('*/**/*.md', { cwd: folder })
    .map((file) => file.slice(0, -3).replaceAll('\\', '/'))
    .filter((page) => !overviews.includes(page))
  const describe = (page, problems) => problems.map((problem) => `api/${page} ${problem}`)
  return [
    ...overviews.flatMap((page) => describe(page, checkOverview(folder, page))),
    ...others.flatMap((page) => describe(page, checkMembers(readPage(folder, page))))
  ]
}

/**
 * @param {string} folder
 * @param {string} page
 */
function readPage(folder, page) {
  return readFileSync(`${folder}/${page}.md`, 'utf8')
}

/**
 * Checks that the main names come first, and that each name has a summary and a page of its own.
 * @param {string} folder
 * @param {string} overview
 */
function checkOverview(folder, overview) {
  const problems = []
  const groups = readOverview(folder, overview)
  const first = groups[0]?.names.map(({ name }) => name).join(', ')
  const main = MAIN_NAMES[overview].join(', ')
  if (first !== main) problems.push(`starts with ${first} instead of ${main}`)
  for (const group of groups) {
    for (const { name, page, summary } of group.names) {
      const [, title] = /^# (\S+)/m.exec(readPage(folder, page))
      if (title !== name) problems.push(`links ${name} to the page of ${title}`)
      if (summary === '') problems.push(`has no summary of ${name}`)
    }
  }
  return problems
}

/**
 * Checks that only members and their groups have headings.
 * @param {string} markdown - the page of one name
 */
function checkMembers(markdown) {
  const problems = []
  for (const [, heading] of markdown.matchAll(/^#{2,} (.+)/gm)) {
    const isMember = /^\S+ \{#.+\}$/.test(heading)
    if (!isMember && !GROUPS_OF_MEMBERS.includes(heading)) {
      problems.push(`has the heading "${heading}", which is not a member`)
    }
  }
  return problems
}
