// Brotli bytes of each public import, bundled and minified as an app's build does it, against the budgets in sizes.json.
//
//   node bench/sizes.js            prints the table, fails where a budget is exceeded or missing
//   node bench/sizes.js --update   records the measured sizes, and sets each budget 2 % above its size; `npm run sizes:update`
//                                  also writes the sizes into the docs
//   node bench/sizes.js --sdk      compares a chat on waku-light-sdk and on @waku/sdk (npm ci in test/interop/js-waku)
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { brotliCompressSync, gzipSync } from 'node:zlib'
import { build } from 'esbuild'
import { publicExports, root } from '../scripts/lib/package.js'
import { readSdkChat } from '../scripts/lib/sdk-guide.js'

const BUDGETS = fileURLToPath(new URL('sizes.json', import.meta.url))

await (process.argv.includes('--sdk') ? compareWithSdk() : main(process.argv.includes('--update')))

async function compareWithSdk() {
  const ours = brotliSize(await bundleSdkChat())
  const theirs = brotliSize(await bundleCode(readSdkChat(), join(root, 'test/interop/js-waku')))
  const saved = (100 * (1 - ours / theirs)).toFixed(1)
  console.log(`waku-light-sdk ${kB(ours)}, @waku/sdk ${kB(theirs)}: ${saved} % smaller`)
}

function bundleSdkChat() {
  return bundleCode(readSdkChat(), root, { '@waku/sdk': 'waku-light-sdk' })
}

async function main(update) {
  const config = JSON.parse(readFileSync(BUDGETS, 'utf8'))
  const problems = []
  const width = Math.max(...config.table.map(({ title }) => plain(title).length))
  for (const row of config.table) {
    const { title, imports, file, isSdkChat, isFirstLoad } = row
    const code = file
      ? readFileSync(join(root, file))
      : await (isSdkChat ? bundleSdkChat() : bundle(imports, isFirstLoad))
    const brotliBytes = brotliSize(code)
    if (update) {
      Object.assign(row, {
        measuredBytes: brotliBytes,
        gzipBytes: gzipSync(code).length,
        maxBytes: withMargin(brotliBytes)
      })
    }
    const { measuredBytes = 0, maxBytes = 0 } = row
    const over = brotliBytes > maxBytes
    console.log(
      `${plain(title).padEnd(width)}  ${kB(brotliBytes).padStart(9)} of ${kB(maxBytes).padStart(9)}${over ? '  over budget' : ''}`
    )
    if (over) problems.push(`${plain(title)}: ${brotliBytes} B, budget ${maxBytes} B`)
    if (withMargin(brotliBytes) < measuredBytes) {
      problems.push(
        `${plain(title)}: ${brotliBytes} B, but ${measuredBytes} B are published (npm run sizes:update)`
      )
    }
  }

  const names = {}
  let count = 0
  for (const [specifier, exported] of await namesOnce()) {
    const budgets = config.names[specifier] ?? {}
    names[specifier] = {}
    const sizes = await Promise.all(
      exported.map(async (name) => [name, brotliSize(await bundle({ [specifier]: [name] }))])
    )
    for (const [name, bytes] of sizes) {
      count++
      const budget = update ? withMargin(bytes) : budgets[name]
      names[specifier][name] = budget
      if (budget !== undefined && bytes > budget) {
        problems.push(`${name} of ${specifier}: ${bytes} B, budget ${budget} B`)
      } else if (budget === undefined) {
        problems.push(`${name} of ${specifier}: ${bytes} B, no budget yet (npm run sizes:update)`)
      }
    }
    for (const gone of Object.keys(budgets).filter((name) => !exported.includes(name))) {
      if (!update)
        problems.push(
          `${gone} of ${specifier} has a budget but is not exported (npm run sizes:update)`
        )
    }
  }
  if (update) {
    writeFileSync(BUDGETS, `${JSON.stringify({ ...config, names }, null, 2)}\n`)
    execFileSync('npx', ['biome', 'format', '--write', '--log-level=error', BUDGETS], { cwd: root })
  }
  console.log(
    `${count} public names, each alone: ${problems.length === 0 ? 'all within their budgets' : 'see below'}`
  )
  if (problems.length > 0) {
    console.error(problems.join('\n'))
    process.exitCode = 1
  }
}

/**
 * Returns the public names by specifier. Names that a subpath also exports are listed only there,
 * not under the main entry.
 */
async function namesOnce() {
  const entries = await publicExports()
  const elsewhere = entries.filter(({ subpath }) => subpath !== '.')
  return entries.map(({ specifier, subpath, names, module }) => [
    specifier,
    names.filter(
      (name) => subpath !== '.' || !elsewhere.some((other) => other.module[name] === module[name])
    )
  ])
}

/**
 * Returns a bundle with these imports: names by specifier, `*` for everything.
 * With `isFirstLoad`, it leaves out React and what is loaded with `import()`.
 */
async function bundle(imports, isFirstLoad = false) {
  const contents = Object.entries(imports)
    .map(([specifier, names], index) =>
      names[0] === '*'
        ? `export * as all${index} from '${specifier}'`
        : `export { ${names.join(', ')} } from '${specifier}'`
    )
    .join('\n')
  const firstLoad = {
    name: 'first-load',
    setup({ onResolve }) {
      onResolve({ filter: /./ }, ({ kind, path }) =>
        kind === 'dynamic-import' || path === 'react' ? { external: true } : undefined
      )
    }
  }
  return await bundleCode(contents, root, {}, isFirstLoad ? [firstLoad] : [])
}

async function bundleCode(contents, resolveDir, alias = {}, plugins = []) {
  const { outputFiles } = await build({
    stdin: { contents, resolveDir, loader: 'ts' },
    absWorkingDir: root,
    alias,
    plugins,
    bundle: true,
    minify: true,
    format: 'esm',
    platform: 'browser',
    target: 'es2022',
    external: ['node:*'],
    write: false,
    legalComments: 'none',
    tsconfigRaw: {} // resolves waku-light to the built package, not to its sources
  })
  return outputFiles[0].contents
}

function brotliSize(code) {
  return brotliCompressSync(code).length
}

/** Adds 2 %, but at least 50 bytes, so that small changes do not exceed the budget. */
function withMargin(bytes) {
  return Math.ceil(Math.max(bytes * 1.02, bytes + 50) / 10) * 10
}

function kB(bytes) {
  return `${(bytes / 1000).toFixed(1)} kB`
}

function plain(title) {
  return title.replaceAll('`', '')
}
