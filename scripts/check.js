// `npm run check`: every gate that is not a test, two at a time. `npm run check -- lint types` runs only these.
import { exec } from 'node:child_process'
import { packages, TSC } from './lib/package.js'

const sources = packages.map((folder) => `${folder}/src`).join(' ')
/** The slow ones come first, so that none runs alone at the end. */
const gates = {
  docs: 'typedoc && node scripts/docs.js --check && node scripts/site.js --check',
  lint: 'eslint --max-warnings=0 . && oxlint --deny-warnings',
  sizes: 'node bench/sizes.js',
  package: packages
    .map((folder) => `publint --strict ${folder} && attw --profile esm-only --pack ${folder}`)
    .join(' && '),
  types: ['.', 'examples/chat', 'examples/inbox']
    .map((folder) => `${TSC} -p ${folder}`)
    .join(' && '),
  layers: `depcruise --config .dependency-cruiser.cjs ${sources} examples bench test`,
  unused: 'knip --no-progress --no-config-hints',
  format: 'biome check',
  generated: 'node scripts/generate.js --check'
}

const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(gates)
const failed = []
// Several gates read dist/. `npm run build` skips the type check, to save time in `npm start` and `npm test`.
await run('build', 'node scripts/build.js --types')
await Promise.all([work(), work()])
console.log(failed.length === 0 ? 'all gates passed' : `failed: ${failed.join(', ')}`)
process.exitCode = failed.length === 0 ? 0 : 1

async function work() {
  for (let name = names.shift(); name !== undefined; name = names.shift()) {
    await run(name, gates[name] ?? `echo 'no such gate: ${name}' && false`)
  }
}

function run(name, command) {
  const start = Date.now()
  const env = { ...process.env, NO_COLOR: '1', npm_config_ignore_scripts: 'true' }
  return new Promise((resolve) => {
    exec(command, { env, maxBuffer: Number.POSITIVE_INFINITY }, (error, stdout, stderr) => {
      const seconds = ((Date.now() - start) / 1000).toFixed(1)
      console.log(`${error === null ? 'ok    ' : 'FAILED'} ${name.padEnd(10)} ${seconds} s`)
      if (error !== null) {
        console.log(`${stdout}${stderr}`)
        failed.push(name)
      }
      resolve()
    })
  })
}
