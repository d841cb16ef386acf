// The website. scripts/site.js collects its pages.
import { markdown } from './markdown.js'
import { search } from './search.js'
import { PAGES, sidebar } from './sidebar.js'

export default {
  title: 'waku-light',
  description: 'Lets web apps send messages over Waku and page through message history',
  lang: 'en',
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  srcDir: `../${PAGES}`,
  // Other pages include parts of the README. The sidebar lists the subpaths, so typedoc's list is not needed.
  srcExclude: ['README.md', 'api/modules.md'],
  outDir: '../.cache/site',
  cacheDir: '../.cache/vitepress',
  vite: { build: { chunkSizeWarningLimit: 2000 } }, // the search index
  markdown,
  themeConfig: {
    search,
    outline: [2, 3],
    nav: [
      { text: 'Guides', link: '/start' },
      { text: 'Publish', link: '/docs/publishing' },
      { text: 'History', link: '/docs/history' },
      { text: 'Live chat', link: '/live' },
      { text: 'API', link: '/api/', activeMatch: '^/api/' }
    ],
    sidebar
  }
}
