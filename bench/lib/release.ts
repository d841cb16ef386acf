import { execFileSync } from 'node:child_process'
import { existsSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { RELEASE_FOLDER } from '../../scripts/lib/released-samples.ts'

/** Returns the folder of the last release. The first call clones and builds it, which takes about a minute. */
export function buildRelease(): string {
  const commit = basename(RELEASE_FOLDER)
  const folder = join(process.cwd(), 'node_modules/.cache', `waku-light-${commit}`)
  if (!existsSync(join(folder, 'dist/waku-light.min.js'))) {
    rmSync(folder, { recursive: true, force: true })
    execFileSync('git', ['clone', '--quiet', '--no-checkout', '.', folder])
    execFileSync('git', ['checkout', '--quiet', commit], { cwd: folder })
    execFileSync('npm', ['ci', '--silent'], { cwd: folder, stdio: 'inherit' })
  }
  return folder
}
