// The sidebars: one for the guides, and one for each subpath in the API reference.
import { readMap } from '../../scripts/lib/manual.ts'
import { subpaths } from '../../scripts/lib/package.js'
import { readOverview } from '../../scripts/lib/reference-pages.js'

/** @import { DefaultTheme } from 'vitepress' */

export const PAGES = '.cache/pages'

const GROUPS = readMap()

/** The pages that explain how to do something, without `.md`. */
export const GUIDES = [
  'start',
  'live',
  ...GROUPS.filter(({ title }) => !['Reference', 'Contributing'].includes(title)).flatMap(
    ({ pages }) => pages.map(({ path }) => path.slice(0, -3))
  )
]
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
    {
      text: 'Start',
      items: [
        { text: 'Get started', link: '/start' },
        { text: 'Live chat', link: '/live' },
        { text: 'All pages', link: '/docs/README' }
      ]
    },
    ...GROUPS.map((group, index) => ({ ...listGroup(group), collapsed: index > 0 })),
    { text: 'API', items: OVERVIEWS.map(linkToOverview), collapsed: true }
  ]
}

/**
 * @param {ReturnType<typeof readMap>[number]} group - a section of the map
 * @returns {DefaultTheme.SidebarItem}
 */
function listGroup({ title, pages }) {
  const items = pages.map((page) => ({
    text: page.title.replaceAll('`', ''),
    link: `/${page.path}`
  }))
  return { text: title, items }
}

/**
 * @param {{ overview: string, specifier: string }} subpath
 * @returns {DefaultTheme.SidebarItem}
 */
function linkToOverview({ overview, specifier }) {
  return { text: specifier, link: `/api/${overview}` }
}

/**
 * Lists the names of one subpath, and then all subpaths. Most re-exports are only in the overview.
 * @param {string} current - the overview of that subpath
 * @returns {DefaultTheme.SidebarItem[]}
 */
function listApi(current) {
  const toLink = ({ name, page }) => ({ text: name, link: `/api/${page}` })
  const [main, ...others] = readOverview(`${PAGES}/api`, current)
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
    listGroup(GROUPS.find(({ title }) => title === 'Reference'))
  ]
}
