// `npm run bench`: runs bench/*.bench.ts one after another, each in a separate process. `npm run
// bench -- core` runs those with "core" in their name.
import { spawnSync } from 'node:child_process'
import { existsSync, globSync } from 'node:fs'
import { basename } from 'node:path'
import { root } from './lib/package.js'

const [wanted = ''] = process.argv.slice(2)
const files = globSync('bench/*.bench.ts', { cwd: root })
  .sort()
  .filter((file) => basename(file).includes(wanted))
if (files.length === 0) {
  console.error(`no bench/*.bench.ts${wanted === '' ? '' : ` with ${wanted} in its name`}`)
  process.exitCode = 1
}
if (files.length > 0 && !existsSync(`${root}/test/interop/js-waku/node_modules`)) {
  console.log('installing @waku/sdk, which some benches compare with')
  const args = ['ci', '--prefix', 'test/interop/js-waku', '--ignore-scripts', '--silent']
  spawnSync('npm', args, { cwd: root, stdio: 'inherit' })
}
for (const file of files) {
  console.log(`\n## ${basename(file, '.bench.ts')}`)
  const { status } = spawnSync(process.execPath, ['--import=./scripts/use-sources.js', file], {
    cwd: root,
    stdio: 'inherit'
  })
  if (status !== 0) process.exitCode = 1
}
console.log('\nkept in bench/results; npm run docs puts it into docs/reference/sizes-and-speed.md')
