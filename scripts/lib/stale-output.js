// The compiler leaves the output of a deleted source in dist/, from where it would be packed.
import { existsSync, globSync, rmSync } from 'node:fs'
import { join } from 'node:path'

/** Bundles, which have no source of the same name. */
const BUNDLED = /^(waku-light\.min\.js$|original[/\\])/

/** Deletes the files in a package's dist/ that have no source in its src/. */
export function removeStaleOutput(folder) {
  for (const file of globSync('**/*.{js,ts,map}', { cwd: join(folder, 'dist') })) {
    const source = file.replace(/\.(js|d\.ts)(\.map)?$/, '.ts')
    if (!BUNDLED.test(file) && !existsSync(join(folder, 'src', source))) {
      rmSync(join(folder, 'dist', file), { force: true })
    }
  }
}
