// Finds the pages of the manual in all four packages, and the links between them.
import { existsSync, globSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { toHeadingId } from './headings.ts'

/**
 * A relative link cannot leave an installed package. So the other three packages name a page outside
 * of themselves by its path in `node_modules`, such as `waku-light/docs/history.md#limits`.
 */
export const PAGE_IN_PACKAGE = /`(waku-light[\w-]*\/[\w/-]+\.md)(?:#([\w-]+))?`/g

const RELATIVE_LINK = /(?:\]\(|<img src=")(?![a-z]+:)([^)"#\s]*)#?([^)"\s]*)[)"]/g

/** How an error message, a help text or a comment names a page. */
const PAGE_IN_CODE =
  /(?<![\w/.:-])((?:waku-light[\w-]*|docs|service-node|sdk|rln)\/[\w/-]+\.md)(?:#([\w-]+))?/g

/** Returns the paths of the README and all guides. */
export function listGuides(): string[] {
  return globSync(['{,sdk/,rln/,service-node/}README.md', '{,service-node/}docs/**/*.md'])
    .map((path) => path.replaceAll('\\', '/'))
    .sort()
}

interface Group {
  readonly title: string
  readonly pages: readonly { title: string; path: string }[]
}

/** Returns the sections of the map, each with the pages that start the items of its list. */
export function readMap(): Group[] {
  const [, ...sections] = readFileSync('docs/README.md', 'utf8').split(/^## /m)
  return sections
    .map((section) => ({
      title: section.slice(0, section.indexOf('\n')).trim(),
      pages: [...section.matchAll(/^- \[(.+?)\]\((.+?)\)/gm)].map(([, title = '', link = '']) => ({
        title,
        path: posix.join('docs', link)
      }))
    }))
    .filter(({ pages }) => pages.length > 0)
}

/** Turns a path in `node_modules` into the path in this repository, and leaves any other as it is. */
export function toRepositoryPath(path: string): string {
  return path.replace(/^waku-light[/-]/, '')
}

/** Returns the headings of a page, without the comments of its samples that look like them. */
export function readHeadings(page: string): string[] {
  const prose = readFileSync(page, 'utf8').replace(/^```[^]*?^```/gm, '')
  return prose.match(/(?<=^#+ ).+/gm) ?? []
}

/** Returns the links of a page or a source file that lead to no file, or to no heading in it. */
export function findDeadLinks(file: string): string[] {
  return readLinks(file)
    .filter(({ target, heading }) => {
      if (!existsSync(target)) return true
      return heading !== '' && !readHeadings(target).map(toHeadingId).includes(heading)
    })
    .map(({ text }) => `${file}: ${text}`)
}

interface Link {
  readonly text: string
  /** The path from the root of the repository. */
  readonly target: string
  /** The id of a heading, or empty. */
  readonly heading: string
}

/** Returns the links of a page, or the pages that a source file names. */
function readLinks(file: string): Link[] {
  const content = readFileSync(file, 'utf8')
  const find = (pattern: RegExp, resolve: (path: string) => string): Link[] =>
    [...content.matchAll(pattern)].map(([text, path = '', heading = '']) => ({
      text,
      target: resolve(path),
      heading
    }))
  if (!file.endsWith('.md')) return find(PAGE_IN_CODE, toRepositoryPath)
  return [
    ...find(RELATIVE_LINK, (path) => (path === '' ? file : posix.join(posix.dirname(file), path))),
    ...find(PAGE_IN_PACKAGE, toRepositoryPath)
  ]
}
