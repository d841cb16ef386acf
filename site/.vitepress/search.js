// The search of the website, and how it ranks pages.
import { GUIDES } from './sidebar.js'

const guides = GUIDES.map((page) => `/${page}.html`)

/** @type {import('vitepress').DefaultTheme.Config['search']} */
export const search = {
  provider: 'local',
  options: {
    miniSearch: {
      searchOptions: {
        // In a short word, another letter is seldom a typo: "text" is not "test".
        fuzzy: (term) => (term.length > 5 ? 0.2 : false),
        // VitePress sends a function to the browser as its source text, so that text has to contain the list.
        boostDocument: new Function(`return (${weigh})(${JSON.stringify(guides)}, ...arguments)`)
      }
    }
  }
}

/**
 * Returns the factor for the score of a match. Guides rank above other pages, most of all a guide that is named after the word.
 * The page of a name such as `StoreClient` ranks like a guide if the word is that name.
 * This runs in the browser, and can use nothing but its parameters.
 * @param {string[]} guides - their addresses
 * @param {string} id - the address of the section that matches
 * @param {string} term - the word that matches, in lower case
 * @param {{ title: string, titles: string[] }} section - its heading, and the headings above it
 * @returns {number}
 */
function weigh(guides, id, term, { title, titles }) {
  const [page] = id.split('#')
  const isTop = titles.length === 0
  if (guides.includes(page)) return isTop && page.endsWith(`/${term}.html`) ? 3 : 1
  // A name without a capital letter, such as `encrypt`, is also an ordinary word.
  const isName = title.toLowerCase() === term && title !== term
  return isTop && isName && page.startsWith('/api/') ? 1 : 0.25
}
