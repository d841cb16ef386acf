// `npm run docs`: writes the generated tables of the documentation, and checks its requirements and code samples.
// With --check it fails if a table is outdated, instead of writing it.
import { spawnSync } from 'node:child_process'
import { existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { ERROR_CODES } from '../dist/errors.js'
import { readBenchTables, readComparison } from './lib/bench-tables.js'
import { readInlineCalls } from './lib/inline-calls.js'
import { listGuides } from './lib/manual.ts'
import { TSC, TSC_6 } from './lib/package.js'
import { RELEASE_FOLDER, RELEASED_SAMPLES, readReleasedSamples } from './lib/released-samples.ts'
import { generateSampleTypes } from './lib/sample-types.ts'

/** The errors that pass on a node's answer or another error. Whether a retry helps depends on that. */
const RETRY_DEPENDS_ON = {
  ERR_REMOTE_STATUS: '[depends on `statusCode`](#when-a-node-refuses)',
  ERR_NO_USABLE_PEER: 'depends on `failures`',
  ERR_INCOMPLETE_HISTORY: 'depends on `cause`'
}

/** Those of React's recommended lint rules that a short sample can break. */
const REACT_RULES = [
  'rules-of-hooks',
  'exhaustive-deps',
  'globals',
  'immutability',
  'purity',
  'refs',
  'set-state-in-effect',
  'set-state-in-render',
  'static-components'
]

const documents = ['CHANGELOG.md', 'CONTRIBUTING.md', ...listGuides()]
const problems = [...updateTables(), ...checkRequirements(), ...checkPaths(), ...checkSamples()]
if (problems.length > 0) {
  console.error(problems.join('\n'))
  process.exitCode = 1
}

/** Replaces the text between `<!-- name -->` and `<!-- /name -->`. */
function updateTables() {
  const tables = {
    sizes: sizesTable(),
    errors: errorsTable(),
    comparison: markdownTable(readComparison()),
    ...Object.fromEntries(
      readBenchTables().map(({ name, cells, source }) => [
        `bench ${name}`,
        `${markdownTable(cells)}\n\n${source}`
      ])
    )
  }
  return documents.flatMap((document) => {
    const old = readFileSync(document, 'utf8')
    const text = Object.entries(tables).reduce(
      (before, [name, table]) =>
        before.replace(
          new RegExp(`(<!-- ${name} -->\n)[^]*?(<!-- /${name} -->)`),
          (_, open, close) => `${open}\n${table}\n\n${close}`
        ),
      withQuotedSizes(old)
    )
    if (text === old) return []
    if (process.argv.includes('--check')) return [`${document} has outdated tables: npm run docs`]
    writeFileSync(document, text)
    return []
  })
}

/** Lists the sizes that `npm run sizes:update` has recorded, except those of whole subpaths, which no app imports. */
function sizesTable() {
  const { table } = JSON.parse(readFileSync('bench/sizes.json', 'utf8'))
  const rows = table
    .filter(({ title }) => !title.startsWith('everything of'))
    .map(({ title, measuredBytes, gzipBytes }) => [
      title,
      ...[measuredBytes, gzipBytes].map((bytes) => `${(bytes / 1000).toFixed(1)} kB`)
    ])
  return markdownTable([['import', 'brotli', 'gzip'], ...rows])
}

/** Updates the sentence that quotes that table. */
function withQuotedSizes(text) {
  const { table } = JSON.parse(readFileSync('bench/sizes.json', 'utf8'))
  const [chat, mini] = ['a whole chat', 'the same chat'].map((words) =>
    table.find(({ title }) => title.includes(words))
  )
  const saved = (size) => Math.round((chat[size] - mini[size]) / 1000)
  return text.replace(
    /(?<=has the same `createLightNode` and saves ).*?gzip\)/,
    `${saved('measuredBytes')} kB with brotli (${saved('gzipBytes')} kB with gzip)`
  )
}

function errorsTable() {
  const rows = Object.entries(ERROR_CODES).map(([code, { cause, retryHelps, whatToDo }]) => [
    `\`${code}\``,
    cause,
    RETRY_DEPENDS_ON[code] ?? (retryHelps ? 'yes' : 'no'),
    whatToDo
  ])
  return markdownTable([['code', 'cause', 'retry helps', 'what to do'], ...rows])
}

function markdownTable([head, ...rows]) {
  const toLine = (cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`
  return [toLine(head), `|${'---|'.repeat(head.length)}`, ...rows.map(toLine)].join('\n')
}

/**
 * Checks that each requirement, a table row `| LP-1 | … |`, has a test with `[LP-1]` in its title
 * or ends with `(open)`.
 */
function checkRequirements() {
  const specs = globSync('{test,service-node/test}/**/*.spec.ts')
  const titles = specs.map((file) => readFileSync(file, 'utf8')).join('\n')
  const tested = new Set(titles.match(/(?<=\[)[A-Z]{2}-\d+(?=\])/g))
  const rows = documents.flatMap(
    (file) => readFileSync(file, 'utf8').match(/^\| [A-Z]{2}-\d+ \|.*/gm) ?? []
  )
  const isOpen = new Map(rows.map((row) => [row.split(' ')[1], row.endsWith('(open) |')]))
  return [
    ...[...isOpen]
      .filter(([id, open]) => open === tested.has(id))
      .map(([id, open]) => `${id} ${open ? 'is open but has' : 'has no'} test`),
    ...[...tested]
      .filter((id) => !isOpen.has(id))
      .map((id) => `${id} is in the title of a test but not in docs/`)
  ]
}

/** Checks that the files named in docs/contributing/architecture.md exist, in the project or in src/. */
function checkPaths() {
  const paths = readFileSync('docs/contributing/architecture.md', 'utf8').match(
    /(?<=`)[\w-]+\/[\w./-]*(?=`)/g
  )
  return paths
    .filter((path) => !existsSync(path) && !existsSync(`src/${path}`))
    .map((path) => `docs/contributing/architecture.md: there is no ${path}`)
}

/** With both compilers, compiles each code sample of today and of the latest release as a strict TypeScript module, with the globals of lib/doc-samples.d.ts. Lints today's React samples. */
function checkSamples() {
  const folder = '.cache/samples'
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(folder, { recursive: true })
  generateSampleTypes(folder)
  for (const document of documents) {
    writeFileSync(
      `${folder}/${document.replace(/[/\\]/g, '-')}-inline.ts`,
      readInlineCalls(document)
    )
  }
  for (const document of [
    ...documents,
    ...globSync('{site/*,bench/README}.md'),
    RELEASED_SAMPLES
  ]) {
    const text =
      document === RELEASED_SAMPLES ? readReleasedSamples() : readFileSync(document, 'utf8')
    for (const { 1: type, 2: code, index } of text.matchAll(/^```([jt]sx?)\n([^]*?)^```/gm)) {
      const before = text.slice(0, index)
      const line = before.split('\n').length
      // A release's samples are all in one file, each under the name of its guide.
      const [, guide = ''] = /\n##( \S+\.md):\d+\n$/.exec(before) ?? []
      const prefix = `${document}${guide}`.replace(/[/\\ ]/g, '-')
      // Samples that start with `// app/NAME` are the files of one app, and import each other.
      const [, file] = /^\/\/ app\/(\w+)/.exec(code) ?? []
      const name = `${prefix}-${file ?? line}.${type.replace('j', 't')}`
      const linked = file ? code.replace(/from '\.\/(\w+)'/g, `from './${prefix}-$1.js'`) : code
      const switched = linked.replaceAll("from '@waku/sdk'", "from 'waku-light-sdk'")
      writeFileSync(`${folder}/${name}`, `${'\n'.repeat(line)}${switched}export {}\n`) // keeps the line numbers
    }
  }
  writeFileSync(
    `${folder}/tsconfig.json`,
    JSON.stringify({
      extends: '../../tsconfig.json',
      include: [
        '*.ts',
        '*.tsx',
        `../../${RELEASE_FOLDER}/examples`,
        '../../scripts/lib/doc-samples.d.ts',
        '../../test/api/codec-types.ts'
      ]
    })
  )
  const rules = Object.fromEntries(REACT_RULES.map((rule) => [`react/${rule}`, 'error']))
  const config = { plugins: ['react'], categories: { correctness: 'off' }, rules }
  writeFileSync(`${folder}/lint.json`, JSON.stringify(config))
  const components = globSync(`${folder}/docs-*.tsx`).join(' ')
  return [
    ...[TSC, TSC_6].map((compiler) => `${compiler} -p ${folder} --pretty false`),
    `oxlint --no-ignore --config ${folder}/lint.json ${components}`
  ].flatMap((command) => {
    const { status, stdout, stderr } = spawnSync(command, { encoding: 'utf8', shell: true })
    return status === 0 ? [] : [`${command}:\n${stdout}${stderr}`]
  })
}
