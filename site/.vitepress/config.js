// The website. scripts/site.js collects its pages.
import { globSync, readFileSync } from 'node:fs'
import { subpaths } from '../../scripts/lib/package.js'
import { markdown } from './markdown.js'

const PAGES = '.cache/pages'

const docs = (...names) => names.map((name) => `docs/${name}`)
const START = ['start', 'docs/concepts', 'live', ...docs('from-waku-sdk', 'porting')]
const CLIENTS = docs('publishing', 'history', 'your-data', 'live-messages', 'encryption')
const CHANNELS = docs(
  'channel',
  'related',
  'react',
  'storage',
  'bots',
  'shared-state',
  'files',
  'security'
)
const CONNECT = docs('which-node', 'rln', 'connections', 'troubleshooting', 'slow-links')
const PARTS = docs('outbox', 'resume', 'sync')
const OPERATE = docs('operating', 'access', 'node-storage', 'command')
const CONTRIBUTE = docs('architecture', 'conformance', 'interop', 'round-trips')
const API = subpaths.map(({ subpath }) => `api/${subpath.slice(2) || 'index'}`)

function otherGuides() {
  const listed = [
    ...START,
    ...CLIENTS,
    ...CHANNELS,
    ...CONNECT,
    ...PARTS,
    ...OPERATE,
    ...CONTRIBUTE
  ]
  const all = globSync('docs/*.md', { cwd: PAGES }).map((file) => file.slice(0, -3))
  return all.filter((page) => !listed.includes(page)).sort()
}

/** @param pages - without `.md`. Their first headings are the titles. */
function group(text, pages, options) {
  const items = pages.map((page) => {
    const [, title] = /^# (.+)/m.exec(readFileSync(`${PAGES}/${page}.md`, 'utf8'))
    return { text: title.replaceAll('`', ''), link: `/${page}` }
  })
  return { text, items, ...options }
}

export default {
  title: 'waku-light',
  description: 'Lets web pages send messages over Waku, and page through their history',
  lang: 'en',
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  srcDir: `../${PAGES}`,
  srcExclude: ['README.md'], // Other pages include parts of it.
  outDir: '../.cache/site',
  cacheDir: '../.cache/vitepress',
  vite: { build: { chunkSizeWarningLimit: 2000 } }, // the search index
  markdown,
  themeConfig: {
    search: { provider: 'local' },
    outline: [2, 3],
    nav: [
      { text: 'Guides', link: '/start' },
      { text: 'Publish', link: '/docs/publishing' },
      { text: 'History', link: '/docs/history' },
      { text: 'Live chat', link: '/live' },
      { text: 'Reference', link: '/docs/reference' }
    ],
    sidebar: [
      group('Start', START),
      group('The two clients', CLIENTS),
      group('Channels', CHANNELS),
      group('Connect', CONNECT),
      group('Parts of a channel', PARTS),
      group('Run a node', OPERATE),
      group('Look something up', [...otherGuides(), 'service-node/README', 'CHANGELOG']),
      group('API', API, { collapsed: true }),
      group('Contribute', ['CONTRIBUTING', ...CONTRIBUTE], { collapsed: true })
    ]
  }
}
