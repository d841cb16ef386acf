// The sidebars: one for the guides, and one for each subpath in the API reference.
import { globSync, readFileSync } from 'node:fs'
import { subpaths } from '../../scripts/lib/package.js'
import { readOverview } from '../../scripts/lib/reference-pages.js'

/** @import { DefaultTheme } from 'vitepress' */

export const PAGES = '.cache/pages'

/** @param {string[]} names */
const docs = (...names) => names.map((name) => `docs/${name}`)

/** The pages that explain how to do something, by the titles of their groups. */
export const GUIDES = {
  Start: ['start', 'docs/concepts', 'live', ...docs('from-waku-sdk', 'porting')],
  'The two clients': docs(
    'publishing',
    'history',
    'feed',
    'your-data',
    'live-messages',
    'encryption'
  ),
  Channels: docs(
    'channel',
    'related',
    'react',
    'storage',
    'bots',
    'shared-state',
    'files',
    'security'
  ),
  Connect: docs('which-node', 'rln', 'connections', 'hiding', 'troubleshooting', 'slow-links'),
  'Parts of a channel': docs('outbox', 'resume', 'sync'),
  'Run a node': docs('operating', 'access', 'node-storage', 'command')
}
const LOOK_UP = docs('reference', 'client-limits', 'channel-limits', 'service-node')
const CONTRIBUTE = docs('architecture', 'conformance', 'interop', 'round-trips')
const OVERVIEWS = subpaths
  .map(({ subpath, specifier }) => ({
    overview: subpath.slice(2) || 'index',
    specifier
  }))
  .sort((a, b) => a.specifier.localeCompare(b.specifier, 'en'))

/** @type {DefaultTheme.SidebarMulti} */
export const sidebar = {
  ...Object.fromEntries(OVERVIEWS.map(({ overview }) => [`/api/${overview}`, listApi(overview)])),
  '/': [
    ...Object.entries(GUIDES).map(([title, pages]) => group(title, pages)),
    group('Look something up', [...LOOK_UP, ...findUnlisted(), 'CHANGELOG']),
    { text: 'API', items: OVERVIEWS.map(linkToOverview), collapsed: true },
    { ...group('Contribute', ['CONTRIBUTING', ...CONTRIBUTE]), collapsed: true }
  ]
}

/** @returns {string[]} the pages in docs/ that no list in this file names */
function findUnlisted() {
  const listed = [...Object.values(GUIDES).flat(), ...LOOK_UP, ...CONTRIBUTE]
  const all = globSync('docs/*.md', { cwd: PAGES }).map((file) => file.slice(0, -3))
  return all.filter((page) => !listed.includes(page)).sort()
}

/**
 * @param {string} text
 * @param {string[]} pages - without `.md`. Their first headings are the titles.
 * @returns {DefaultTheme.SidebarItem}
 */
function group(text, pages) {
  const items = pages.map((page) => {
    const [, title] = /^# (.+)/m.exec(readFileSync(`${PAGES}/${page}.md`, 'utf8'))
    return { text: title.replaceAll('`', ''), link: `/${page}` }
  })
  return { text, items }
}

/**
 * @param {{ overview: string, specifier: string }} subpath
 * @returns {DefaultTheme.SidebarItem}
 */
function linkToOverview({ overview, specifier }) {
  return { text: specifier, link: `/api/${overview}` }
}

/**
 * Lists the names of one subpath, and then all subpaths. Deprecated names are only in the overview, and so are most re-exports.
 * @param {string} current - the overview of that subpath
 * @returns {DefaultTheme.SidebarItem[]}
 */
function listApi(current) {
  const toLink = ({ name, page }) => ({ text: name, link: `/api/${page}` })
  const [main, ...others] = readOverview(`${PAGES}/api`, current).filter(
    ({ title }) => title !== 'Deprecated'
  )
  const groups = others.map(({ title, names }) => ({
    text: title,
    items: names.filter(({ page }) => page.startsWith(`${current}/`)).map(toLink),
    collapsed: true
  }))
  return [
    {
      ...linkToOverview(OVERVIEWS.find(({ overview }) => overview === current)),
      items: [...main.names.map(toLink), ...groups.filter(({ items }) => items.length > 0)]
    },
    {
      text: 'Other imports',
      items: OVERVIEWS.filter(({ overview }) => overview !== current).map(linkToOverview)
    },
    group('Look something up', LOOK_UP)
  ]
}
