// `npm run site`: builds a website of the guides, the reference by typedoc, and the example page, and checks its links
// and the structure of the reference. With `--check`, it also tries the website in Chromium.
import { execSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { buildExamplePage } from './lib/example-page.ts'
import { toHeadingId } from './lib/headings.ts'
import { listGuides, PAGE_IN_PACKAGE, readHeadings, toRepositoryPath } from './lib/manual.ts'
import { checkReference } from './lib/reference-checks.js'
import { checkInBrowser } from './lib/site-browser-checks.js'

const PAGES = '.cache/pages'
/** `npm run check` builds into a folder of its own, because a running preview breaks if its files are replaced. */
const IS_CHECK = process.argv.includes('--check')
const SITE = IS_CHECK ? '.cache/site-check' : '.cache/site'

rmSync(PAGES, { recursive: true, force: true })
await buildExamplePage(`${PAGES}/public/chat`)
for (const file of globSync('docs/*.{svg,webp}')) cpSync(file, join(PAGES, file))
cpSync('.cache/reference', `${PAGES}/api`, { recursive: true })
for (const file of [...listGuides(), 'CHANGELOG.md', 'CONTRIBUTING.md', 'bench/README.md']) {
  writePage(file, linkToPackages(linkToCode(file)))
}
for (const file of globSync('site/*.md')) cpSync(file, join(PAGES, basename(file)))
run(`vitepress build site --outDir ${SITE}`)
const problems = [...findBrokenLinks(), ...checkReference(`${PAGES}/api`)]
if (IS_CHECK) problems.push(...(await checkInBrowser(SITE)))
if (problems.length > 0) console.log(problems.join('\n'))
else if (!IS_CHECK) console.log(`built ${SITE}. To look at it: npx vitepress preview site`)
process.exitCode = problems.length === 0 ? 0 : 1

function run(command) {
  execSync(command, { stdio: ['ignore', 'ignore', 'inherit'] })
}

/** Returns the text of a guide. Links to code lead to pages that show the code. */
function linkToCode(file) {
  return readFileSync(file, 'utf8').replace(/\]\((?!https?:)([^)#\s]+)\)/g, (link, target) => {
    const path = join(dirname(file), target)
    if (/\.(md|svg)$/.test(path) || !existsSync(path)) return link
    writePage(`${path.replaceAll('.', '-')}.md`, showCode(path))
    return `](${target.replace(/\b\./, '-')}.md)`
  })
}

/** Turns the paths of pages in other packages into links. "Get started" stands in for the README. */
function linkToPackages(text) {
  return text
    .replace(/\]\([./]+README\.md#(try|use)-it\)/g, '](/start.md)')
    .replace(PAGE_IN_PACKAGE, (_, path, id) => {
      const page = toRepositoryPath(path)
      const headings = readHeadings(page)
      const title = headings
        .filter((heading, index) => index === 0 || toHeadingId(heading) === id)
        .join(': ')
      return `[${title}](/${page}${id ? `#${id}` : ''})`
    })
}

function showCode(path) {
  const files = statSync(path).isDirectory() ? globSync(`${path}/*.*`).sort() : [path]
  const blocks = files.map((file) => {
    const language = /\.(tsx?|html|css|json)$/.exec(file)?.[1] ?? 'text'
    return `## ${relative(dirname(path), file)}\n\n\`\`\`\`${language}\n${readFileSync(file, 'utf8')}\n\`\`\`\``
  })
  return `# ${path}\n\n${blocks.join('\n\n')}\n`
}

function writePage(file, text) {
  mkdirSync(dirname(join(PAGES, file)), { recursive: true })
  writeFileSync(join(PAGES, file), text)
}

/** Checks that the page and the heading of every link exist. */
function findBrokenLinks() {
  const pages = new Map(
    globSync(`${SITE}/**/*.html`).map((file) => [file, readFileSync(file, 'utf8')])
  )
  const ids = new Map(
    [...pages].map(([file, html]) => [file, new Set(html.match(/(?<= id=")[^"]+/g))])
  )
  return [...pages].flatMap(([file, html]) =>
    [...html.matchAll(/ (?:href|src)="(?![a-z]+:)([^"#?]*)[^"#]*#?([^"]*)"/g)]
      .filter(([, path, id]) => {
        const target = path === '' ? file : join(path[0] === '/' ? SITE : dirname(file), path)
        const page = target.endsWith('/') ? `${target}index.html` : target
        return !existsSync(page) || (id !== '' && !ids.get(page)?.has(decodeURIComponent(id)))
      })
      .map(([link]) => `${relative(SITE, file)}: broken link${link}`)
  )
}
