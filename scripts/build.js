// `npm run build`: compiles all packages, and bundles the library for pages without a bundler. It also runs when somebody installs
// from git. --clean deletes earlier output first; --types checks the types, which takes longer.
import { execSync } from 'node:child_process'
import { copyFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { buildOriginalChannel } from './lib/original-channel.js'
import { packages, root, TSC } from './lib/package.js'
import { buildSingleFile } from './lib/single-file.js'
import { removeStaleOutput } from './lib/stale-output.js'

for (const folder of packages) {
  if (process.argv.includes('--clean')) {
    rmSync(join(root, folder, 'dist'), { recursive: true, force: true })
  }
  removeStaleOutput(join(root, folder))
}
await buildOriginalChannel() // first, because the sources of sdk/ import it
const projects = packages.map((folder) => `${folder}/tsconfig.build.json`).join(' ')
execSync(`${TSC} -b ${projects}${process.argv.includes('--types') ? '' : ' --noCheck'}`, {
  cwd: root,
  stdio: 'inherit'
})
await buildSingleFile()
// npm packs only files inside a package's folder.
for (const folder of packages.filter((one) => one !== '.')) {
  for (const licence of ['LICENSE-APACHE', 'LICENSE-MIT']) {
    copyFileSync(join(root, licence), join(root, folder, licence))
  }
}
